import { expect, test } from 'vitest';
import { parseGuard, type EtcdGuard } from '../../src/kubernetes/guards/guard-resource.ts';
import { junk, mutate, type Json } from './mutate.ts';
import { countCases, FuzzError, assertThat, Random, report, getSeed, Tally } from './random.ts';
import { checkMeaning, checkProblem, FIXED, getSpec, DICTIONARY } from './guard-meaning.ts';

const OBJECTS = countCases(20_000);

const OBJECT: Json = {
  apiVersion: 'etcd-guard.io/v1alpha1',
  kind: 'EtcdGuard',
  metadata: {
    name: 'etcd',
    namespace: 'default',
    uid: '7a5cf7f2',
    resourceVersion: '41',
    generation: 3,
  },
  spec: {
    selector: {
      matchLabels: { app: 'etcd' },
      matchExpressions: [{ key: 'tier', operator: 'Exists' }],
    },
    members: {
      port: 2379,
      addresses: { 'etcd-0': '10.0.0.1:2379' },
      tls: { secretName: 'etcd-client-tls', serverName: '{pod}.etcd' },
      auth: { secretName: 'etcd-auth' },
    },
    policy: {
      leader: 'HandOff',
      handOff: ['alice'],
      quorum: 'Warn',
      unknown: 'Allow',
      maxRaftLag: 5,
    },
  },
  status: {
    leader: 'etcd-0',
    voters: 3,
    disruptedPods: {
      u1: { pod: 'etcd-1', time: '2026-03-04T05:06:07.089123Z', by: 'kate', reason: 'Spared' },
    },
  },
};

function checkObject(object: Json): string {
  const decoded = parseGuard(object);
  if (decoded.guard === undefined) {
    assertThat(decoded.problems.length > 0, 'neither a guard nor problems');
    for (const { path, message } of decoded.problems) checkProblem(path, message);
    if (decoded.selector !== null) checkSelector(object, decoded.selector);
    return 'objects with problems';
  }
  checkMeaning(getSpec(object), decoded.guard.spec, ignoredPaths(decoded.guard));
  return decoded.guard.ignoredFields.length > 0 ? 'objects with unknown fields' : 'objects with a guard';
}

function checkSelector(object: Json, selector: unknown): void {
  const said = getSpec(object);
  const own = typeof said === 'object' && said !== null && 'selector' in said ? said.selector : null;
  assertThat(JSON.stringify(own) === JSON.stringify(selector), 'the selector is understood otherwise');
}

/** `spec.policy["x y"]` as `/policy/x y` */
function ignoredPaths({ ignoredFields }: EtcdGuard): readonly string[] {
  return ignoredFields.map((path) =>
    [...path.matchAll(/\[("(?:[^"\\]|\\.)*"|\d+)\]|([\w-]+)/g)]
      .slice(1)
      .map(([, quoted, plain]) => `/${quoted === undefined ? plain : String(JSON.parse(quoted))}`)
      .join(''),
  );
}

test.each(FIXED.filter(([file]) => file.endsWith('.object.json')))(
  'the regression file %s is parsed correctly or has its problems reported',
  (_, text) => {
    expect(checkObject(JSON.parse(text))).toMatch(/^objects with /);
  },
);

test(`${OBJECTS} generated EtcdGuards are parsed correctly or have their problems reported`, () => {
  const tally = new Tally();
  for (let index = 0; index < OBJECTS; index += 1) {
    const random = new Random(getSeed(index));
    const object = random.oneIn(40) ? junk(random, 4) : mutate(structuredClone(OBJECT), random, DICTIONARY);
    try {
      tally.add(checkObject(object));
    } catch (error) {
      throw new FuzzError(index, JSON.stringify(object), error);
    }
  }
  report('EtcdGuards', tally.counts);
  for (const kind of ['objects with a guard', 'objects with problems', 'objects with unknown fields']) {
    expect(tally.counts[kind]).toBeGreaterThan(OBJECTS / 200);
  }
}, 240_000);
