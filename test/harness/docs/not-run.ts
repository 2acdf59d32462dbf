import type { BlockId } from './blocks.ts';

/** The blocks of the manual that no test can run, each with what it needs. */
export const NOT_RUN: Readonly<Record<BlockId, string>> = {};
