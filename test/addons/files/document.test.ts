import { describe, expect, test } from 'vitest';
import { parseGuards, formatProblem } from '../../../src/addons/files/document.ts';

type Json = Readonly<Record<string, unknown>>;

/** A whole guard, with the given spec fields beside the one that every guard needs. */
function guard(spec: Json = {}, members: Json = {}): Json {
  return {
    apiVersion: 'etcd-guard.io/v1alpha1',
    kind: 'EtcdGuard',
    metadata: { name: 'etcd' },
    spec: { members: { addresses: { 'etcd-0': '10.0.0.1' }, ...members }, ...spec },
  };
}

function guardNamed(name: string): string {
  return JSON.stringify({ ...guard(), metadata: { name } });
}

/** Unlike an object literal, JSON makes `__proto__` a key as any other. */
function fromJson(text: string): unknown {
  return JSON.parse(text);
}

function listProblemsInObject(content: unknown): readonly string[] {
  return listProblems(JSON.stringify(content));
}

function listProblems(text: string): readonly string[] {
  const prefix = 'guards.yaml: document 1: ';
  return (parseGuards('guards.yaml', text).problems ?? []).map((problem) => formatProblem(problem).replace(prefix, ''));
}

function withAddresses(members: Json): Json {
  const [first] = parseGuards('guards.yaml', JSON.stringify(guard({}, members))).guards ?? [];
  return first?.guard.spec.members.addresses ?? {};
}

describe('an EtcdGuard in a file', () => {
  test('gets defaults for all fields that it leaves out', () => {
    expect(parseGuards('guards.yaml', JSON.stringify(guard()))).toEqual({
      guards: [
        {
          number: 1,
          guard: {
            apiVersion: 'etcd-guard.io/v1alpha1',
            kind: 'EtcdGuard',
            metadata: { name: 'etcd', namespace: 'default' },
            spec: {
              members: { port: 2379, addresses: { 'etcd-0': '10.0.0.1:2379' } },
              policy: {
                leader: 'Deny',
                handOff: ['Evictions', 'Controllers'],
                quorum: 'Enforce',
                unknown: 'Deny',
                maxRaftLag: 1000,
              },
            },
          },
        },
      ],
    });
  });

  test('may be YAML, with a byte order mark, comments, aliases and a status', () => {
    const text = `\uFEFF# the production cluster
apiVersion: etcd-guard.io/v1alpha1
kind: EtcdGuard
metadata: {name: etcd, namespace: prod, labels: {team: a}, annotations: {}}
spec:
  selector:
    matchLabels: &labels {app: etcd}
    matchExpressions: [{key: tier, operator: In, values: [a, b]}, {key: x, operator: Exists}]
  members:
    addresses: {etcd-0: etcd-0.etcd:12379}
  policy: {leader: HandOff, handOff: ["group:ops", alice], unknown: Allow}
status: {anything: true}
`;
    const parsed = parseGuards('guards.yaml', text.replaceAll('\n', '\r\n'));
    expect(parsed.problems).toBeUndefined();
    expect(parsed.guards?.[0]?.guard).toMatchObject({
      metadata: { namespace: 'prod' },
      spec: { policy: { leader: 'HandOff', handOff: ['group:ops', 'alice'], quorum: 'Enforce' } },
    });
  });

  test('is numbered by its position in the file, counting empty documents', () => {
    const text = `---\n# nothing here\n---\n${guardNamed('a')}\n---\n${guardNamed('b')}\n`;
    const found = parseGuards('guards.yaml', text).guards ?? [];
    expect(found.map((one) => [one.number, one.guard.metadata.name])).toEqual([
      [2, 'a'],
      [3, 'b'],
    ]);
  });
});

