// Reads the fenced blocks of the manual. A block that a test runs begins with "```sh NAME" or "```yaml NAME".
import assert from 'node:assert/strict';
import { readPage } from './pages.ts';

/** A page and the name of one of its blocks. Write it as one literal, so that manual-blocks.test.ts can find it. */
export type BlockId = `${string}.md:${string}`;

export interface Block {
  readonly language: string;
  /** Empty if the block has no name. */
  readonly name: string;
  readonly line: number;
  /** Without the indentation of a numbered step. Ends with a line break. */
  readonly text: string;
}

export function listPageBlocks(page: string): readonly Block[] {
  const markdown = readPage(page);
  return [...markdown.matchAll(/^( *)```(\w*) ?(.*)\n([^]*?)^\1```$/gm)].map((match) => {
    const [, indent = '', language = '', name = '', text = ''] = match;
    const line = markdown.slice(0, match.index).split('\n').length;
    return { language, name, line, text: text.replaceAll(new RegExp(`^${indent}`, 'gm'), '') };
  });
}

/** Returns the named block, followed by the rest of the page's blocks. */
function listBlocksFrom(id: BlockId): readonly [Block, ...Block[]] {
  const [page = '', name] = id.split(':');
  const blocks = listPageBlocks(page);
  const index = blocks.findIndex((block) => block.name === name);
  const block = blocks[index];
  assert.ok(block, `${page} has no block ${name}`);
  return [block, ...blocks.slice(index + 1)];
}

/** Returns the text of a block, with each placeholder (a word in capitals) that has a value replaced. */
export function readBlock(id: BlockId, values: Readonly<Record<string, string>> = {}): string {
  return fillIn(listBlocksFrom(id)[0].text, values);
}

/** Returns the `text` blocks between this block and the next one with commands. */
export function readShownOutput(id: BlockId): string {
  const [, ...later] = listBlocksFrom(id);
  const next = later.findIndex(({ language }) => language === 'sh');
  const shown = later.slice(0, next < 0 ? undefined : next).filter(({ language }) => language === 'text');
  return shown.map(({ text }) => text.trimEnd()).join('\n');
}

export function fillIn(commands: string, values: Readonly<Record<string, string>>): string {
  return commands.replaceAll(/\b[A-Z][A-Z_]*\b/g, (word) => values[word] ?? word);
}
