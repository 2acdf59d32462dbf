/** Removes what differs between runs: which member leads, the widths of columns, and the values of counters. */
function normalize(text: string): string[] {
  return text
    .replaceAll(/etcd-\d/g, 'etcd-N')
    .replaceAll(/ +/g, ' ')
    .replaceAll(/=> [1-9]\d*/g, '=> N')
    .split('\n');
}

function toPattern(line: string): RegExp {
  const parts = line.split(/ ?… ?/).map((part) => part.replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`));
  return new RegExp(`^${parts.join('.*')}$`);
}

/** Returns the lines that a page shows, and the output lacks. On the page, "…" stands for any text. */
export function findMissingLines(shown: string, output: string): string[] {
  const printed = normalize(output);
  return normalize(shown).filter((line) => !printed.some((candidate) => toPattern(line).test(candidate)));
}
