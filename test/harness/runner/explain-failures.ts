import { afterEach } from 'vitest';
import { takeNotableLines } from './notable-lines.ts';

// "expected allowed: true" does not say why a request was denied, and a rare failure can't be repeated to find out.
afterEach(({ task }) => {
  const lines = takeNotableLines();
  const [error] = task.result?.errors ?? [];
  if (error === undefined || lines.length === 0) return;
  error.message += `\n\nThe last denials and elections:\n${lines.join('\n')}`;
});
