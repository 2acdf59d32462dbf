import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { inject, getVolumeName, type InjectedFile, type Injection } from '../../../src/addons/injection/inject.ts';
import { applyPatch } from './json-patch.ts';
import { parsePod } from '../../../src/objects/pod.ts';
import { countCases } from '../../fuzz/random.ts';

const NOTHING: Injection = {
  files: [],
  readinessGate: false,
};
const HELLO: InjectedFile = {
  configMap: 'hello',
  mountPath: '/etc/config',
  inInitContainers: false,
};
const VOLUME = { name: 'etcd-guard-hello', configMap: { name: 'hello', optional: true } };
const MOUNT = { name: 'etcd-guard-hello', mountPath: '/etc/config', readOnly: true };
const INJECTED = { 'etcd-guard.io/injected': 'true' };

function injection(parts: Partial<Injection>): Injection {
  return { ...NOTHING, ...parts };
}

/** Returns the patched pod and the warnings. */
function injectInto(pod: Readonly<Record<string, unknown>>, parts: Partial<Injection>) {
  const { operations, warnings } = inject(parsePod(pod), injection(parts));
  return { pod: applyPatch(pod, operations), warnings };
}

describe('a pod', () => {
  test('with a minimal spec gets everything that is configured', () => {
    const pod = { metadata: {}, spec: { containers: [{ name: 'etcd' }, { name: 'other' }] } };
    const { pod: after, warnings } = injectInto(pod, {
      files: [HELLO],
      readinessGate: true,
      terminationGracePeriodSeconds: 60,
    });
    expect(warnings).toEqual([]);
    expect(after).toEqual({
      metadata: { labels: INJECTED },
      spec: {
        containers: [
          { name: 'etcd', volumeMounts: [MOUNT] },
          { name: 'other', volumeMounts: [MOUNT] },
        ],
        volumes: [VOLUME],
        readinessGates: [{ conditionType: 'etcd-guard.io/InSync' }],
        terminationGracePeriodSeconds: 60,
      },
    });
  });

  test('keeps the entries that its lists already have', () => {
    const data = { name: 'data', mountPath: '/var/lib/etcd' };
    const pod = {
      metadata: { generateName: 'etcd-', labels: { app: 'etcd' } },
      spec: {
        initContainers: [{ name: 'init', volumeMounts: null }],
        containers: [{ name: 'etcd', volumeMounts: [data] }],
        ephemeralContainers: [{ name: 'debug' }],
        volumes: [{ name: 'data', emptyDir: {} }],
        readinessGates: [{ conditionType: 'other.io/ready' }],
        terminationGracePeriodSeconds: 10,
      },
    };
    const all = {
      files: [{ ...HELLO, inInitContainers: true }],
      readinessGate: true,
      terminationGracePeriodSeconds: 60,
    };
    expect(injectInto(pod, all)).toEqual({
      warnings: [],
      pod: {
        metadata: { generateName: 'etcd-', labels: { app: 'etcd', ...INJECTED } },
        spec: {
          initContainers: [{ name: 'init', volumeMounts: [MOUNT] }],
          containers: [{ name: 'etcd', volumeMounts: [data, MOUNT] }],
          ephemeralContainers: [{ name: 'debug' }],
          volumes: [{ name: 'data', emptyDir: {} }, VOLUME],
          readinessGates: [{ conditionType: 'other.io/ready' }, { conditionType: 'etcd-guard.io/InSync' }],
          terminationGracePeriodSeconds: 60,
        },
      },
    });
  });

  test('gets no mounts in init containers unless that is configured', () => {
    const pod = {
      metadata: {},
      spec: { initContainers: [{ name: 'init' }], containers: [{ name: 'etcd' }] },
    };
    const injected = injectInto(pod, { files: [HELLO] }).pod;
    expect(injected).toHaveProperty('spec.initContainers', [{ name: 'init' }]);
    expect(injected).toHaveProperty('spec.containers.0.volumeMounts', [MOUNT]);
  });

  test('gets one volume for a ConfigMap that is mounted in two places', () => {
    const pod = { metadata: {}, spec: { containers: [{ name: 'etcd' }] } };
    const files = [HELLO, { ...HELLO, mountPath: '/etc/again' }];
    expect(injectInto(pod, { files }).pod).toMatchObject({
      spec: {
        containers: [{ volumeMounts: [MOUNT, { ...MOUNT, mountPath: '/etc/again' }] }],
        volumes: [VOLUME],
      },
    });
  });

  test.each([
    ['by a mount', { volumeMounts: [{ name: 'own', mountPath: '/etc/config' }] }],
    ['by a mount with a trailing slash', { volumeMounts: [{ name: 'own', mountPath: '/etc//config/' }] }],
    ['by a device', { volumeDevices: [{ name: 'own', devicePath: '/etc/config' }] }],
    ['by part of the ConfigMap', { volumeMounts: [{ ...MOUNT, subPath: 'hello.txt' }] }],
    ['by a writable mount', { volumeMounts: [{ ...MOUNT, readOnly: false }] }],
  ])('keeps a path that is taken %s, and gets the mount in its other containers', (_by, part) => {
    const pod = { metadata: {}, spec: { containers: [{ name: 'etcd', ...part }, { name: 'b' }] } };
    const { pod: after, warnings } = injectInto(pod, { files: [HELLO] });
    expect(after).toMatchObject({
      metadata: { labels: INJECTED },
      spec: {
        containers: [
          { name: 'etcd', ...part },
          { name: 'b', volumeMounts: [MOUNT] },
        ],
      },
    });
    expect(warnings).toEqual(['etcd already has something else at /etc/config: ConfigMap hello is not mounted there']);
  });

  test.each([
    ['another source', { emptyDir: {} }],
    ['another ConfigMap', { configMap: { name: 'other' } }],
    ['a choice of keys', { configMap: { name: 'hello', items: [{ key: 'a', path: 'b' }] } }],
  ])('is left unchanged when a volume of that name has %s', (_what, source) => {
    const pod = {
      metadata: {},
      spec: { containers: [{ name: 'etcd' }], volumes: [{ name: VOLUME.name, ...source }] },
    };
    expect(injectInto(pod, { files: [HELLO] })).toEqual({
      pod,
      warnings: ['the pod already has another volume etcd-guard-hello: ConfigMap hello is not mounted'],
    });
  });

  test('that already has the readiness gate gets a warning, and no second gate', () => {
    const gates = { readinessGates: [{ conditionType: 'etcd-guard.io/InSync' }] };
    const pod = { metadata: { labels: {} }, spec: { containers: [], ...gates } };
    expect(injectInto(pod, { readinessGate: true })).toEqual({
      pod: { metadata: { labels: INJECTED }, spec: { containers: [], ...gates } },
      warnings: ['the pod already has the readiness gate etcd-guard.io/InSync'],
    });
  });

  test.each([
    [undefined, 20, undefined],
    [undefined, 31, 31],
    [0, 20, 20],
    [19, 20, 20],
    [20, 20, 20],
    [90, 20, 90],
  ])('with a grace period of %s s and a minimum of %s s ends up with %s s', (own, floor, expected) => {
    const period = own === undefined ? {} : { terminationGracePeriodSeconds: own };
    const pod = { metadata: {}, spec: { containers: [], ...period } };
    const raised = expected === undefined ? {} : { terminationGracePeriodSeconds: expected };
    expect(injectInto(pod, { terminationGracePeriodSeconds: floor })).toEqual({
      pod: { metadata: { labels: INJECTED }, spec: { containers: [], ...raised } },
      warnings: [],
    });
  });

  test('is left unchanged when nothing is configured', () => {
    expect(inject({ metadata: {}, spec: { containers: [{ name: 'a' }] } }, NOTHING)).toEqual({
      operations: [],
      warnings: [],
    });
  });

  test('gets the mounts in a container that another webhook adds afterwards', () => {
    const pod = { metadata: {}, spec: { containers: [{ name: 'etcd' }] } };
    const first = applyPatch(pod, inject(parsePod(pod), injection({ files: [HELLO] })).operations);
    const sidecar = { op: 'add', path: '/spec/containers/0', value: { name: 'sidecar' } };
    const second = toRecord(applyPatch(first, [sidecar]));
    const { operations, warnings } = inject(parsePod(second), injection({ files: [HELLO] }));
    expect(warnings).toEqual([]);
    expect(operations).toEqual([{ op: 'add', path: '/spec/containers/0/volumeMounts', value: [MOUNT] }]);
  });
});

