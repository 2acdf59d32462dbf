import { chmod, cp } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { defineConfig } from 'rolldown';
import { thirdPartyNotices } from './scripts/notices.ts';
import { linkToSource } from './scripts/source-links.ts';

const require = createRequire(import.meta.url);

/** etcd3 reads its .proto files from ../proto of its own file, the restore its steps; `bin` has to be executable. */
const besideTheBundle = {
  name: 'beside-the-bundle',
  async writeBundle({ dir = 'dist' }: { readonly dir?: string | undefined }) {
    const from = join(dirname(require.resolve('etcd3/package.json')), 'proto');
    await cp(from, join(dir, 'proto'), { recursive: true });
    await cp(join(import.meta.dirname, 'src/restore/io/steps.sh'), join(dir, 'chunks/steps.sh'));
    await chmod(join(dir, 'main.js'), 0o755);
  },
};

/** One file a command and what they share, one folder down: from there etcd3 finds ../proto. */
export default defineConfig({
  input: { main: 'src/main.ts' },
  platform: 'node',
  // What CommonJS packages know themselves by; this bundler leaves it undefined in ES modules.
  transform: { define: { __dirname: 'import.meta.dirname', __filename: 'import.meta.filename' } },
  plugins: [linkToSource(process.env['ETCD_GUARD_SOURCE_URL']), thirdPartyNotices, besideTheBundle],
  output: {
    dir: 'dist',
    format: 'esm',
    cleanDir: true,
    entryFileNames: '[name].js',
    chunkFileNames: 'chunks/[name].js',
    // Not minified: a stack trace names our functions, and a comment above each module names its source file.
    minify: 'dce-only',
    // V8 keeps the text of every loaded file in memory.
    comments: false,
  },
});
