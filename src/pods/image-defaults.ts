import type { Container } from '../objects/pod.ts';

/** What an image of etcd brings along where its pod says nothing else; null: not known. */
export interface ImageDefaults {
  readonly workingDir: string | null;
  readonly dataDir: string | null;
}

const UNKNOWN: ImageDefaults = { workingDir: null, dataDir: null };

/** Its entrypoint exports the directory. */
const BITNAMI: ImageDefaults = { workingDir: '/opt/bitnami/etcd', dataDir: '/bitnami/etcd/data' };

/** The name of etcd's own image, also where a mirror has put its path into one word. */
const OFFICIAL = /(^|\/)([\w-]*(coreos|etcd-development)-)?etcd$/;

/** Tells the defaults by the image's name and tag, which mirrors keep. */
export function imageDefaultsOf({ image = '', command = [], args = [] }: Container): ImageDefaults {
  const { repository, tag } = parseImage(image);
  const words = [...command, ...args];
  // A script may leave the image's directory.
  if (words.some((word) => /(^|[\s;&])cd\s/.test(word))) return UNKNOWN;
  if (isBitnami(repository, tag)) return command.length === 0 ? BITNAMI : UNKNOWN;
  return OFFICIAL.test(repository) ? { workingDir: workingDirFor(tag), dataDir: null } : UNKNOWN;
}

function parseImage(image: string): { repository: string; tag: string } {
  const [withoutDigest = ''] = image.split('@');
  const [, repository = '', tag = ''] = /^(.*?)(?::([\w.-]+))?$/.exec(withoutDigest) ?? [];
  return { repository, tag };
}

function isBitnami(repository: string, tag: string): boolean {
  const isMirrored = OFFICIAL.test(repository) && /-debian-\d+-r\d+$/.test(tag);
  return isMirrored || /\bbitnami\w*[/-]etcd$/.test(repository);
}

/** etcd's releases have one since 3.4.24 and 3.5.7; Kubernetes' builds of it, such as 3.5.6-0, have the root. */
function workingDirFor(tag: string): string | null {
  if (/^3\.\d+\.\d+-\d+$/.test(tag)) return '/';
  const [, minor, patch] = /^v3\.(\d+)\.(\d+)(-(amd64|arm64|ppc64le|s390x))?$/.exec(tag) ?? [];
  if (minor === undefined) return null;
  const since = { '4': 24, '5': 7 }[minor] ?? (Number(minor) > 5 ? 0 : Infinity);
  return Number(patch) >= since ? '/var/lib/etcd' : '/';
}
