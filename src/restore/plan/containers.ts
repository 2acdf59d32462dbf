/*
 * Builds the containers in which the steps run. etcd's image has no shell, so one container copies busybox to a volume,
 * and a second container runs it in etcd's image. Both use the member's user and security context, so Pod Security
 * admits them if it admits the member.
 */
import type { Container, Pod } from '../../repair/objects.ts';
import { PROTECT_LABEL } from '../../objects/protect-label.ts';
import type { Member } from './members.ts';
import { refuse } from './refusals.ts';
import { VOLUMES } from './settings.ts';

/**
 * The worker's main script. It exits when no step has touched the file `used` for five minutes.
 *
 * It first removes stale work directories: unused ones and, if this run holds the lock, those of earlier lock holders.
 * It never removes a directory that is newer than its own, because a container that had to wait for its image can start
 * after its run has ended.
 */
const MAIN = `set -e; b="$0.bin"
is_fresh() { [ -n "\`$b find "$@" -mmin -5 2>/dev/null\`" ]; }
for old in "\${0%/*}"/busybox-restore-*.bin "\${0%/*}"/busybox-look-*.bin; do
  [ ! "$old" -nt "$b" ] || continue
  case "$b $old" in "$old $old") continue ;; */busybox-restore-*/busybox-restore-*) ;; *) ! is_fresh "$old" "\${old%.bin}/used" || continue ;; esac
  $b rm -rf "\${old%.bin}" "$old" || true
done
trap '$b rm -rf "$0" "$b"' EXIT; trap exit TERM
$b mkdir -p -m 700 "$0"; $b touch "$0/used"
while is_fresh "$0/used"; do $b sleep 1; done`;

/**
 * Copies busybox to the volume. A second, temporary file checks that the work directory will fit too. If the volume is
 * full, both files are removed.
 */
const COPY = `b=/bin/busybox
if $b cp $b "$0.bin" && $b dd if=/dev/zero of="$0.room" bs=4096 count=32; then exec $b rm "$0.room"; fi
$b rm -f "$0.bin" "$0.room"; exit 1`;

/** The name begins with `busybox`, because the binary is named after the directory and requires that prefix. */
export function getWorkFolder(volume: string, name: string, hasLock: boolean): string {
  return `${VOLUMES}/${volume}/busybox-${hasLock ? 'restore' : 'look'}-${name}`;
}

/** Builds a container with the member's volumes and image. It uses the image that is already on the node. */
export function buildContainer({ container, image }: Member, name: string, command: readonly string[]): Container {
  const volumes = new Set(container.volumeMounts?.map((mount) => mount.name));
  return {
    name,
    image,
    command,
    imagePullPolicy: container.imagePullPolicy === 'Never' ? 'Never' : 'IfNotPresent',
    securityContext: container.securityContext ?? {},
    volumeMounts: [...volumes].map((volume) => ({ name: volume, mountPath: `${VOLUMES}/${volume}` })),
  };
}

export function buildCopier(member: Member, name: string, work: string, image: string): Container {
  const container = buildContainer(member, name, ['/bin/busybox', 'sh', '-c', COPY, work]);
  // The busybox image runs as root by default, so runAsNonRoot requires an explicit user.
  const { runAsNonRoot, runAsUser = 65532 } = { ...member.pod.spec?.securityContext, ...container.securityContext };
  return withImage(
    { ...container, securityContext: { ...container.securityContext, ...(runAsNonRoot && { runAsUser }) } },
    image,
  );
}

export function buildWorker(member: Member, name: string, work: string): Container {
  const { env = [], envFrom = [] } = member.container;
  return {
    ...buildContainer(member, name, [`${work}.bin`, 'sh', '-c', MAIN, work]),
    // An ephemeral container has no resources, so a resourceFieldRef can't be resolved in it.
    env: env.filter(({ valueFrom }) => valueFrom?.resourceFieldRef === undefined),
    envFrom,
  };
}

export function withImage(container: Container, image: string | null): Container {
  return image === null ? container : { ...container, image, imagePullPolicy: 'IfNotPresent' };
}

export interface Images {
  readonly busybox: string;
  /** An image with etcd's programs, for members whose image lacks one of them. */
  readonly tools: string | null;
}

export const SCRATCH_LABEL = 'etcd-guard.io/restore-trial';
export const SCRATCH_WORK = getWorkFolder('scratch', 'trial', false);

type Resources = NonNullable<Container['resources']>;

/**
 * Lists the resource settings to try, in order. If a LimitRange rejects the first, the member's own settings are the
 * fallback, because it has admitted those.
 */
export function listScratchResources({ container }: Member, bytes: number): readonly Resources[] {
  const scale = (baseMib: number, factor: number): string => `${Math.ceil(baseMib + (factor * bytes) / 2 ** 20)}Mi`;
  // With less CPU, a test restore takes minutes on a busy node.
  const requests = { cpu: '200m', memory: scale(128, 0.5), 'ephemeral-storage': scale(256, 2) };
  const limits = { cpu: '2', memory: scale(256, 4), 'ephemeral-storage': scale(1024, 4) };
  return [{ requests, limits }, container.resources ?? {}];
}

/**
 * Builds the temporary pod for test restores. It can run on the same nodes as the member, but has none of the member's
 * labels, ports, variables or volumes.
 */
export function buildScratchPod(member: Member, name: string, images: Images, resources: Resources): Pod {
  const own = {
    resources,
    env: [],
    envFrom: [],
    volumeMounts: [{ name: 'scratch', mountPath: `${VOLUMES}/scratch` }],
  };
  const inherited = Object.entries(member.pod.spec ?? {}).filter(([field]) => INHERITED_FIELDS.has(field));
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      name,
      labels: {
        [SCRATCH_LABEL]: 'true',
        [PROTECT_LABEL]: 'disabled',
        'sidecar.istio.io/inject': 'false',
        'kuma.io/sidecar-injection': 'disabled',
      },
      annotations: { 'linkerd.io/inject': 'disabled', 'consul.hashicorp.com/connect-inject': 'false' },
    },
    spec: {
      ...Object.fromEntries(inherited),
      affinity: { nodeAffinity: member.pod.spec?.affinity?.nodeAffinity ?? {} },
      restartPolicy: 'Never',
      automountServiceAccountToken: false,
      enableServiceLinks: false,
      terminationGracePeriodSeconds: 2,
      initContainers: [{ ...buildCopier(member, 'busybox', SCRATCH_WORK, images.busybox), ...own }],
      containers: [{ ...withImage(buildWorker(member, 'trial', SCRATCH_WORK), images.tools), ...own }],
      volumes: [{ name: 'scratch', emptyDir: {} }],
    },
  };
}

const INHERITED_FIELDS = new Set([
  'securityContext',
  'serviceAccountName',
  'imagePullSecrets',
  'nodeSelector',
  'tolerations',
  'runtimeClassName',
]);

/** The etcd programs that an image contains. */
export interface Programs {
  readonly image: string;
  readonly names: readonly string[];
  /** The minor version of etcdctl, such as `3.5`. */
  readonly version: string | undefined;
}

export function checkPrograms({ image, names, version }: Programs, ofMember: Programs): void {
  // Up to 3.5 etcdctl can restore a snapshot, too.
  const needed = ['etcd', 'etcdctl', ...(version === '3.4' || version === '3.5' ? [] : ['etcdutl'])];
  for (const program of needed) if (!names.includes(program)) refuse({ kind: 'missing-program', image, program });
  if (version !== undefined && ofMember.version !== undefined && version !== ofMember.version) {
    refuse({ kind: 'other-version', tools: version, etcd: ofMember.version });
  }
}
