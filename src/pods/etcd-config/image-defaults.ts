import type { Container } from '../../objects/pod.ts';
import { mayChangeDirectory } from '../containers.ts';
import type { OptionLookup } from './options.ts';

/** The defaults of an etcd image, which apply unless the pod overrides them. Null means unknown. */
export interface ImageDefaults {
  readonly workingDir: string | null;
  readonly dataDir: string | null;
  /** Set if the entrypoint runs `member add` itself when the member starts without data. */
  readonly addsMember?: true;
  /** Set if the image starts etcd with these URLs, although the pod has no option of etcd. */
  readonly listenClientUrls?: string;
}

const UNKNOWN_DEFAULTS: ImageDefaults = { workingDir: null, dataDir: null };

/** The entrypoint of Bitnami's image sets the data directory in an environment variable. */
const BITNAMI_DEFAULTS: ImageDefaults = {
  workingDir: '/opt/bitnami/etcd',
  dataDir: '/bitnami/etcd/data',
  addsMember: true,
  listenClientUrls: 'http://0.0.0.0:2379',
};

/** Bitnami's entrypoint uses these config files if they exist. The variables name another, or make it write one. */
export const IMAGE_CONFIG_FILES = ['/opt/bitnami/etcd/conf/etcd.yaml', '/opt/bitnami/etcd/conf/etcd.conf.yml'];
export const IMAGE_CONFIG_VARIABLE = /^ETCD_(CFG_|CONF_(FILE|DIR)$)/;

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

/** True if the image's own script starts etcd. With another program as its argument, the entrypoint runs that instead. */
export function startsEtcdByImage(container: Container): boolean {
  const { args: [program = 'run.sh'] = [] } = container;
  return getImageDefaults(container).listenClientUrls !== undefined && /(^|\/)run\.sh$/.test(program);
}

/** Adds the client URLs of the image to the options, unless the container may get others in a way that it doesn't show. */
export function withImageClientUrls<Options extends OptionLookup>(options: Options, container: Container): Options {
  if (!startsEtcdByImage(container) || options.getValue('config-file') !== null || mayConfigureImage(container))
    return options;
  const { listenClientUrls = null } = getImageDefaults(container);
  const getValue = (name: string) =>
    options.getValue(name) ?? (name === 'listen-client-urls' ? listenClientUrls : null);
  return { ...options, getValue };
}

function mayConfigureImage({ env = [], envFrom = [], volumeMounts = [] }: Container): boolean {
  return (
    envFrom.length > 0 ||
    env.some(({ name }) => IMAGE_CONFIG_VARIABLE.test(name)) ||
    volumeMounts.some(({ mountPath }) => IMAGE_CONFIG_FILES.some((file) => file.startsWith(mountPath)))
  );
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
