/* Turns a member's configuration into the settings of a restore, with paths as an ephemeral container sees them. */
import { posix } from 'node:path';
import { listCandidates } from '../../pods/etcd-config/candidates.ts';
import { isHidden } from '../../pods/etcd-config/environment.ts';
import { getHost, isLoopback, toLocalUrl } from '../../pods/etcd-config/hosts.ts';
import { readCommandText, type InspectedContainer } from '../../pods/etcd-config/inspected/container.ts';
import { readDirectories, type Directories } from '../../pods/etcd-config/inspected/directories.ts';
import {
  findStatedFlag,
  guessInspectedOptions,
  type GuessedOptions,
} from '../../pods/etcd-config/inspected/options.ts';
import type { Quota } from './capacity.ts';
import { buildLayout, type Layout } from './folders.ts';
import type { Member } from './members.ts';
import { parseInitialCluster, type Peer } from './membership.ts';
import { refuse, type Refusal } from './refusals.ts';

/** An ephemeral container can't mount a subPath, so it mounts each whole volume under this directory. */
export const VOLUMES = '/volumes';

const DEFAULT_QUOTA_BYTES = 2 ** 31;
/**
 * etcd's defaults, which work only for a single member. If a larger cluster shows no value, it must be set somewhere
 * that we can't see.
 */
const ONLY_MEMBER_DEFAULTS: Readonly<Record<string, string>> = {
  'initial-advertise-peer-urls': 'http://localhost:2380',
  'listen-client-urls': 'http://localhost:2379',
};

export interface ContainerView {
  readonly member: Member;
  readonly variables: ReadonlyMap<string, string>;
  /** The etcd flags that the user has passed after `--`. They override every other source. */
  readonly flags: readonly string[];
  readonly isOnlyMember: boolean;
  /** Reads a file in the ephemeral container. Returns an empty string if the path is not a readable file. */
  readonly readFile: (path: string) => Promise<string>;
}

/** Where a member's files are, as far as its pod shows. `refusal` applies unless the volume settles the question. */
export type DataLocation =
  /** `mayBeOverridden` if a script starts etcd: a part of it that we can't see may pass another directory. */
  | { readonly kind: 'certain'; readonly layout: Layout; readonly mayBeOverridden?: boolean }
  /** The only candidate. etcd's files in it confirm the guess. */
  | { readonly kind: 'guess'; readonly layout: Layout; readonly refusal: Refusal }
  /** Any of the candidates may hold stale files of etcd, and the data may also be somewhere else. */
  | { readonly kind: 'unknown'; readonly candidates: readonly Layout[]; readonly refusal: Refusal };

/** The settings of a member whose files have been located. */
export interface Settings extends Omit<PodSettings, 'location'> {
  readonly layout: Layout;
}

export interface PodSettings {
  readonly location: DataLocation;
  readonly peerUrls: string;
  /** The members in --initial-cluster, except those whose URL can't be determined from the pod. */
  readonly initialPeers: readonly Peer[];
  /** Null if the quota is disabled, or if its value can't be determined. */
  readonly quota: Quota | null;
  /** The flags with which etcdctl reaches the member from within its pod. */
  readonly clientFlags: readonly string[];
  readonly forcesNewCluster: boolean;
  readonly removesMemberOnStop: boolean;
  readonly restoresItself: boolean;
}

