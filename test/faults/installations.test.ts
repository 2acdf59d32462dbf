import { readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { explainQuorum } from '../../src/cli/check/check.ts';
import { KubernetesSource } from '../../src/kubernetes/guards/kubernetes-source.ts';
import { parsePod, type Container, type EnvVar } from '../../src/objects/pod.ts';
import { buildDeletion, reviewPod } from '../kubernetes/guards/reviewing.ts';
import {
  bringOthersBack,
  getTarget,
  hasLostOptions,
  install,
  installations,
  isUnresolved,
  listTraits,
  mountsSpare,
  mountsTmp,
  outlivesPod,
  PLAIN,
  usesVariable,
  type Installation,
} from './installations.ts';
import { claimReserved, edit, guard, PVC, reserved, warn, type Step } from './steps.ts';
import { GuardedStatefulSet } from './guarded-stateful-set.ts';
import { testLong } from '../harness/runner/once.ts';
import { countCases } from '../fuzz/random.ts';

const RUNS = countCases(1_000);

function reviewTarget(it: Installation, ...steps: readonly Step[]) {
  const guarded = new GuardedStatefulSet();
  for (const step of [install(it), ...steps]) step(guarded);
  const request = buildDeletion(guarded.api.at('Pod', getTarget(it)));
  return reviewPod(new KubernetesSource(guarded.reader, 'name'), request);
}

async function deleteTarget(it: Installation, ...steps: readonly Step[]) {
  return (await reviewTarget(it, ...steps)).verdict;
}

/** True if etcd's options stand in nothing that etcd-guard can read. */
function areOptionsHidden(it: Installation): boolean {
  const { source, areConfigMapsGone } = it;
  if (hasLostOptions(it) || isUnresolved(it) || ['secret', 'secretFile', 'launcher'].includes(source)) return true;
  return areConfigMapsGone && ['keyRef', 'envFrom', 'prefix', 'file', 'scriptFile'].includes(source);
}

/** True if `envFrom` may name a directory that contradicts the pod's `workingDir`. */
function hasDoubtfulEnvFrom({ decoy, password, areConfigMapsGone }: Installation): boolean {
  return decoy !== null || (areConfigMapsGone && password !== null);
}

/** The risk that docs/dev/decision.md accepts: only a script that is gone shows that the WAL is elsewhere. */
function isMisleading(it: Installation): boolean {
  return isUnresolved(it) && it.workingDir && it.walOnEmptyDir && it.areConfigMapsGone;
}

/** True if only running the script, or reading `envFrom`, would show the value of its variable. */
function isVariableHidden({ variable, password, decoy, source, areConfigMapsGone }: Installation): boolean {
  const hasUnreadSource = password !== null || (decoy !== null && areConfigMapsGone && source === 'script');
  return ['branch', 'secret', 'sourced'].includes(variable) || (variable === 'default' && hasUnreadSource);
}

function isDirectoryHidden(it: Installation): boolean {
  if (hasLostOptions(it)) return true;
  if (usesVariable(it)) return isVariableHidden(it) || areOptionsHidden(it);
  if (it.source === 'computedDirectory') return true;
  return isPlainDirectoryHidden(it);
}

function isPlainDirectoryHidden(it: Installation): boolean {
  if (isUnresolved(it)) return !it.workingDir || hasDoubtfulEnvFrom(it);
  if (it.source === 'image') return it.password !== null || it.image !== PLAIN.image;
  return areOptionsHidden(it) || (['envFrom', 'prefix'].includes(it.source) && it.password === 'last');
}

/** True if etcd's container has writable mounts, and all of them are PVCs. */
function mountsOnlyClaims(it: Installation): boolean {
  return !mountsTmp(it) && (it.data === 'pvc' || (it.data === 'container' && mountsSpare(it)));
}

/** The data that docs/dev/decision.md gives up on a lost node: a hidden option has put it in the container. */
function isGivenUp(it: Installation): boolean {
  // A generated config file may name the PVC, even if `workingDir` is on no volume.
  return it.data === 'container' && (isDirectoryHidden(it) || isUnresolved(it)) && mountsOnlyClaims(it);
}

/** The cases in which the API objects can't tell, by their names in docs/dev/decision.md. */
const UNTOLD: Readonly<Record<string, (it: Installation) => boolean>> = {
  'hidden directory, lost node': (it) => isDirectoryHidden(it) && it.accident === 'lostNode' && !mountsOnlyClaims(it),
  'hidden directory, other mounts': (it) =>
    isDirectoryHidden(it) && (mountsTmp(it) || !(it.data === 'pvc' || mountsSpare(it))),
  'hidden container': (it) => areOptionsHidden(it) && it.portOn !== 'etcd' && (it.proxy !== null || it.backup),
  'hidden behind a proxy': (it) =>
    it.portOn === 'proxy' && it.proxy !== null && (isDirectoryHidden(it) || it.source === 'file'),
};

/** Returns `allowed`, `kept`, `either`, `given up`, the name of an untold case, or what is wrong. */
async function judge(it: Installation): Promise<string> {
  const { kind, message } = await deleteTarget(it);
  if (it.accident === 'sidecarsCrash') return kind === 'deny' ? 'kept' : 'WRONG: allowed although etcd runs';
  // etcd has never run in an idle pod, and the pod that it has replaced took such data along.
  if (hasLostOptions(it) && (it.walOnEmptyDir || ['emptyDir', 'ephemeral'].includes(it.data))) return 'either';
  return judgeData(it, kind, message);
}

async function judgeData(it: Installation, kind: string, message: string): Promise<string> {
  // A container that has ended has lost its own files already.
  if ((it.data === 'container' && it.accident !== 'lostNode') || isMisleading(it)) return 'either';
  if (kind === 'allow' && isGivenUp(it)) return 'given up';
  if (!outlivesPod(it)) return kind === 'deny' ? 'kept' : 'WRONG: allowed although its data goes with it';
  return kind === 'allow' ? 'allowed' : judgeRefusal(it, message);
}

async function judgeRefusal(it: Installation, message: string): Promise<string> {
  const untold = Object.keys(UNTOLD).find((name) => UNTOLD[name]?.(it));
  if (untold === undefined) return 'WRONG: refused although its data outlives it';
  const [, pod, key = ''] = /kubectl annotate pod (\S+) -n default --overwrite (\S+)=/.exec(message) ?? [];
  const retry =
    pod && (await deleteTarget(it, edit('Pod', pod, { metadata: { annotations: { [key]: 'as printed' } } })));
  return retry && retry.kind === 'allow' ? untold : 'WRONG: refused without a way out';
}

/** Drops each trait that the outcome does not need, so that one fault is reported once. */
async function simplify(it: Installation, outcome: string): Promise<string> {
  const traits = listTraits(it);
  for (const trait of traits) {
    const simpler = { ...PLAIN, ...Object.fromEntries(traits.filter((other) => other !== trait)) };
    if ((await judge(simpler)) === outcome) return simplify(simpler, outcome);
  }
  return `${outcome}: ${traits.map((trait) => trait.map(String).join('=')).join(' ')}`;
}

test('after a crash or a lost node, a pod may go if and only if its data outlives it, as far as the objects tell', async () => {
  const outcomes = new Set<string>();
  const faults: string[] = [];
  for (const it of fc.sample(installations, { numRuns: RUNS, unbiased: true })) {
    const outcome = await judge(it);
    outcomes.add(outcome);
    if (outcome.startsWith('WRONG') && faults.length < 100) faults.push(await simplify(it, outcome));
  }
  expect([...new Set(faults)].toSorted()).toEqual([]);
  expect([...outcomes]).toEqual(expect.arrayContaining(['allowed', 'kept']));
}, 600_000);

// KnownDown is too rare for a smaller sample.
testLong(
  'a pod that may leave a lost node without a quorum may also leave it once the other members are back',
  async () => {
    const lost = fc.sample(installations, { numRuns: RUNS, unbiased: true }).filter((it) => it.accident === 'lostNode');
    const verdicts = new Set<string>();
    for (const it of lost) {
      if ((await deleteTarget(it)).kind === 'deny') continue;
      const { kind, reason, message } = await deleteTarget(it, bringOthersBack(it));
      verdicts.add(kind === 'allow' ? reason : message);
    }
    expect(verdicts).toEqual(new Set(['KnownDown', 'NothingToLose']));
  },
  600_000,
);

test('each case in which the objects cannot tell has an example', async () => {
  const examples: readonly Partial<Installation>[] = [
    { source: 'secret', accident: 'lostNode', data: 'nfs', spare: true },
    { source: 'secret', tmp: true },
    { source: 'secret', portOn: null, proxy: 'container' },
    { source: 'file', portOn: 'proxy', proxy: 'container' },
  ];
  expect(await Promise.all(examples.map((traits) => judge({ ...PLAIN, ...traits })))).toEqual(Object.keys(UNTOLD));
});

test('docs/dev/decision.md lists the cases in which the objects cannot tell', () => {
  const page = readFileSync(new URL('../../docs/dev/decision.md', import.meta.url), 'utf8');
  expect(page.match(/(?<=^\| )hidden [^|]+(?= \|)/gm)).toEqual(Object.keys(UNTOLD));
});

const BY_ENV_FROM = { source: 'envFrom', tmp: true } as const;
const ORPHANED = { claim: 'ofDeletedSet', accident: 'lostNode' } as const;
const BY_BACKUP = { source: 'launcher', image: 'example.com/etcd:latest', backup: true, accident: 'lostNode' } as const;
const BY_SCRIPT = { source: 'scriptFile', decoy: 'spare', tmp: true, accident: 'lostNode' } as const;
const startBy = (script: string) => edit('ConfigMap', 'options', { data: { 'start.sh': script } });
const BY_WORKING_DIR = { source: 'computedFile', workingDir: true, tmp: true } as const;
const RESTORING = 'etcd --data-dir=/tmp/etcd || etcdutl snapshot restore db --data-dir=/data/etcd';

test.each<[string, Partial<Installation>, ...Step[]]>([
  ['allow', BY_ENV_FROM],
  ['allow', { ...BY_ENV_FROM, size: 1 }],
  ['allow', { ...BY_ENV_FROM, accident: 'lostNode' }],
  ['allow', { ...BY_ENV_FROM, password: 'first' }],
  ['deny', { ...BY_ENV_FROM, password: 'last' }],
  ['deny', { ...BY_ENV_FROM, areConfigMapsGone: true }],
  ['deny', { source: 'flags', data: 'emptyDir', decoy: 'spare' }],
  ['deny', { source: 'env', data: 'emptyDir', decoy: 'spare' }],
  ['deny', { source: 'image', tmp: true, password: 'last' }],
  ['deny', { source: 'scriptFile', tmp: true }, startBy(RESTORING)],
  ['allow', BY_SCRIPT, startBy('exec "$ETCD_BIN" --data-dir=/data/db')],
  ['allow', BY_SCRIPT, startBy('exec "/usr/local/bin/etcd"')],
  ['deny', BY_SCRIPT, startBy('mkdir -p /data/etcd && exec /launcher --config /etc/etcd')],
  ['deny', { source: 'launcher', data: 'emptyDir', decoy: 'spare' }],
  ['allow', BY_WORKING_DIR],
  ['allow', { ...BY_WORKING_DIR, accident: 'lostNode' }],
  ['allow', { ...BY_WORKING_DIR, accident: 'outOfService' }],
  ['deny', BY_WORKING_DIR, startBy('exec etcd --wal-dir "$wal"')],
  ['deny', BY_WORKING_DIR, startBy('exec etcd --config-file "/options/$name.yaml"')],
  ['allow', BY_WORKING_DIR, startBy('dir=/data/db\n# dir=/tmp/db\nexec etcd --data-dir "$dir"')],
  ['deny', { ...BY_WORKING_DIR, workingDir: false }],
  ['deny', { ...BY_WORKING_DIR, accident: 'sidecarsCrash', backup: true }],
  ['deny', { ...BY_WORKING_DIR, walOnEmptyDir: true }],
  ['deny', { ...BY_WORKING_DIR, claim: 'terminating' }],
  ['deny', { ...BY_WORKING_DIR, claim: 'terminating', decoy: 'spare' }],
  ['deny', BY_WORKING_DIR, startBy('exec etcd --config-file /options/missing.yaml')],
  ['deny', BY_WORKING_DIR, startBy('exec etcd --data-dir /tmp/db --config-file "$conf"')],
  ['deny', BY_WORKING_DIR, startBy('exec etcd --data-dir "/tmp/$name"')],
  ['deny', BY_WORKING_DIR, startBy('dir=/tmp/db\nexec etcd --data-dir "$dir"')],
  ['deny', BY_WORKING_DIR, startBy('exec etcd --data-dir "${DIR:-/tmp/db}"')],
  ['deny', BY_WORKING_DIR, startBy('echo "data-dir: /tmp/db" >"$conf"\nexec etcd --config-file "$conf"')],
  ['deny', BY_WORKING_DIR, startBy('etcd --data-dir "$old" || etcd --data-dir "$new"')],
  ['allow', BY_BACKUP],
  ['allow', { ...BY_BACKUP, portOn: null }],
  ['deny', { ...BY_BACKUP, walOnEmptyDir: true }],
  ['deny', { ...BY_BACKUP, walOnEmptyDir: true, portOn: null }],
  ['deny', { ...BY_BACKUP, walOnEmptyDir: true, portOn: null, size: 1, accident: 'crash' }],
  ['deny', { ...BY_BACKUP, walOnEmptyDir: true, source: 'image' }],
  ['allow', ORPHANED],
  ['deny', { ...ORPHANED, claim: 'terminating' }],
  ['deny', { ...ORPHANED, protection: 'off' }],
  ['deny', { ...ORPHANED, protection: 'unrecorded' }],
  ['deny', { ...ORPHANED, protection: 'removed' }],
  ['deny', { ...ORPHANED, protection: 'breakGlass' }],
  ['deny', { ...ORPHANED, protection: 'exempt' }],
  ['deny', { ...ORPHANED, protection: 'exemptGroup' }],
  ['allow', { portOn: null, proxy: 'container' }],
  ['deny', { portOn: null, backup: true, source: 'launcher', accident: 'sidecarsCrash' }],
])('the verdict is %s for %j', async (kind, traits, ...steps) => {
  expect(await deleteTarget({ ...PLAIN, ...traits }, ...steps)).toMatchObject({ kind });
});

/** The pod's `workingDir` is on its PVC, so etcd's default directory would outlive the pod. */
function runScript(place: 'pod' | 'ConfigMap', script: string, env: readonly EnvVar[]): Step {
  return (guarded) => {
    startBy(script)(guarded);
    const command = place === 'pod' ? ['sh', '-ec', script] : ['sh', '/options/start.sh'];
    const [etcd] = parsePod(guarded.api.at('Pod', getTarget(PLAIN))).spec?.containers ?? [];
    edit('Pod', getTarget(PLAIN), { spec: { containers: [{ ...etcd, command, env }] } })(guarded);
  };
}

const DIR_IS = (value: string) => [{ name: 'DIR', value }];
const DIR_FROM_SECRET = [{ name: 'DIR', valueFrom: { secretKeyRef: { name: 'options', key: 'DIR' } } }];
const WITH_DEFAULT = 'exec etcd --data-dir "${DIR:-/data/db}"';
const GENERATING = 'echo "data-dir: ${DIR:-/data/db}" >/tmp/conf\nexec etcd --config-file /tmp/conf';

describe.each(['pod', 'ConfigMap'] as const)('with a start script in the %s', (place) => {
  test.each<[string, string, readonly EnvVar[]]>([
    ['deny', WITH_DEFAULT, DIR_IS('/tmp/db')],
    ['deny', WITH_DEFAULT, DIR_FROM_SECRET],
    ['allow', WITH_DEFAULT, DIR_IS('/data/other')],
    ['allow', WITH_DEFAULT, []],
    ['allow', 'DIR=/data/db; exec etcd --data-dir "$DIR"', DIR_IS('/tmp/db')],
    ['deny', 'DIR=/tmp/db; exec etcd --data-dir "$DIR"', DIR_IS('/data/db')],
    ['deny', 'exec etcd --wal-dir "${DIR:-/data/wal}"', DIR_IS('/tmp/wal')],
    ['deny', 'exec etcd --wal-dir /tmp/wal', [{ name: 'ETCD_DATA_DIR', value: '/data/db' }]],
    [
      'allow',
      'etcdutl snapshot restore db --data-dir /tmp/db; exec etcd',
      [{ name: 'ETCD_DATA_DIR', value: '/data/db' }],
    ],
    ['deny', 'cd /tmp; exec etcd --data-dir db', []],
    ['deny', GENERATING, DIR_IS('/tmp/db')],
    ['deny', GENERATING, DIR_FROM_SECRET],
  ])('the verdict after a crash or a lost node is %s for %j and %j', async (kind, script, env) => {
    for (const accident of ['crash', 'lostNode'] as const) {
      const it = { ...PLAIN, ...BY_WORKING_DIR, accident };
      expect(await deleteTarget(it, runScript(place, script, env))).toMatchObject({ kind });
    }
  });
});

function editEtcd(fields: Partial<Container>, ...sidecars: readonly Container[]): Step {
  return (guarded) => {
    const [etcd] = parsePod(guarded.api.at('Pod', getTarget(PLAIN))).spec?.containers ?? [];
    edit('Pod', getTarget(PLAIN), { spec: { containers: [{ ...etcd, ...fields }, ...sidecars] } })(guarded);
  };
}

const mount = (name: string, readOnly = false) => ({ name, mountPath: `/${name}`, readOnly });

describe('on a lost node, with an unknown directory', () => {
  const HIDDEN = { ...PLAIN, source: 'secret', accident: 'lostNode' } as const;
  const run = (script: string) => editEtcd({ command: ['sh', '-c', script] });
  const addLookAlike = (volume: string) => editEtcd({}, { name: 'etcd-wrapper', volumeMounts: [mount(volume)] });
  const deleteSpare = edit(PVC, 'spare', { metadata: { deletionTimestamp: '2026-03-04T05:06:07Z' } });

  test.each<[string, Partial<Installation>, ...Step[]]>([
    ['a program prints the directory', {}, run('exec etcd --data-dir "$(find-data)"')],
    ['a Secret sets its variable', {}, run('exec etcd --data-dir "$DIR"')],
    ['its config file is in a Secret', { source: 'secretFile' }],
    ['it has two PVCs', { spare: true }],
    ['its emptyDir is read-only', {}, editEtcd({ volumeMounts: [mount('data'), mount('tmp', true)] })],
    ['only a proxy has an emptyDir', { proxy: 'container' }],
    ['another container that may run etcd has only a PVC', {}, addLookAlike('spare')],
    ['its PVC has a deleted owner, but is protected', { claim: 'ofDeletedSet' }],
  ])('a pod can be deleted if %s', async (_, traits, ...steps) => {
    expect(await deleteTarget({ ...HIDDEN, ...traits }, ...steps)).toMatchObject({
      kind: 'allow',
      reason: 'KnownDown',
    });
  });

  test.each<[string, Partial<Installation>, ...Step[]]>([
    ['it can write to an emptyDir', { tmp: true }],
    ['it can write to a hostPath', { data: 'hostPath', spare: true }],
    ['its PVC is read-only', {}, editEtcd({ volumeMounts: [mount('data', true)] })],
    ['its PVC is being deleted', { claim: 'terminating' }],
    ['its second PVC is being deleted', { spare: true }, deleteSpare],
    ['its PVC has a deleted owner', { claim: 'ofDeletedSet', protection: 'off' }],
    ['the known part of the directory misses the PVC', {}, run('exec etcd --data-dir "/elsewhere/$DIR"')],
    ['its WAL misses the PVC', { source: 'launcher' }, editEtcd({ args: ['--wal-dir=/wal'] })],
    ['another container that may run etcd has an emptyDir', {}, addLookAlike('tmp')],
    ['the PVC of such a container is being deleted', {}, addLookAlike('spare'), deleteSpare],
  ])('a pod stays if %s', async (_, traits, ...steps) => {
    expect(await deleteTarget({ ...HIDDEN, ...traits }, ...steps)).toMatchObject({
      kind: 'deny',
      reason: 'QuorumLost',
    });
  });

  test('data in the container is given up, unless the pod shows that it is there', async () => {
    const it = { ...HIDDEN, data: 'container', spare: true } as const;
    expect(await judge(it)).toBe('given up');
    expect(await judge({ ...it, source: 'generatedFile', workingDir: true })).toBe('given up');
    expect(await judge({ ...it, source: 'flags' })).toBe('kept');
  });
});

test('a denial for an unknown directory on a lost node names the taint after which the pod can be deleted', async () => {
  const it = { ...PLAIN, source: 'script', variable: 'secret', data: 'nfs', accident: 'lostNode' } as const;
  expect((await deleteTarget(it)).message).toContain('kubectl taint node struck node.kubernetes.io/out-of-service');
  expect(await deleteTarget({ ...it, accident: 'outOfService' })).toMatchObject({ kind: 'allow' });
});

test('a denial on a lost node names the taint exactly if the pod can be deleted after it', async () => {
  const samples = fc.sample(installations, { numRuns: RUNS / 5, unbiased: true });
  const seen = new Set<boolean>();
  for (const it of samples.map((one) => ({ ...one, accident: 'lostNode' as const }))) {
    const { kind, message } = await deleteTarget(it);
    if (kind === 'allow') continue;
    const isNamed = message.includes('kubectl taint');
    const helps = (await deleteTarget({ ...it, accident: 'outOfService' })).kind === 'allow';
    expect({ ...it, isNamed }).toEqual({ ...it, isNamed: helps });
    seen.add(isNamed);
  }
  expect(seen.size).toBe(2);
}, 600_000);

/** Gives the volumes `tmp` and `data` of the target other sources. */
function setVolumes(tmp: object, data: object = { persistentVolumeClaim: { claimName: 'data-etcd-2' } }): Step {
  const others = [
    { name: 'options', configMap: { name: 'options' } },
    { name: 'secret', secret: { secretName: 'options' } },
  ];
  return edit('Pod', 'etcd-2', { spec: { volumes: [{ name: 'data', ...data }, { name: 'tmp', ...tmp }, ...others] } });
}

describe.each(['crash', 'lostNode'] as const)('with an unknown directory, after the accident %s', (accident) => {
  const it = { ...PLAIN, source: 'secret', tmp: true, accident } as const;

  test.each([
    ['allow', { csi: { driver: 'certificates.example.com', readOnly: true } }],
    ['allow', { nfs: { server: 'files', path: '/', readOnly: true } }],
    ['allow', { iscsi: { iqn: 'disk', lun: 0, targetPortal: 'files', readOnly: true } }],
    ['deny', { csi: { driver: 'scratch.example.com' } }],
    ['deny', { csi: { driver: 'scratch.example.com', readOnly: false } }],
    ['deny', { csi: { driver: 'scratch.example.com', volumeAttributes: { readOnly: 'true' } } }],
    ['deny', { futureVolume: { readOnly: true } }],
  ])('the verdict is %s if etcd also mounts %j', async (kind, volume) => {
    expect(await deleteTarget(it, setVolumes(volume))).toMatchObject({ kind });
  });

  test('a PVC whose source is read-only does not hold the data', async () => {
    const claim = { persistentVolumeClaim: { claimName: 'data-etcd-2', readOnly: true } };
    expect(await deleteTarget({ ...it, tmp: false }, setVolumes({ emptyDir: {} }, claim))).toMatchObject({
      kind: 'deny',
    });
  });
});

/** As in Bitnami's chart: variables name the directory, and etcd can also write to an emptyDir. */
const DIAGNOSTIC = { ...PLAIN, accident: 'idle', source: 'env', tmp: true } as const;
const runCommand = (...command: readonly string[]) => editEtcd({ command });
const startByHand =
  (...pods: readonly string[]): Step =>
  ({ etcd }) =>
    pods.forEach((pod) => etcd.start(pod));

test.each<[string, string, Partial<Installation>, ...Step[]]>([
  ['nothing responds', 'KnownDown', {}],
  ['its data is on an emptyDir', 'Unverifiable', { data: 'emptyDir' }],
  ['its PVC is being deleted', 'Unverifiable', { claim: 'terminating' }],
  ['it sleeps only before it starts etcd', 'Unverifiable', {}, runCommand('sh', '-c', 'sleep 5; exec etcd')],
  ['etcd was started by hand, and the quorum needs it', 'QuorumAtRisk', {}, startByHand('etcd-0', 'etcd-2')],
])('if all pods idle and %s, the reason is %s', async (_, reason, traits, ...steps) => {
  expect(await deleteTarget({ ...DIAGNOSTIC, ...traits }, ...steps)).toMatchObject({ reason });
});

test('a denial says that another member only idles, and how to bring it back', async () => {
  const { message } = await deleteTarget(DIAGNOSTIC, startByHand('etcd-0', 'etcd-2'));
  expect(message).toContain("etcd-1 is down (its container's command only idles)");
  expect(message).toContain('diagnosticMode');
});

test.each([{ terminated: { reason: 'StartError', exitCode: 128 } }, { waiting: { reason: 'ImagePullBackOff' } }])(
  'a denial advises describing a pod whose container never ran: %j',
  async (state) => {
    const stop = edit('Pod', 'etcd-1', { status: { containerStatuses: [{ name: 'etcd', state }] } });
    const { message } = await deleteTarget(PLAIN, startByHand('etcd-0', 'etcd-2'), stop);
    expect(message).toContain('kubectl describe pod etcd-1 -n default');
    expect(message).not.toContain('kubectl logs');
  },
);

const restart: Step = ({ etcd }) => etcd.start('etcd-0');

async function getWarning(traits: Partial<Installation>): Promise<string> {
  const it = { ...PLAIN, size: 1, accident: 'sidecarsCrash', ...traits } as const;
  const disposable = guard({ spec: { policy: { deletionProtection: false } } });
  return (await deleteTarget(it, warn, disposable, restart)).warnings.join();
}

test.each<[string, Partial<Installation>]>([
  ['deny', { source: 'flags', data: 'emptyDir' }],
  ['deny', { source: 'secret', data: 'emptyDir' }],
  ['allow', { source: 'flags' }],
  ['allow', { source: 'secret', tmp: true }],
  ['allow', { source: 'launcher', tmp: true }],
])('with quorum: Warn, the verdict for the only member is %s with %j', async (kind, traits) => {
  const it = { ...PLAIN, size: 1, accident: 'sidecarsCrash', ...traits } as const;
  expect(await deleteTarget(it, warn, restart)).toMatchObject({ kind });
});

test('the only member is said to lose its data only if that is certain', async () => {
  for (const source of ['envFrom', 'secret', 'scriptFile', 'launcher'] as const)
    expect(await getWarning({ source, tmp: true })).toContain('location is unknown');
  expect(await getWarning({ source: 'envFrom', data: 'emptyDir' })).toContain('its data is lost');
  expect(await getWarning({ source: 'flags', data: 'emptyDir', spare: true })).toContain('its data is lost');
});

const editRecord = (record: object | null) => guard({ status: { volumes: { 'uid-of-data-etcd-1': record } } });
const editClaim = (metadata: object) => edit(PVC, 'data-etcd-1', { metadata });

test.each<[string, string, ...Step[]]>([
  ['protected', 'NothingToLose'],
  ['reserved', 'QuorumAtRisk', claimReserved],
  ['beside a reserved one', 'QuorumAtRisk', reserved('etcd-1', { claim: 'spare' })],
  ['not recorded', 'QuorumAtRisk', editRecord(null)],
  ['marked as removed', 'QuorumAtRisk', editRecord({ removed: true })],
  ['Terminating', 'QuorumAtRisk', editClaim({ deletionTimestamp: '2026-03-04T05:06:07Z' })],
  ['under break-glass', 'QuorumAtRisk', editClaim({ annotations: { 'etcd-guard.io/break-glass': 'give it up' } })],
])('if one node is lost, and the orphaned PVC of a survivor is %s, the reason is %s', async (_, reason, ...steps) => {
  const it = { ...PLAIN, ...ORPHANED };
  const { verdict, view } = await reviewTarget(it, bringOthersBack(it), ...steps);
  expect(verdict).toMatchObject({ reason });
  expect(explainQuorum(getTarget(it), view).at(-1)).toContain(verdict.kind === 'allow' ? '2 >= 2' : '1 < 2');
});

test.each([BY_ENV_FROM, ORPHANED])('an only voter that hangs, but is not down, stays with %j', async (traits) => {
  const it = { ...PLAIN, size: 1, accident: 'sidecarsCrash', backup: true } as const;
  expect(await deleteTarget(it, warn)).toMatchObject({ kind: 'allow' });
  expect(await deleteTarget({ ...it, ...traits, accident: it.accident }, warn)).toMatchObject({ kind: 'deny' });
});
