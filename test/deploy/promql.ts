import { parser } from '@prometheus-io/lezer-promql';

/** One `metric{label="value"}` of an expression. */
export interface Selector {
  readonly metric: string;
  readonly matchers: readonly {
    readonly label: string;
    readonly op: string;
    readonly value: string;
  }[];
}

/** What an expression refers to. */
export interface Expression {
  readonly selectors: readonly Selector[];
  /** Labels of `by`, `without`, `on` and the like. */
  readonly groupings: readonly string[];
  /** For each aggregation and each `on`, the labels by which it tells series apart. Empty if there is no `by`. */
  readonly keys: readonly (readonly string[])[];
}

/** Reads an expression of PromQL; throws where it is none. */
export function parseExpression(text: string): Expression {
  const selectors: Selector[] = [];
  const groupings: string[] = [];
  const keys: (readonly string[])[] = [];
  parser.parse(text).iterate({
    enter({ node, name, type, from, to }) {
      if (type.isError) throw new Error(`no PromQL at ${from}, '${text.slice(from)}': ${text}`);
      if (name === 'VectorSelector') selectors.push(parseSelector(text.slice(from, to)));
      const groups = name === 'LabelName' && node.parent?.name === 'GroupingLabels';
      if (groups) groupings.push(text.slice(from, to));
      if (['AggregateExpr', 'On'].includes(name)) keys.push(readKey(node, text));
    },
  });
  return { selectors, groupings, keys };
}

type SyntaxNode = ReturnType<typeof parser.parse>['topNode'];

/** Returns the labels of an `on`, or of the `by` of an aggregation. */
function readKey(node: SyntaxNode, text: string): readonly string[] {
  const keyword = node.name === 'On' ? node : node.getChild('AggregateModifier')?.getChild('By');
  const labels = keyword?.nextSibling?.getChildren('LabelName') ?? [];
  return labels.map(({ from, to }) => text.slice(from, to));
}

/** The parser has found that it is one; quotes in values are not expected. */
function parseSelector(text: string): Selector {
  const [metric = ''] = text.split('{', 1);
  const matchers = text.matchAll(/(\w+)\s*([=!~]{1,2})\s*"([^"]*)"/g);
  return {
    metric: metric.trim(),
    matchers: [...matchers].map(([, label = '', op = '', value = '']) => ({ label, op, value })),
  };
}
