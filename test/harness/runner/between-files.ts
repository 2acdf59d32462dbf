import { afterAll, vi } from 'vitest';
import { reapEverything } from '../processes/reaper.ts';

// Test files share a process, so clean up after each file, even if it failed.
afterAll(async () => {
  vi.unstubAllEnvs();
  await reapEverything();
});