describe('a document with a likely mistake', () => {
  test.each(['Eviction', 'evictions', 'EVICTIONS', 'Controller', 'controllers'])(
    'is rejected for the misspelled keyword %s in handOff',
    (caller) => {
      const [problem] = listProblemsInObject(guard({ policy: { handOff: [caller] } }));
      expect(problem).toBe(
        `spec.policy.handOff[0]: looks like a misspelled keyword: write Evictions or Controllers (found "${caller}")`,
      );
    },
  );

  test.each(['Evictions', 'Controllers', 'system:controller', 'group:controllers', 'kate'])(
    'is not suspected for %s in handOff',
    (caller) => {
      expect(listProblemsInObject(guard({ policy: { handOff: [caller] } }))).toEqual([]);
    },
  );

  test('is rejected when its selector can match no pod', () => {
    const twice = [{ key: 'app', operator: 'In', values: ['web'] }];
    const selector = { matchLabels: { app: 'etcd' }, matchExpressions: twice };
    expect(listProblemsInObject(guard({ selector }))).toEqual([
      'spec.selector: no pod can meet all of its requirements for the label app',
    ]);
  });
});

describe('validating a file', () => {
  test('names the file and the document of a problem, even beside valid documents', () => {
    const text = `${JSON.stringify(guard())}\n---\n${JSON.stringify({ ...guard(), kind: 'Pod' })}`;
    expect(parseGuards('guards.yaml', text).problems?.map(formatProblem)).toEqual([
      'guards.yaml: document 2: kind: must be EtcdGuard (found "Pod")',
    ]);
  });

  test('reports all problems of a file at once', () => {
    expect(
      listProblemsInObject({
        apiVersion: 'v1',
        kind: 'EtcdGuard',
        metadata: { name: 5, namespace: 'A_b' },
        spec: {
          member: {},
          selector: {
            matchLabels: { a: 1 },
            matchExpressions: [
              { key: '', operator: 'In' },
              { key: 'a', operator: 'Exists', values: ['x'] },
              { key: 'b', operator: 'Like' },
            ],
          },
          members: { port: 70_000, addresses: { Etcd_0: 'h', 'etcd-1': 5, 'etcd-2': '[::1' } },
          policy: { leader: 'No', handOff: 'Evictions', quorum: 1, unknown: null, maxRaftLag: 0 },
        },
      }),
    ).toEqual([
      'apiVersion: must be etcd-guard.io/v1alpha1 (found "v1")',
      'metadata.name: must be string (found 5)',
      'metadata.namespace: must be a DNS label: lower-case letters, digits and - (found "A_b")',
      'spec.selector.matchLabels.a: must be string (found 1)',
      'spec.selector.matchExpressions[0].key: must not be empty (found "")',
      'spec.selector.matchExpressions[0].values: must not be empty for In',
      'spec.selector.matchExpressions[1].values: must be empty for Exists',
      'spec.selector.matchExpressions[2].operator: must be In or NotIn or Exists or DoesNotExist (found "Like")',
      'spec.members.port: must be at most 65535 (found 70000)',
      'spec.members.addresses.Etcd_0: the key must be a DNS subdomain: lower-case letters, digits, - and .',
      'spec.members.addresses.etcd-1: must be string (found 5)',
      'spec.members.addresses.etcd-2: must be host:port or host, IPv6 in brackets (found "[::1")',
      'spec.policy.leader: must be Deny or HandOff (found "No")',
      'spec.policy.handOff: must be array (found "Evictions")',
      'spec.policy.quorum: must be Enforce or Warn (found 1)',
      'spec.policy.unknown: must be Deny or Allow or AllowUntilSeen (found null)',
      'spec.policy.maxRaftLag: must be at least 1 (found 0)',
      'spec.member: unknown field (did you mean members?)',
    ]);
  });

  test.each([
    ['nothing', {}, ['metadata: is missing (object)', 'spec: is missing (object)']],
    ['no members', { ...guard(), spec: {} }, ['spec.members: is missing (object)']],
    ['no addresses', { ...guard(), spec: { members: {} } }, ['spec.members.addresses: is missing (object)']],
    ['empty addresses', guard({}, { addresses: {} }), ['spec.members.addresses: must name at least one pod']],
    [
      'fields of the cluster mode',
      guard({}, { tls: { secretName: 'a' } }),
      ['spec.members.tls.secretName: unknown field (in files: caFile, certFile, keyFile)'],
    ],
    [
      'a certificate without its key',
      guard({}, { tls: { certFile: 'a' } }),
      ['spec.members.tls: certFile and keyFile must be set together'],
    ],
    [
      'a user without a password',
      guard({}, { auth: { usernameFile: 'a' } }),
      ['spec.members.auth.passwordFile: is missing (string)'],
    ],
    ['port 0', guard({}, { port: 0 }), ['spec.members.port: must be at least 1 (found 0)']],
    ['a fractional lag', guard({ policy: { maxRaftLag: 1.5 } }), ['spec.policy.maxRaftLag: must be int (found 1.5)']],
    [
      'NotIn without values',
      guard({ selector: { matchExpressions: [{ key: 'a', operator: 'NotIn', values: [] }] } }),
      ['spec.selector.matchExpressions[0].values: must not be empty for NotIn'],
    ],
  ])('rejects a document with %s', (_, content, expected) => {
    expect(listProblemsInObject(content).filter((one) => !/^(apiVersion|kind):/.test(one))).toEqual(expected);
  });

  test.each([
    ['a list', '- a\n- b', 'must be object'],
    ['a sentence', 'hello', 'must be object (found "hello")'],
    ['a cycle', '&a [*a]', 'must be object'],
  ])('rejects a file that holds %s', (_, text, expected) => {
    expect(listProblems(text)).toEqual([expected]);
  });

  test.each([
    ['empty', ''],
    ['only comments and separators', '# nothing\n---\n---\n'],
    ['null', 'null'],
  ])('rejects a file that is %s', (_, text) => {
    expect(listProblems(text)).toEqual(['guards.yaml: has no EtcdGuard document']);
  });

  test.each([
    ['an open bracket', 'a: 1\nkind: [EtcdGuard\nmetadata: {}\n', /^line 3, column 1: Flow seq/],
    ['a repeated key', 'kind: a\nkind: b\n', /^line 2, column 1: Map keys must be unique$/],
    ['a tab', 'a:\n\tb: 1\n', /^line 2, column 1: a tab as indentation: type spaces$/],
    ['a blank and a tab', 'a:\n  b: 1\n \tc: 1\n', /^line 3, column 2: a tab as indentation/],
    ['JSON with tabs', '{\n\t"a": 1,\n\t"b" 2\n}', /^line 3, column 6: Missing , or :/],
    ['an unknown alias', 'a: *nope', /^can't be read: Unresolved alias/],
  ])('says where the syntax breaks: %s', (_, text, expected) => {
    const problems = listProblems(text);
    expect(problems).toHaveLength(1);
    expect(problems[0]).toMatch(expected);
  });

  const TYPED = [
    'apiVersion: etcd-guard.io/v1alpha1',
    'kind: EtcdGuard',
    'metadata: {name: etcd}',
    'spec:',
    '  members: {addresses: {etcd-0: h}}',
    '  policy:',
    '    exempt: [alice]',
    '    quorum: Warn',
  ].join('\n');

  test.each([
    ['quorum: Warn', 'quorum:\u00A0Warn', 'line 17, column 12: a no-break space (U+00A0)'],
    ['  policy:', '\u00A0\u00A0policy:', 'line 15, column 1: a no-break space (U+00A0)'],
    ['Warn', '“Warn”', 'line 17, column 13: a typographic quote (“, U+201C)'],
    // YAML has nothing against it, and it would be the name of nobody.
    ['alice', '“alice”', 'line 16, column 14: a typographic quote (“, U+201C)'],
    ['alice', 'ali\u200Bce', 'line 16, column 17: an invisible character (U+200B)'],
  ])('names the special character when %s was pasted as %j', (typed, pasted, expected) => {
    const text = `${TYPED}\n---\n${TYPED.replace('name: etcd', 'name: other').replace(typed, pasted)}`;
    const [first] = parseGuards('guards.yaml', text).problems ?? [];
    expect(first).toMatchObject({ document: 2, path: '' });
    expect(first?.message).toContain(`${expected}: `);
  });

  test('accepts special characters in comments and annotations', () => {
    const note = 'metadata: {name: etcd, annotations: {note: “so”}} # –\u00A0';
    const text = TYPED.replace('metadata: {name: etcd}', note);
    expect(parseGuards('guards.yaml', text).problems).toBeUndefined();
  });

  test('rejects aliases that would exhaust the memory', () => {
    const levels = Array.from({ length: 12 }, (_, index) => {
      const inner = index === 0 ? 'x' : `*a${index - 1}`;
      return `a${index}: &a${index} [${Array.from({ length: 10 }, () => inner).join(', ')}]`;
    });
    expect(listProblems(levels.join('\n'))).toEqual([
      "can't be read: Excessive alias count indicates a resource exhaustion attack",
    ]);
  });

  test('rejects very deep nesting with at most three problems', () => {
    const problems = listProblems('['.repeat(2_000));
    expect(problems.length).toBeGreaterThan(0);
    expect(problems.length).toBeLessThanOrEqual(3);
  });

  test.each([
    ['addresses', '{"addresses": {"etcd-0": "h", "__proto__": "h"}}', '{}'],
    ['matchLabels', '{"addresses": {"etcd-0": "h"}}', '{"matchLabels": {"__proto__": "x"}}'],
  ])('rejects a __proto__ key in %s, which would be lost', (name, members, selector) => {
    const content = guard({
      members: fromJson(members),
      selector: fromJson(selector),
    });
    expect(listProblemsInObject(content)).toEqual([
      expect.stringMatching(new RegExp(`${name}\\.__proto__: is not a usable name$`)),
    ]);
  });

  test('rejects a __proto__ key elsewhere as an unknown field', () => {
    const text = JSON.stringify(guard()).replace('"spec"', '"__proto__": {"x": 1}, "spec"');
    expect(listProblems(text)).toEqual(['__proto__: unknown field']);
  });

  test.each([
    { auth: 'root:hunter2' },
    { auth: { username: 'root', password: 'hunter2' } },
    { auth: { usernameFile: 'root\nhunter2', passwordFile: 7 } },
    { tls: { keyFile: '-----BEGIN PRIVATE KEY-----hunter2', certFile: 'hunter2\n' } },
    { tls: ['hunter2'] },
  ])('never repeats what may be a secret: %j', (members) => {
    const problems = listProblemsInObject(guard({}, members));
    expect(problems.length).toBeGreaterThan(0);
    expect(problems.join('\n')).not.toMatch(/hunter2|root/);
  });
});

describe('addresses', () => {
  test('get the EtcdGuard’s port when they have none, and are lower-cased', () => {
    const addresses = {
      a: 'Host.Example',
      b: 'host:1',
      c: '[2001:DB8::1]',
      d: '[::1]:65535',
      e: '10.0.0.1',
    };
    expect(withAddresses({ port: 12_379, addresses })).toEqual({
      a: 'host.example:12379',
      b: 'host:1',
      c: '[2001:db8::1]:12379',
      d: '[::1]:65535',
      e: '10.0.0.1:12379',
    });
  });

  test.each(['', 'h:0', 'h:65536', 'h:', 'h:x', '::1', '[::1', '[::1]:', '[h]:1', 'http://h:1', 'a b'])(
    'are rejected when written as %j',
    (address) => {
      expect(listProblemsInObject(guard({}, { addresses: { 'etcd-0': address } }))).toEqual([
        `spec.members.addresses.etcd-0: must be host:port or host, IPv6 in brackets (found ${JSON.stringify(address)})`,
      ]);
    },
  );
});
