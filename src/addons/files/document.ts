import { Composer, LineCounter, Parser, type Document } from 'yaml';
import type { z } from 'zod';
import { withDefaultPort } from '../../kubernetes/connections/address.ts';
import { findPasteArtifacts, findIndentationTab, type TextProblem } from '../../text/paste-artifacts.ts';
import { listSpecProblems, type SpecProblem } from '../../kubernetes/guards/spec-problems.ts';
import { guardDocument } from './schema.ts';

/** An EtcdGuard parsed from a file, with defaults applied and a port on every address. */
export type GuardDocument = z.output<typeof guardDocument>;

/** A problem in a guard file. `path` is empty if it concerns a whole document or file. */
export interface Problem extends SpecProblem {
  readonly file: string;
  /** The document's number, starting at 1, or null if the problem concerns the whole file. */
  readonly document: number | null;
}

/** Formats a problem as one line: `guards.yaml: document 2: spec.policy.quorum: …`. */
export function formatProblem({ file, document: number, path, message }: Problem): string {
  const location = [file, number === null ? '' : `document ${number}`, path];
  return [...location.filter((part) => part !== ''), message].join(': ');
}

/** A guard and the number of its document in the file, starting at 1. */
interface NumberedGuard {
  readonly guard: GuardDocument;
  readonly number: number;
}

/** The result of validation: either all guards or all problems. */
export type ValidationResult<Guard> =
  | { readonly guards: readonly Guard[]; readonly problems?: never }
  | { readonly problems: readonly Problem[]; readonly guards?: never };

/** How many syntax errors are reported for a document. Later errors usually follow from the first ones. */
const MAX_SYNTAX_ERRORS = 3;

/** Parses multi-document YAML (or JSON) into guards. Empty documents are skipped. */
export function parseGuards(file: string, text: string): ValidationResult<NumberedGuard> {
  const lineCounter = new LineCounter();
  const parser = new Parser(lineCounter.addNewLine);
  const composer = new Composer({
    lineCounter,
    prettyErrors: false,
    // The library would print warnings that are not JSON and that quote the file's content.
    logLevel: 'error',
  });
  const problems: Problem[] = [];
  const guards: NumberedGuard[] = [];
  const toProblem = ({ offset, description }: TextProblem): SpecProblem => {
    const { line, col } = lineCounter.linePos(offset);
    return { path: '', message: `line ${line}, column ${col}: ${description}` };
  };
  let number = 0;
  let end = 0;
  // Handle one document at a time: a parsed document needs tens of times the memory of its text.
  for (const yamlDocument of composer.compose(parser.parse(text))) {
    number += 1;
    const start = end;
    end = yamlDocument.range[2];
    const parseErrors = listSyntaxErrors(yamlDocument, text);
    const result =
      parseErrors.length > 0 ? { specProblems: parseErrors.map(toProblem) } : validateDocument(yamlDocument);
    if (result === null) continue;
    if ('guard' in result) {
      guards.push({ guard: result.guard, number });
      continue;
    }
    const pasteArtifacts = findPasteArtifacts(text.slice(start, end));
    const specProblems = [
      ...pasteArtifacts.map(({ offset, description }) => toProblem({ offset: start + offset, description })),
      ...result.specProblems,
    ];
    problems.push(...specProblems.map((problem) => ({ file, document: number, ...problem })));
  }
  if (problems.length === 0 && guards.length === 0) {
    problems.push({ file, document: null, path: '', message: 'has no EtcdGuard document' });
  }
  return problems.length > 0 ? { problems } : { guards };
}

function listSyntaxErrors({ errors }: Pick<Document.Parsed, 'errors'>, text: string): readonly TextProblem[] {
  const tabs = errors.flatMap((error) => findIndentationTab(text, error) ?? []);
  if (tabs.length > 0) return tabs.slice(0, MAX_SYNTAX_ERRORS);
  return errors
    .slice(0, MAX_SYNTAX_ERRORS)
    .map(({ pos: [offset], message }) => ({ offset: offset, description: getFirstLine(message) }));
}

/** Validates one document. Returns null if the document is empty. */
function validateDocument(
  yamlDocument: Pick<Document.Parsed, 'toJS'>,
): { readonly guard: GuardDocument } | { readonly specProblems: readonly SpecProblem[] } | null {
  let content: unknown;
  try {
    content = yamlDocument.toJS();
  } catch (error) {
    // `toJS` throws if a YAML alias is unresolved or expands too much. Parsing does not detect either problem.
    const cause = error instanceof Error ? getFirstLine(error.message) : 'unknown';
    return { specProblems: [{ path: '', message: `can't be read: ${cause}` }] };
  }
  if (content === null || content === undefined) return null;
  const result = guardDocument.safeParse(content);
  const specProblems = listSpecProblems(content, result.error?.issues ?? [], guardDocument);
  return result.success && specProblems.length === 0 ? { guard: addDefaultPorts(result.data) } : { specProblems };
}

function addDefaultPorts(guard: GuardDocument): GuardDocument {
  const members = guard.spec.members;
  const addresses = Object.fromEntries(
    Object.entries(members.addresses).map(([pod, address]) => [pod, withDefaultPort(address, members.port)]),
  );
  return { ...guard, spec: { ...guard.spec, members: { ...members, addresses } } };
}

function getFirstLine(text: string): string {
  return text.split('\n', 1)[0] ?? '';
}
