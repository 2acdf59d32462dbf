import { randomInt } from 'node:crypto';

/** Returns the seed that a value of FUZZ_SEED asks for: 1 if it is unset, a new one for `random`. */
export function chooseSeed(setting: string | undefined): number {
  if (setting === undefined || setting === '') return 1;
  if (setting === 'random') return randomInt(2 ** 31);
  if (/^-?\d{1,10}$/.test(setting)) return Number(setting);
  throw new Error(`FUZZ_SEED must be a whole number or "random", not "${setting}"`);
}

/** The seed of all random tests. vitest.config.ts hands it to the workers, so a run has only one. */
export const SEED = chooseSeed(process.env['FUZZ_SEED']);
