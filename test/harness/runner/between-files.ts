import { afterAll, vi } from 'vitest';
import { reapEverything } from '../processes/reaper.ts';

// Files share a process: what one leaves, also after a failure, must not reach the next.
afterAll(async () => {
  vi.unstubAllEnvs();
  await reapEverything();
});
