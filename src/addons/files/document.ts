import { Composer, LineCounter, Parser, type Document } from 'yaml';
import type { z } from 'zod';
import { withPort } from '../../cluster/connections/address.ts';
import { pastedIn, tabBehind, type Pasted } from '../../text/pasted.ts';
import { faultsIn, type Fault } from '../../cluster/guards/faults.ts';
import { guardDocument } from './schema.ts';

/** An EtcdGuard parsed from a file, with defaults applied and a port on every address. */
export type GuardDocument = z.output<typeof guardDocument>;

/** A problem in a guard file. `path` is empty if it concerns a whole document or file. */
export interface Problem extends Fault {
  readonly file: string;
  /** The document's number, starting at 1, or null if the problem concerns the whole file. */
  readonly document: number | null;
}

/** Formats a problem as one line: `guards.yaml: document 2: spec.policy.quorum: …`. */
export function problemText({ file, document: number, path, message }: Problem): string {
  const where = [file, number === null ? '' : `document ${number}`, path];
  return [...where.filter((part) => part !== ''), message].join(': ');
}

/** A guard and the number of its document in the file, starting at 1. */
interface NumberedGuard {
  readonly guard: GuardDocument;
  readonly number: number;
}

/** The result of validation: either all guards or all problems. */
export type Checked<Guard> =
  | { readonly guards: readonly Guard[]; readonly problems?: never }
  | { readonly problems: readonly Problem[]; readonly guards?: never };

/** Later syntax errors in a document usually follow from the first ones. */
const SYNTAX_ERRORS_SHOWN = 3;

/** Parses multi-document YAML (or JSON) into guards. Empty documents are skipped. */
export function parseGuards(file: string, text: string): Checked<NumberedGuard> {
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
  const faultAt = ({ at, what }: Pasted): Fault => {
    const { line, col } = lineCounter.linePos(at);
    return { path: '', message: `line ${line}, column ${col}: ${what}` };
  };
  let number = 0;
  let end = 0;
  // Handle one document at a time: a parsed document needs tens of times the memory of its text.
  for (const one of composer.compose(parser.parse(text))) {
    number += 1;
    const start = end;
    end = one.range[2];
    const wrong = syntaxErrors(one, text);
    const checked = wrong.length > 0 ? { faults: wrong.map(faultAt) } : checkDocument(one);
    if (checked === null) continue;
    if ('guard' in checked) {
      guards.push({ guard: checked.guard, number });
      continue;
    }
    const pasted = pastedIn(text.slice(start, end));
    const faults = [
      ...pasted.map(({ at, what }) => faultAt({ at: start + at, what })),
      ...checked.faults,
    ];
    problems.push(...faults.map((fault) => ({ file, document: number, ...fault })));
  }
  if (problems.length === 0 && guards.length === 0) {
    problems.push({ file, document: null, path: '', message: 'has no EtcdGuard document' });
  }
  return problems.length > 0 ? { problems } : { guards };
}

function syntaxErrors(
  { errors }: Pick<Document.Parsed, 'errors'>,
  text: string,
): readonly Pasted[] {
  const tabs = errors.flatMap((error) => tabBehind(text, error) ?? []);
  if (tabs.length > 0) return tabs.slice(0, SYNTAX_ERRORS_SHOWN);
  return errors
    .slice(0, SYNTAX_ERRORS_SHOWN)
    .map(({ pos: [at], message }) => ({ at, what: firstLine(message) }));
}

/** Validates one document. Returns null if the document is empty. */
function checkDocument(
  one: Pick<Document.Parsed, 'toJS'>,
): { readonly guard: GuardDocument } | { readonly faults: readonly Fault[] } | null {
  let content: unknown;
  try {
    content = one.toJS();
  } catch (error) {
    // The library detects unresolved or excessively expanding aliases only at this point.
    const why = error instanceof Error ? firstLine(error.message) : 'unknown';
    return { faults: [{ path: '', message: `can't be read: ${why}` }] };
  }
  if (content === null || content === undefined) return null;
  const checked = guardDocument.safeParse(content);
  const faults = faultsIn(content, checked.error?.issues ?? [], guardDocument);
  return checked.success && faults.length === 0 ? { guard: withPorts(checked.data) } : { faults };
}

function withPorts(guard: GuardDocument): GuardDocument {
  const given = guard.spec.members;
  const addresses = Object.fromEntries(
    Object.entries(given.addresses).map(([pod, at]) => [pod, withPort(at, given.port)]),
  );
  return { ...guard, spec: { ...guard.spec, members: { ...given, addresses } } };
}

function firstLine(text: string): string {
  return text.split('\n', 1)[0] ?? '';
}
