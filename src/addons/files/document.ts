import { Composer, LineCounter, Parser, type Document } from 'yaml';
import type { z } from 'zod';
import { withPort } from '../../cluster/connections/address.ts';
import { pastedIn, tabBehind, type Pasted } from '../../text/pasted.ts';
import { faultsIn, type Fault } from '../../cluster/guards/faults.ts';
import { guardDocument } from './schema.ts';

/** An EtcdGuard as a file gives it, defaults filled in; every address has a port. */
export type GuardDocument = z.output<typeof guardDocument>;

/** What is wrong where; `path` is empty if it concerns the document or the file as a whole. */
export interface Problem extends Fault {
  readonly file: string;
  /** From 1; null if the file can't be split into documents. */
  readonly document: number | null;
}

/** One problem a line: `guards.yaml: document 2: spec.policy.quorum: …`. */
export function problemText({ file, document: number, path, message }: Problem): string {
  const where = [file, number === null ? '' : `document ${number}`, path];
  return [...where.filter((part) => part !== ''), message].join(': ');
}

/** A guard, and which document of its file it is, from 1. */
interface NumberedGuard {
  readonly guard: GuardDocument;
  readonly number: number;
}

/** All guards of a file or several, or everything that is wrong with them. */
export type Checked<Guard> =
  | { readonly guards: readonly Guard[]; readonly problems?: never }
  | { readonly problems: readonly Problem[]; readonly guards?: never };

/** Further syntax errors of one document are mostly echoes of the first ones. */
const SYNTAX_ERRORS_SHOWN = 3;

/** Reads YAML (or JSON) text with any number of documents; empty ones are passed over. */
export function parseGuards(file: string, text: string): Checked<NumberedGuard> {
  const lineCounter = new LineCounter();
  const parser = new Parser(lineCounter.addNewLine);
  const composer = new Composer({
    lineCounter,
    prettyErrors: false,
    // Its warnings would stand in the log, not as JSON, and with what the file holds.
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
  // One at a time: parsed, documents take tens of times the memory of their text.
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

/** Checks one document; null: the document is empty. */
function checkDocument(
  one: Pick<Document.Parsed, 'toJS'>,
): { readonly guard: GuardDocument } | { readonly faults: readonly Fault[] } | null {
  let content: unknown;
  try {
    content = one.toJS();
  } catch (error) {
    // Aliases that expand without bound, or lead nowhere, are refused by the library only here.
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
