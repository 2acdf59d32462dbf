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

/**
 * To import node:http reads each of its exports, of which WebSocket and its like load undici, some 4 MiB of
 * every process. This way each is read only where it is used.
 */
const httpWithoutUndici = {
  name: 'http-without-undici',
  resolveId: (source: string) => (/^(?:node:)?http$/.test(source) ? '\0http' : null),
  load: (id: string) => (id === '\0http' ? "module.exports = process.getBuiltinModule('node:http');" : null),
};

/**
 * For each .proto file that it loads, proto-loader also builds the descriptors that a gRPC server needs for reflection.
 * A client never reads them, and they take a sixth of a start.
 */
const protoWithoutDescriptors = {
  name: 'proto-without-descriptors',
  resolveId: (source: string) => (source === 'protobufjs/ext/descriptor' ? '\0descriptor' : null),
  load: (id: string) =>
    id === '\0descriptor'
      ? `const { ReflectionObject } = require(${JSON.stringify(require.resolve('protobufjs'))});
         ReflectionObject.prototype.toDescriptor = () => ({ file: [], $type: { toObject: () => ({}) } });`
      : null,
};

/** One file a command and what they share, one folder down: from there etcd3 finds ../proto. */
export default defineConfig({
  input: { main: 'src/main.ts' },
  platform: 'node',
  // What CommonJS packages know themselves by; this bundler leaves it undefined in ES modules.
  transform: { define: { __dirname: 'import.meta.dirname', __filename: 'import.meta.filename' } },
  plugins: [
    linkToSource(process.env['ETCD_GUARD_SOURCE_URL']),
    httpWithoutUndici,
    protoWithoutDescriptors,
    thirdPartyNotices,
    besideTheBundle,
  ],
  output: {
    dir: 'dist',
    format: 'esm',
    cleanDir: true,
    entryFileNames: '[name].js',
    chunkFileNames: 'chunks/[name].js',
    // Compiling what is loaded is the largest part of a start (docs/performance.md).
    minify: true,
  },
});