describe('the name of a volume', () => {
  test.each([
    ['hello', 'etcd-guard-hello'],
    ['hello.txt', 'etcd-guard-hello-txt-734cad14'],
    ['x'.repeat(52), `etcd-guard-${'x'.repeat(52)}`],
  ])('of %s is %s', (configMap, expected) => {
    expect(getVolumeName(configMap)).toBe(expected);
  });

  const label = fc.stringMatching(/^[a-z0-9]([-a-z0-9]{0,80}[a-z0-9])?$/);
  const configMaps = fc
    .array(label, { minLength: 1, maxLength: 3 })
    .map((labels) => labels.join('.').slice(0, 253))
    .filter((name) => /[a-z0-9]$/.test(name));

  test('is a valid DNS label for every ConfigMap, and differs between ConfigMaps', () => {
    fc.assert(
      fc.property(configMaps, configMaps, (one, other) => {
        expect(getVolumeName(one)).toMatch(/^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/);
        expect(getVolumeName(one) === getVolumeName(other)).toBe(one === other);
      }),
    );
  });
});

function toRecord(value: unknown): Readonly<Record<string, unknown>> {
  const copy: Readonly<Record<string, unknown>> = JSON.parse(JSON.stringify(value));
  return copy;
}

// Few names and paths, so that what is there and what is asked for often meet.
const configMap = fc.constantFrom('a', 'b', 'c.d');
const path = fc.constantFrom('/x', '/y', '/y/z');
const files = fc.uniqueArray(fc.record({ configMap, mountPath: path, inInitContainers: fc.boolean() }), {
  maxLength: 3,
  selector: ({ mountPath }) => mountPath,
});
const injections: fc.Arbitrary<Injection> = fc.record({
  files,
  readinessGate: fc.boolean(),
  terminationGracePeriodSeconds: fc.option(fc.integer({ min: 1, max: 90 }), { nil: undefined }),
});
const volumeNames = fc.oneof(configMap.map(getVolumeName), fc.constant('own'));
const mount = fc.record({
  name: volumeNames,
  mountPath: path,
  readOnly: fc.boolean(),
});
const container = fc.record(
  { name: fc.constantFrom('etcd', 'sidecar'), volumeMounts: fc.array(mount, { maxLength: 2 }) },
  { requiredKeys: ['name'] },
);
const volume = fc.record({ name: volumeNames, configMap: fc.record({ name: configMap }) });
const pods = fc.record({
  metadata: fc.record(
    { labels: fc.dictionary(fc.constantFrom('app', 'etcd-guard.io/injected'), fc.constant('x')) },
    { requiredKeys: [] },
  ),
  spec: fc.record(
    {
      containers: fc.array(container, { maxLength: 2 }),
      initContainers: fc.array(container, { maxLength: 2 }),
      ephemeralContainers: fc.array(container, { maxLength: 1 }),
      volumes: fc.uniqueArray(volume, { maxLength: 3, selector: ({ name }) => name }),
      readinessGates: fc.array(fc.record({ conditionType: fc.constantFrom('etcd-guard.io/InSync', 'other') }), {
        maxLength: 1,
      }),
      terminationGracePeriodSeconds: fc.integer({ min: 0, max: 100 }),
      nodeName: fc.string(),
    },
    { requiredKeys: ['containers'] },
  ),
});

