import { afterAll, expect } from 'vitest';
import { MAIN_FILES } from './tier.ts';

// In CI, scripts/test.sh sets BARE_PATH for the tests of the short tier. Its e2e files share their workers with files
// that need more programs, so the PATH changes for one file at a time.
const { PATH: fullPath, BARE_PATH: barePath } = process.env;
const { testPath } = expect.getState();

if (barePath && MAIN_FILES.some((file) => testPath?.endsWith(file))) {
  process.env['PATH'] = barePath;
  afterAll(() => {
    process.env['PATH'] = fullPath;
  });
}
