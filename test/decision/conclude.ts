import { decide } from '../../src/decision/decide.ts';
import type { Situation } from '../../src/decision/situation.ts';
import type { Decision, Verdict } from '../../src/decision/verdict.ts';
import type { Scene } from './random-situation.ts';

/** Answers whatever `decide` asks for from the scene, until there is a verdict. */
export function conclude({ situation, answers, proof }: Scene): {
  readonly verdict: Verdict;
  readonly at: Situation;
  readonly steps: readonly Decision['kind'][];
} {
  let at = situation;
  const steps: Decision['kind'][] = [];
  for (;;) {
    const decision = decide(at);
    steps.push(decision.kind);
    if (steps.length > 4) throw new Error(`no verdict after ${steps.join(', ')}`);
    switch (decision.kind) {
      case 'allow':
      case 'deny':
        return { verdict: decision, at, steps };
      case 'ask':
        at = Object.assign({}, at, { answers });
        break;
      case 'prove': {
        const asked = [...proof].filter(([pod]) => decision.pods.includes(pod));
        at = Object.assign({}, at, { proof: new Map(asked) });
        break;
      }
      case 'handOff':
        at = Object.assign({}, at, { handOff: { kind: 'failed', cause: 'not in this test' } });
    }
  }
}
