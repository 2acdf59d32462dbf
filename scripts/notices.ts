import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Plugin } from 'rolldown';
import { z } from 'zod';

const PACKAGE_FOLDER = /^[^\0]*[\\/]node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/;
const LEGAL_FILE = /^(?:licen[cs]e|notice|copying|copyright)/i;
const SEPARATOR = `\n\n${'='.repeat(80)}\n`;

const packageSchema = z.object({ name: z.string(), version: z.string(), license: z.string().optional() });

/** Writes the licences of the bundled packages beside the bundle, since bundling drops them from the code. */
export const thirdPartyNotices: Plugin = {
  name: 'third-party-notices',
  generateBundle(_options, bundle) {
    const modules = Object.values(bundle).flatMap((file) => (file.type === 'chunk' ? file.moduleIds : []));
    const folders = new Set(modules.flatMap((id) => PACKAGE_FOLDER.exec(id)?.[0] ?? []));
    const notices = [...new Set(Array.from(folders, readNotice))].toSorted();
    const source = `${['etcd-guard contains code of these packages.', ...notices].join(SEPARATOR)}\n`;
    this.emitFile({ type: 'asset', fileName: 'THIRD-PARTY-NOTICES.txt', source });
  },
};

function readNotice(folder: string): string {
  const read = (file: string): string => readFileSync(join(folder, file), 'utf8').trim();
  const { name, version, license } = packageSchema.parse(JSON.parse(read('package.json')));
  const texts = readdirSync(folder)
    .filter((file) => LEGAL_FILE.test(file))
    .map(read);
  if (license === undefined && texts.length === 0) throw new Error(`${name} has no licence, so it can't be bundled`);
  return [`${name} ${version} (${license ?? 'see below'})`, ...texts].join('\n\n');
}