/** What a pod has, without all that an injection may add. */
function stripInjected(pod: unknown, asked: Injection): unknown {
  const copy: Readonly<Record<string, unknown>> = toRecord(pod);
  const metadata = toRecord(copy['metadata']);
  const { 'etcd-guard.io/injected': _label, ...labels } = toRecord(metadata['labels'] ?? {});
  const spec = toRecord(copy['spec']);
  const { terminationGracePeriodSeconds: _grace, ...rest } = spec;
  const filterWanted = (list: unknown, isAdded: (one: Readonly<Record<string, unknown>>) => boolean) =>
    (Array.isArray(list) ? list : []).map(toRecord).filter((one) => !isAdded(one));
  const stripContainers = (containers: unknown) =>
    filterWanted(containers, () => false).map(({ volumeMounts, ...others }) => ({
      ...others,
      volumeMounts: filterWanted(volumeMounts, (one) =>
        asked.files.some(
          (file) =>
            one['mountPath'] === file.mountPath &&
            one['name'] === getVolumeName(file.configMap) &&
            one['readOnly'] === true,
        ),
      ),
    }));
  return {
    labels,
    spec: {
      ...rest,
      containers: stripContainers(spec['containers']),
      initContainers: stripContainers(spec['initContainers']),
      ephemeralContainers: stripContainers(spec['ephemeralContainers']),
      volumes: filterWanted(spec['volumes'], (one) =>
        asked.files.some((file) => one['name'] === getVolumeName(file.configMap)),
      ),
      readinessGates: filterWanted(spec['readinessGates'], (one) =>
        asked.readinessGate ? one['conditionType'] === 'etcd-guard.io/InSync' : false,
      ),
    },
  };
}

