import { configureGlobal } from 'fast-check';
import { FUZZ_TIMES } from '../harness/runner/tier.ts';
import { SEED } from './seed.ts';

/** fast-check's default, for properties that name no number. It is too small to be reduced. */
const DEFAULT_RUNS = 100;

configureGlobal({ seed: SEED, numRuns: Math.ceil(DEFAULT_RUNS * Math.max(FUZZ_TIMES, 1)) });
