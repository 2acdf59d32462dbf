import { randomNumbers } from '../fakes/random-numbers.ts';

/** Random choices that depend only on a seed. */
export class SeededRandom {
  readonly #next: () => number;

  constructor(seed: number) {
    this.#next = randomNumbers(seed);
  }

  /** Returns a separate stream for each purpose, so that drawing more from one doesn't change the others. */
  static for(seed: number, purpose: string): SeededRandom {
    let mixed = seed;
    for (const char of purpose) mixed = Math.imul(mixed ^ (char.codePointAt(0) ?? 0), 0x01000193);
    return new SeededRandom(mixed);
  }

  /** Returns a stream of its own, for choices whose number depends on timing. */
  fork(): SeededRandom {
    return new SeededRandom(this.pickBetween(0, 2 ** 31));
  }

  chance(probability: number): boolean {
    return this.#next() < probability;
  }

  /** A whole number, both ends included. */
  pickBetween(low: number, high: number): number {
    return low + Math.floor(this.#next() * (high - low + 1));
  }

  pick<T>(from: readonly T[]): T {
    const found = from[this.pickBetween(0, from.length - 1)];
    if (found === undefined) throw new Error('nothing to pick from');
    return found;
  }

  /** Returns the items in a random order. */
  shuffle<T>(items: readonly T[]): T[] {
    const ranked = items.map((item) => ({ item, rank: this.#next() }));
    return ranked.toSorted((a, b) => a.rank - b.rank).map(({ item }) => item);
  }

  /** Picks a key of the record, using its value as the weight. */
  pickWeighted<K extends string>(weights: Readonly<Partial<Record<K, number>>>): K {
    const all = Object.entries<number | undefined>(weights);
    const sum = all.reduce((total, [, weight = 0]) => total + weight, 0);
    let left = this.#next() * sum;
    for (const key in weights) {
      left -= weights[key] ?? 0;
      if (left < 0) return key;
    }
    throw new Error('nothing to pick from');
  }
}
