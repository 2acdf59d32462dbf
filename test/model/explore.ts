/** A step from one state to the next, and what it is called. */
export interface Step<S> {
  readonly label: string;
  readonly next: S;
}

/** What can be explored: all steps from every state, and what must hold in each. */
export interface Model<S> {
  readonly start: S;
  readonly listSteps: (state: S) => readonly Step<S>[];
  /** Returns the same text for equivalent states. */
  readonly key: (state: S) => string;
  /** Returns what is wrong with the state, or null. */
  readonly findViolation: (state: S) => string | null;
}

/** The result of an exploration. */
export interface Explored {
  readonly states: number;
  readonly steps: number;
  /** The shortest way to a state in which something is wrong, or null: there is none. */
  readonly counterexample: readonly string[] | null;
}

/** The steps that led to a state. States themselves are dropped once their successors are known. */
interface Trail {
  readonly label: string;
  readonly before: Trail | null;
}

interface Visit<S> {
  readonly state: S;
  readonly trail: Trail | null;
}

/** Visits every state that can be reached, the nearest first, until one is broken. Throws beyond `limit`. */
export function explore<S>(model: Model<S>, limit: number): Explored {
  const seen = new Set([model.key(model.start)]);
  let steps = 0;
  const expand = ({ state, trail }: Visit<S>): readonly Visit<S>[] => {
    const possible = model.listSteps(state);
    steps += possible.length;
    return possible
      .filter(({ next }) => seen.size < seen.add(model.key(next)).size)
      .map(({ label, next }) => ({ state: next, trail: { label, before: trail } }));
  };
  let frontier: readonly Visit<S>[] = [{ state: model.start, trail: null }];
  while (frontier.length > 0) {
    const next: Visit<S>[] = [];
    for (const visit of frontier) {
      const wrong = model.findViolation(visit.state);
      if (wrong !== null) {
        return { states: seen.size, steps, counterexample: [...listLabels(visit.trail), wrong] };
      }
      next.push(...expand(visit));
    }
    if (seen.size > limit) throw new Error(`more than ${limit} states`);
    frontier = next;
  }
  return { states: seen.size, steps, counterexample: null };
}

/** The state at the end of these steps from the start, by their labels. Throws where there is none of that name. */
export function walk<S>({ start, listSteps }: Model<S>, labels: readonly string[]): S {
  return labels.reduce((state, label) => {
    const possible = listSteps(state);
    const step = possible.find((one) => one.label === label);
    if (step !== undefined) return step.next;
    throw new Error(`not ${label}, but ${possible.map((one) => one.label).join(', ')}`);
  }, start);
}

function listLabels(trail: Trail | null): string[] {
  const labels: string[] = [];
  for (let at = trail; at !== null; at = at.before) labels.unshift(at.label);
  return labels;
}
