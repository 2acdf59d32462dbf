import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { expect, test } from 'vitest';

const ROOT = join(import.meta.dirname, '..');

function listFiles(...places: readonly string[]): readonly string[] {
  return places.flatMap((place) =>
    readdirSync(join(ROOT, place), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => relative(ROOT, join(entry.parentPath, entry.name))),
  );
}

const readText = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

const FENCED_BLOCK = /^ *```(\w*).*\n([^]*?)^ *```$/gm;

/** The anchors of a page: its own, and those that GitHub makes from its headings. */
function listAnchors(page: string): readonly string[] {
  const prose = readText(page).replaceAll(FENCED_BLOCK, '');
  const own = prose.match(/(?<=<a id=")[^"]+/g) ?? [];
  const made = [...prose.matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );
  return [...own, ...made];
}

function isMissing(file: string, anchor: string | undefined): boolean {
  return !existsSync(join(ROOT, file)) || (anchor !== undefined && !listAnchors(file).includes(anchor));
}

const PAGES = [
  ...readdirSync(ROOT).filter((file) => file.endsWith('.md')),
  ...listFiles('docs', 'deploy', 'test').filter((file) => file.endsWith('.md')),
];

/** Each link of a page to a file or a heading of this repository that is not there. */
function findDeadLinks(page: string): readonly string[] {
  return [...readText(page).matchAll(/\]\(([^)\s]+)\)/g)]
    .map(([, target = '']) => target)
    .filter((target) => !/^\w+:/.test(target))
    .filter((target) => {
      const [path = '', anchor] = target.split('#');
      return isMissing(path === '' ? page : join(dirname(page), path), anchor);
    });
}

test.each(PAGES)('%s has no dead link', (page) => {
  expect(findDeadLinks(page)).toEqual([]);
});

// An interactive zsh takes a comment for more arguments.
test('no command to paste ends in a comment', () => {
  const commented = PAGES.flatMap((page) => {
    const fenced = [...readText(page).matchAll(FENCED_BLOCK)]
      .filter(([, language = '']) => ['', 'sh', 'bash'].includes(language))
      .map(([, , block = '']) => block);
    const indented =
      readText(page)
        .replaceAll(FENCED_BLOCK, '')
        .match(/^ {4}.+/gm) ?? [];
    return [...fenced, ...indented]
      .flatMap((block) => block.match(/^.*\S +# .*$/gm) ?? [])
      .map((line) => `${page}: ${line}`);
  });
  expect(commented).toEqual([]);
});

// decision/printed-commands.test.ts checks the anchors that the program appends at run time.
test('every page and section that the program, manifests, scripts, workflows and tests name exists', () => {
  const named = ['Dockerfile', ...listFiles('src', 'deploy', 'scripts', '.github', 'test')].flatMap((file) =>
    [...readText(file).matchAll(/\b((?:docs|test)\/[\w/.-]+\.md)\b(?:#([\w-]+))?/g)]
      .filter(([, page = '', anchor]) => isMissing(page, anchor))
      .map(([link]) => `${file}: ${link}`),
  );
  expect(named).toEqual([]);
});
