import type { Container } from '../../objects/pod.ts';
import { mayChangeDirectory } from '../containers.ts';

/** The defaults of an etcd image, which apply unless the pod overrides them. Null means unknown. */
export interface ImageDefaults {
  readonly workingDir: string | null;
  readonly dataDir: string | null;
  /** Set if the entrypoint runs `member add` itself when the member starts without data. */
  readonly addsMember?: true;
}

const UNKNOWN_DEFAULTS: ImageDefaults = { workingDir: null, dataDir: null };

/** The entrypoint of Bitnami's image sets the data directory in an environment variable. */
const BITNAMI_DEFAULTS: ImageDefaults = {
  workingDir: '/opt/bitnami/etcd',
  dataDir: '/bitnami/etcd/data',
  addsMember: true,
};

/** Matches the official etcd image, also when a mirror has flattened its path into one name. */
const OFFICIAL_IMAGE = /(^|\/)([\w-]*(coreos|etcd-development)-)?etcd$/;

/** Returns the image's defaults, judging by its name and tag, which mirrors preserve. */
export function getImageDefaults(container: Container): ImageDefaults {
  const { image = '', command = [] } = container;
  const { repository, tag } = parseImage(image);
  if (mayChangeDirectory(container)) return UNKNOWN_DEFAULTS;
  if (isBitnami(repository, tag)) return command.length === 0 ? BITNAMI_DEFAULTS : UNKNOWN_DEFAULTS;
  return OFFICIAL_IMAGE.test(repository) ? { workingDir: getWorkingDir(tag), dataDir: null } : UNKNOWN_DEFAULTS;
}

function parseImage(image: string): { repository: string; tag: string } {
  const [withoutDigest = ''] = image.split('@');
  const [, repository = '', tag = ''] = /^(.*?)(?::([\w.-]+))?$/.exec(withoutDigest) ?? [];
  return { repository, tag };
}

function isBitnami(repository: string, tag: string): boolean {
  const isMirrored = OFFICIAL_IMAGE.test(repository) && /-debian-\d+-r\d+$/.test(tag);
  return isMirrored || /\bbitnami\w*[/-]etcd$/.test(repository);
}

/** By minor version, the first patch release of etcd's own image that works in /var/lib/etcd. */
const FIRST_WITH_WORKING_DIR = { 4: 24, 5: 7 };
/** The same for Kubernetes' tags, such as 3.5.23-0. From these on they name etcd's own image, not Kubernetes' build. */
const FIRST_KUBERNETES_TAG_WITH_WORKING_DIR = { 5: 23, 6: 5 };

/** Returns the image's working directory, or null if the tag does not show it. */
function getWorkingDir(tag: string): string | null {
  const kubernetesTag = /^3\.(\d+)\.(\d+)-\d+$/.exec(tag);
  const [, minor, patch] = kubernetesTag ?? /^v3\.(\d+)\.(\d+)(-(amd64|arm64|ppc64le|s390x))?$/.exec(tag) ?? [];
  if (minor === undefined) return null;
  const firstPatches: Readonly<Record<string, number>> =
    kubernetesTag === null ? FIRST_WITH_WORKING_DIR : FIRST_KUBERNETES_TAG_WITH_WORKING_DIR;
  // Of the minor versions that are not listed, the later ones always set the directory and the earlier ones never do.
  const firstPatch = firstPatches[minor] ?? (Number(minor) > 5 ? 0 : Infinity);
  return Number(patch) >= firstPatch ? '/var/lib/etcd' : '/';
}