export async function readSettings(view: ContainerView): Promise<PodSettings> {
  const { name: pod, container } = view.member;
  const options = await readOptions(view);
  const peerUrls = options.require('initial-advertise-peer-urls');
  // Loopback addresses bypass the proxy that isolates a sandbox, so its etcd could reach the real members.
  if (!view.isOnlyMember && peerUrls.split(',').map(getHost).some(isLoopback))
    refuse({ kind: 'loopback-peer', pod, url: peerUrls });
  const hook = await readCommandText(container.lifecycle?.preStop?.exec?.command ?? [], (path) =>
    view.readFile(locate(view, path)?.path ?? path),
  );
  const isOn = (name: string): boolean => /^(yes|true|1)$/i.test(view.variables.get(name) ?? '');
  const isHookOff = hook.includes('ETCD_DISABLE_PRESTOP') && isOn('ETCD_DISABLE_PRESTOP');
  return {
    location: locateData(view, await readDirectories(inspect(view))),
    peerUrls,
    initialPeers: readInitialPeers(options),
    quota: readQuota(options),
    clientFlags: await buildClientFlags(view, options),
    forcesNewCluster: options.isOn('force-new-cluster'),
    removesMemberOnStop: /\bmember\s+remove\b/.test(hook) && !isHookOff,
    restoresItself: isOn('ETCD_DISASTER_RECOVERY'),
  };
}

/** Refuses the restore if stopping or starting a member would break the restored cluster. */
export function checkRestart(
  members: readonly { readonly pod: string; readonly settings: Omit<PodSettings, 'location'> }[],
  mayHaveQuorum: boolean,
): void {
  for (const { pod, settings } of members) {
    if (settings.forcesNewCluster) refuse({ kind: 'force-new-cluster', pod });
    if (settings.restoresItself) refuse({ kind: 'restores-itself', pod });
    if (settings.removesMemberOnStop && mayHaveQuorum) refuse({ kind: 'removes-member', pod });
    const url = settings.peerUrls;
    if (members.some((other) => other.pod !== pod && other.settings.peerUrls === url))
      refuse({ kind: 'same-peer', pod, url });
  }
}

interface Options extends GuessedOptions {
  readonly require: (flag: string) => string;
  /** Like `getValue`, but also returns a value that is partly unknown, instead of refusing it. */
  readonly peek: (flag: string) => string | null;
}

function readInitialPeers({ peek }: Options): readonly Peer[] {
  return parseInitialCluster(peek('initial-cluster') ?? '').filter(({ urls }) => !urls.some(isHidden));
}

function readQuota({ peek, isComplete }: Options): Quota | null {
  const value = peek('quota-backend-bytes');
  const bytes = Number(value ?? 0);
  if (bytes === 0) return { bytes: DEFAULT_QUOTA_BYTES, isCertain: isComplete || value !== null };
  return bytes > 0 ? { bytes, isCertain: true } : null;
}

function inspect(view: ContainerView): InspectedContainer {
  const { member, variables, flags } = view;
  // The pod of a stopped member no longer names its real image.
  const container = { ...member.container, image: member.image };
  return { container, pod: member.pod, variables, flags, readMounted: (path) => readMounted(view, path) };
}

async function readOptions(view: ContainerView): Promise<Options> {
  const pod = view.member.name;
  const options = await guessInspectedOptions(inspect(view));
  const peek = options.getValue;
  // A StatefulSet that was scaled down to one pod still has --initial-cluster, and doesn't run on the defaults.
  const defaults = view.isOnlyMember && peek('initial-cluster') === null ? ONLY_MEMBER_DEFAULTS : {};
  const getValue = (flag: string): string | null => {
    const value = peek(flag) ?? defaults[flag] ?? null;
    return value !== null && isHidden(value) ? refuse({ kind: 'hidden-setting', pod, flag }) : value;
  };
  const require = (flag: string): string => getValue(flag) ?? refuse({ kind: 'hidden-setting', pod, flag });
  return { ...options, getValue, peek, require };
}

async function readMounted(view: ContainerView, path: string): Promise<string> {
  const place = locate(view, path);
  return place === null ? '' : view.readFile(place.path);
}

interface Place {
  readonly volume: string;
  readonly path: string;
  readonly isMountPoint: boolean;
}

