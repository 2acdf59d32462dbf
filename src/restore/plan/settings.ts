/* Reads a member's settings from its pod spec, and from the variables and files that an ephemeral container sees. */
import { posix } from 'node:path';
import { guessConfigFile } from '../../pods/etcd-config/config-file.ts';
import { getCommandLine } from '../../pods/containers.ts';
import { escapeDollars, UNKNOWN_VALUE } from '../../pods/etcd-config/environment.ts';
import { guessEtcdOptions, NO_OPTIONS, type OptionLookup } from '../../pods/etcd-config/options.ts';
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
  | { readonly kind: 'certain'; readonly layout: Layout }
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
  const data = locateOnClaim(view, options.require('data-dir'));
  const walDir = options.getValue('wal-dir');
  const peerUrls = options.require('initial-advertise-peer-urls');
  // Loopback addresses bypass the proxy that isolates a sandbox, so its etcd could reach the real members.
  if (!view.isOnlyMember && /\/\/(localhost:|127\.|\[::1\])/.test(peerUrls))
    refuse({ kind: 'loopback-peer', pod, url: peerUrls });
  const hook = await readScripts(view, container.lifecycle?.preStop?.exec?.command ?? [], 'anywhere');
  const isOn = (name: string): boolean => /^(yes|true|1)$/i.test(view.variables.get(name) ?? '');
  const isHookOff = hook.includes('ETCD_DISABLE_PRESTOP') && isOn('ETCD_DISABLE_PRESTOP');
  const layout = buildLayout(data.path, walDir === null ? null : locateOnClaim(view, walDir).path, data.isMountPoint);
  return {
    location: { kind: 'certain', layout },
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

interface Options extends OptionLookup {
  readonly require: (flag: string) => string;
  /** Like `getValue`, but also returns a value that is partly unknown, instead of refusing it. */
  readonly peek: (flag: string) => string | null;
  /** True if we see all flags, because no start script can add any. */
  readonly isComplete: boolean;
}

function isHidden(value: string): boolean {
  return value.includes(UNKNOWN_VALUE) || value.includes('$');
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

async function readOptions(view: ContainerView): Promise<Options> {
  const { name: pod, container } = view.member;
  const script = await readScripts(view, getCommandLine(container), 'mounted');
  const started = lookUp(view, script);
  const configFile = findFlag(view, view.flags.join(' '), 'config-file') ?? started.getValue('config-file');
  // With a config file, etcd ignores flags and variables.
  const configured = configFile === null ? null : (guessConfigFile(await readMounted(view, configFile)) ?? NO_OPTIONS);
  const peek = (flag: string): string | null =>
    findFlag(view, view.flags.join(' '), flag) ??
    (configured === null ? (findFlag(view, script, flag) ?? started.getValue(flag)) : configured.getValue(flag));
  // A StatefulSet that was scaled down to one pod still has --initial-cluster, and doesn't run on the defaults.
  const defaults = view.isOnlyMember && peek('initial-cluster') === null ? ONLY_MEMBER_DEFAULTS : {};
  const getValue = (flag: string): string | null => {
    const value = peek(flag) ?? defaults[flag] ?? null;
    return value !== null && isHidden(value) ? refuse({ kind: 'hidden-setting', pod, flag }) : value;
  };
  // A mounted script may use a boolean flag only in a rare branch, so scripts are not searched for boolean flags.
  const { isOn } = configured ?? lookUp(view, getCommandLine(container).join(' '));
  return {
    getValue,
    peek,
    isOn,
    require: (flag) => getValue(flag) ?? refuse({ kind: 'hidden-setting', pod, flag }),
    isComplete: configured !== null || posix.basename(container.command?.[0] ?? '') === 'etcd',
  };
}

function lookUp({ member, variables }: ContainerView, script: string): OptionLookup {
  const env = [...variables].map(([name, value]) => ({ name, value: escapeDollars(value) }));
  const plain = script.replaceAll(/\$+\(hostname\)|`hostname`/g, '$${HOSTNAME}').replaceAll(/["']/g, '');
  return guessEtcdOptions({ name: member.container.name, env, command: [` ${plain}`] }, member.pod);
}

/** Returns the value that a script sets for the flag. If the script sets different values, the result is unknown. */
function findFlag(view: ContainerView, script: string, flag: string): string | null {
  const uses = script.match(new RegExp(String.raw`(?<![\w-])--?${flag}(=|[\s\\]+)\S+`, 'g')) ?? [];
  const [value = null, other] = new Set(uses.map((use) => lookUp(view, use).getValue(flag)));
  return other === undefined ? value : UNKNOWN_VALUE;
}

/** Returns the text of a command and of the script files that it names, without comments. */
async function readScripts(
  view: ContainerView,
  command: readonly string[],
  where: 'mounted' | 'anywhere',
): Promise<string> {
  const text = command.join(' ');
  const paths = [...new Set(text.match(/(?<![^\s;&|"'])\/[^\s;&|"']+/g))];
  const files = await Promise.all(
    where === 'mounted'
      ? paths.filter((path) => path.endsWith('.sh')).map((path) => readMounted(view, path))
      : paths.map((path) => view.readFile(locate(view, path)?.path ?? path)),
  );
  const scripts = files.filter((file) => !file.includes('\0')).map(escapeDollars);
  return [text, ...scripts].join('\n').replaceAll(/(^|\s)#.*/g, '$1');
}

async function readMounted(view: ContainerView, path: string): Promise<string> {
  const place = locate(view, path);
  return place === null ? '' : view.readFile(place.path);
}

/** Maps a path in etcd's container to the same file in the ephemeral container. Returns null if it is on no volume. */
function locate({ member, variables }: ContainerView, pathInEtcd: string) {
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

function locateOnClaim(view: ContainerView, path: string) {
  const { name: pod, pod: object } = view.member;
  const place = locate(view, path);
  const claim = object.spec?.volumes?.find(({ name }) => name === place?.volume)?.persistentVolumeClaim?.claimName;
  return place !== null && claim === `${place.volume}-${pod}` ? place : refuse({ kind: 'not-on-claim', pod, path });
}

async function buildClientFlags(view: ContainerView, options: Options): Promise<readonly string[]> {
  const url = options
    .require('listen-client-urls')
    .replace(/,.*/, '')
    .replace('//0.0.0.0:', '//127.0.0.1:')
    .replace('//[::]:', '//localhost:');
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