describe('for any pod and any injection', () => {
  test('changes only what is configured, and nothing the second time', () => {
    fc.assert(
      fc.property(pods, injections, (pod, asked) => {
        const after = toRecord(applyPatch(pod, inject(parsePod(pod), asked).operations));
        expect(stripInjected(after, asked)).toEqual(stripInjected(pod, asked));
        expect(inject(parsePod(after), asked).operations).toEqual([]);
      }),
      { numRuns: countCases(1_000) },
    );
  });

  test('duplicates no volume, mount path or gate, and adds a volume for every new mount', () => {
    fc.assert(
      fc.property(pods, injections, (pod, asked) => {
        const spec = toRecord(toRecord(applyPatch(pod, inject(parsePod(pod), asked).operations))['spec']);
        const names = toList(spec['volumes']).map(({ name }) => name);
        expect(names).toEqual([...new Set(names)]);
        const gates = toList(spec['readinessGates']).map(({ conditionType }) => conditionType);
        expect(gates).toEqual([...new Set(gates)]);
        for (const field of ['containers', 'initContainers'] as const) {
          for (const [index, { volumeMounts }] of toList(spec[field]).entries()) {
            const before = toList(toList(toRecord(pod.spec)[field])[index]?.['volumeMounts']);
            const added = toList(volumeMounts).slice(before.length);
            for (const { name, mountPath } of added) {
              expect(names).toContain(name);
              expect(before.map((one) => one['mountPath'])).not.toContain(mountPath);
            }
          }
        }
      }),
      { numRuns: countCases(1_000) },
    );
  });

  test('produces a patch that applies, even for a malformed pod', () => {
    const anything = fc.anything({ withBigInt: false, maxDepth: 3 });
    const part = fc.oneof(anything, fc.array(fc.oneof(anything, container)));
    const hostile = fc.record({
      metadata: fc.oneof(anything, fc.record({ labels: anything })),
      spec: fc.oneof(
        anything,
        fc.record({
          containers: part,
          initContainers: part,
          volumes: part,
          readinessGates: part,
          terminationGracePeriodSeconds: anything,
        }),
      ),
    });
    fc.assert(
      fc.property(hostile, injections, (value, asked) => {
        const pod = toRecord(value);
        expect(() => applyPatch(pod, inject(parsePod(pod), asked).operations)).not.toThrow();
      }),
      { numRuns: countCases(1_000) },
    );
  });
});

function toList(value: unknown): readonly Readonly<Record<string, unknown>>[] {
  return (Array.isArray(value) ? value : []).map(toRecord);
}