/** Maps a path in etcd's container to the same file in the ephemeral container. Returns null if it is on no volume. */
function locate({ member, variables }: ContainerView, pathInEtcd: string): Place | null {
  const places = (member.container.volumeMounts ?? [])
    .map((mount) => ({ ...mount, rest: posix.relative(posix.join('/', mount.mountPath), posix.join('/', pathInEtcd)) }))
    .filter(({ rest }) => pathInEtcd.startsWith('/') && !/^\.\.(\/|$)/.test(rest));
  const [deepest] = places.toSorted((a, b) => a.rest.length - b.rest.length);
  if (deepest === undefined) return null;
  const { name, rest, subPath, subPathExpr = '' } = deepest;
  const folder =
    subPath ?? subPathExpr.replaceAll(/\$\(([^)]*)\)/g, (whole, variable: string) => variables.get(variable) ?? whole);
  return { volume: name, path: posix.resolve(VOLUMES, name, folder, rest), isMountPoint: rest === '' };
}

function locateOnClaim(view: ContainerView, path: string | null, flag: string): Place | Refusal {
  const { name: pod, pod: object } = view.member;
  if (path === null || isHidden(path)) return { kind: 'hidden-setting', pod, flag };
  const place = locate(view, path);
  const claim = object.spec?.volumes?.find(({ name }) => name === place?.volume)?.persistentVolumeClaim?.claimName;
  return place !== null && claim === `${place.volume}-${pod}` ? place : { kind: 'not-on-claim', pod, path };
}

function findLayout(view: ContainerView, dataDir: string | null, walDir: string | null): Layout | Refusal {
  const data = locateOnClaim(view, dataDir, 'data-dir');
  const wal = walDir === null ? { path: null } : locateOnClaim(view, walDir, 'wal-dir');
  if ('kind' in data) return data;
  return 'kind' in wal ? wal : buildLayout(data.path, wal.path, data.isMountPoint);
}

function mayBeOverridden(view: ContainerView): boolean {
  const [program = ''] = view.member.container.command ?? [];
  return posix.basename(program) !== 'etcd' && findStatedFlag(inspect(view), 'data-dir') === null;
}

function locateData(view: ContainerView, { dataDir, walDir }: Directories): DataLocation {
  if (dataDir.kind === 'certain' && walDir.kind === 'certain') {
    const found = findLayout(view, dataDir.value, walDir.value);
    return 'kind' in found
      ? { kind: 'unknown', candidates: [], refusal: found }
      : { kind: 'certain', layout: found, mayBeOverridden: mayBeOverridden(view) };
  }
  const flag = dataDir.kind === 'certain' ? 'wal-dir' : 'data-dir';
  const refusal: Refusal = { kind: 'hidden-setting', pod: view.member.name, flag };
  const all = listCandidates(dataDir).flatMap((data) =>
    listCandidates(walDir).map((wal) => findLayout(view, data, wal)),
  );
  const candidates = all.flatMap((found) => ('kind' in found ? [] : found));
  const [layout] = candidates;
  const isOnlyCandidate = layout !== undefined && all.length === 1;
  return isOnlyCandidate ? { kind: 'guess', layout, refusal } : { kind: 'unknown', candidates, refusal };
}

async function buildClientFlags(view: ContainerView, options: Options): Promise<readonly string[]> {
  const url = toLocalUrl(options.require('listen-client-urls').replace(/,.*/, ''));
  if (!url.startsWith('https:')) return [`--endpoints=${url}`];
  // Skip verification: the member is in this pod, and its certificate may not list this address.
  const flags = [`--endpoints=${url}`, '--insecure-transport=false', '--insecure-skip-tls-verify'];
  const caFile = options.getValue('trusted-ca-file');
  if (caFile === null) return flags;
  const [ca, peerCa] = await Promise.all(
    [caFile, options.getValue('peer-trusted-ca-file') ?? ''].map((path) => readMounted(view, path)),
  );
  // Prefer the peer certificate: it always allows client authentication, and a server certificate may not.
  const prefix = ca !== '' && ca === peerCa ? 'peer-' : '';
  const files = ['cert', 'key'].map((part) => {
    const path = options.require(`${prefix}${part}-file`);
    return `--${part}=${locate(view, path)?.path ?? refuse({ kind: 'not-mounted', pod: view.member.name, path })}`;
  });
  return [...flags, ...files];
}
