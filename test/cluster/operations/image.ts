import packageJson from '../../../package.json' with { type: 'json' };
import { addToPath, findProgram, quote } from '../driver/context.ts';
import { UsageError } from '../driver/suite.ts';

/** The image that deploy/webhook and the chart name. */
export const DEFAULT_IMAGE = `etcd-guard:${packageJson.version}`;

export interface Image {
  readonly reference: string;
  readonly repository: string;
  readonly kind: 'tag' | 'digest';
  readonly version: string;
}

export function parseImage(reference: string): Image {
  const [, repository, digest, tag] = /^(.+?)(?:@(sha256:\w+)|:([^:/@]+))$/.exec(reference) ?? [];
  const version = digest ?? tag;
  if (!repository || !version) throw new UsageError(`${reference} has neither a tag nor a digest`);
  return { reference, repository, kind: digest ? 'digest' : 'tag', version };
}

/** Returns the field `images` of a kustomization. */
export function toKustomizeImages(image: Image | undefined): object[] {
  if (image === undefined) return [];
  const { repository, kind, version } = image;
  return [{ name: 'etcd-guard', newName: repository, [kind === 'tag' ? 'newTag' : 'digest']: version }];
}

/** Puts a `helm` in the PATH whose subcommands set this image, so that the commands of the docs need no change. */
export async function addHelm(image: Image | undefined, subcommands = ['install', 'upgrade']): Promise<void> {
  const values = image && quote(`image.repository=${image.repository},image.${image.kind}=${image.version}`);
  const setImage = values
    ? `case "$1" in ${subcommands.join(' | ')}) set -- "$@" --set-string ${values} ;; esac\n`
    : '';
  addToPath('helm', `${setImage}exec ${quote(await findProgram('helm'))} "$@"`);
}
