import { describe, expect, test } from 'vitest';
import { REASONS } from '../../../src/decision/situation.ts';
import { STATUS_COLUMNS } from '../../../src/kubernetes/guards/guard-resource-schema.ts';
import { renderGuardCard } from '../../../src/addons/page/guard-card.ts';
import { buildRows } from '../../../src/addons/page/rows.ts';
import { buildHeadline, SHORT_REASONS } from '../../../src/addons/page/messages.ts';
import type { ListedGuard } from '../../../src/status/observation.ts';
import { buildObservation, type ObservationOptions } from './observations.ts';

const UNVERIFIABLE: ObservationOptions['verdicts'] = [0, 1, 2].map(() => ['deny', 'Unverifiable']);

const GUARD: ListedGuard = { namespace: 'default', name: 'etcd', overallHealth: 'fine' };

function renderCard(options: ObservationOptions = {}, guard = GUARD): string {
  return renderGuardCard(guard, {
    observation: buildObservation(options),
    failure: null,
    atMs: 0,
  }).toString();
}

/** What a reader sees or hears, without the drawing. */
function extractText(markup: string): string {
  return markup
    .replaceAll(/<svg[\s\S]*?<\/svg>/g, ' ')
    .replaceAll(/<[^>]*>/g, ' ')
    .replaceAll(/\s+/g, ' ')
    .replaceAll('&#39;', "'");
}

function getHeadline(options: ObservationOptions): string {
  const observed = buildObservation(options);
  return buildHeadline(observed, buildRows(observed)).join(' ');
}

test('has the columns of kubectl get etcdguards', () => {
  const text = extractText(renderCard());
  expect(text).toContain('Leader: etcd-0 · Healthy: 3/3 · Quorum: 2 · Disruptions Allowed: 1');
  for (const { title } of STATUS_COLUMNS) expect(text).toContain(`${title}: `);
});

test.each(['Writable', 'Progressing', 'ServiceFound', 'Resilient'] as const)(
  'asks for attention while %s is False, and says why',
  (type) => {
    const observed = buildObservation();
    const problem = { type, status: 'False', reason: 'Any', message: 'it is amiss' } as const;
    const conditions = [...observed.status.conditions, { ...problem, lastTransitionTime: '' }];
    const observation = { ...observed, status: { ...observed.status, conditions } };
    const card = renderGuardCard(GUARD, { observation, failure: null, atMs: 0 });
    expect(extractText(card.toString())).toMatch(/Needs attention.*It is amiss\./);
  },
);

test('shows deletion protection without asking for attention', () => {
  const observed = buildObservation();
  const protection = {
    type: 'DeletionProtected',
    status: 'True',
    reason: 'ClaimsProtected',
    message: 'it keeps data-etcd-0',
    lastTransitionTime: '',
  } as const;
  const status = { ...observed.status, conditions: [...observed.status.conditions, protection] };
  const card = renderGuardCard(GUARD, { observation: { ...observed, status }, failure: null, atMs: 0 });
  expect(extractText(card.toString())).toContain('It keeps data-etcd-0.');
  expect(extractText(card.toString())).not.toContain('Needs attention');
});

describe('an etcd without a quorum', () => {
  const DOWN = ['allow', 'KnownDown'] as const;
  const UNKNOWN = ['deny', 'Unverifiable'] as const;

  test.each<[string, ObservationOptions]>([
    ['etcd is down: too few of its members run.', { silent: [0, 1, 2], verdicts: [DOWN, DOWN, DOWN] }],
    ['etcd is down: too few of its members run.', { silent: [0, 1, 2], verdicts: [DOWN, DOWN, UNKNOWN] }],
    ['etcd is down: too few', { silent: [0, 1], leaderless: true, verdicts: [DOWN, DOWN, ['deny', 'QuorumLost']] }],
    ["etcd is down, or etcd-guard can't reach them.", { silent: [0, 1, 2], verdicts: [DOWN, UNKNOWN, UNKNOWN] }],
  ])('gets "%s", the way to its repair, and no green tick', (state, options) => {
    const card = renderCard(options);
    expect(extractText(card)).toContain(state);
    expect(card).toContain('docs/repair/lost-quorum.md');
    expect(card).not.toMatch(/may be deleted now|✓|can only help/);
  });
});

describe('the headline', () => {
  test.each<[string, ObservationOptions]>([
    [
      'etcd-0 leads. 3 of 3 voters are healthy, 2 are needed. One of these may be deleted now: etcd-1, etcd-2. Then check again.',
      {},
    ],
    [
      'etcd-0 leads. 2 of 3 voters are healthy, 2 are needed. Only etcd-2 may be deleted now.',
      {
        silent: [2],
        verdicts: [
          ['deny', 'LeaderProtected'],
          ['deny', 'QuorumAtRisk'],
          ['allow', 'NothingToLose'],
        ],
      },
    ],
    [
      'etcd-0 leads. 3 of 3 voters are healthy, 3 are needed. No pod may be deleted now.',
      {
        expectedVoters: 5,
        verdicts: [
          ['deny', 'LeaderProtected'],
          ['deny', 'QuorumAtRisk'],
          ['deny', 'QuorumAtRisk'],
        ],
      },
    ],
    [
      'No leader: the members that answer report none. If etcd stays down, see docs/repair/lost-quorum.md.',
      { leaderless: true, voters: 1, verdicts: [['deny', 'QuorumLost']] },
    ],
    [
      "Too few members answer: etcd is down, or etcd-guard can't reach them. If etcd stays down, see docs/repair/lost-quorum.md.",
      { silent: [0, 1, 2], voters: 3, verdicts: UNVERIFIABLE },
    ],
    [
      'etcd-0 leads. 4 of 5 voters are healthy, 3 are needed. One of these may be deleted now: etcd-1, etcd-2, etcd-3. Then check again. Being deleted already, or about to be: etcd-4.',
      { voters: 5, reserved: [4] },
    ],
    [
      'etcd-0 leads. 2 of 3 voters are healthy, 2 are needed. No other pod may be deleted now. Being deleted already, or about to be: etcd-1.',
      {
        reserved: [1],
        verdicts: [
          ['deny', 'LeaderProtected'],
          ['allow', 'Spared'],
          ['deny', 'QuorumAtRisk'],
        ],
      },
    ],
    [
      "Its etcd can't be asked: Secret a/b is missing. No pod may be deleted now.",
      { fault: 'Secret a/b is missing', verdicts: UNVERIFIABLE },
    ],
  ])('says %s', (said, options) => {
    expect(getHeadline(options)).toBe(said);
  });
});

describe('a card', () => {
  test('shows each pod’s role and health, and whether and why it may be deleted', () => {
    const text = extractText(renderCard({ silent: [2], lag: { 1: 1_234 } }));
    expect(text).toContain(
      'etcd-0 Leader Healthy up to date ✕ No LeaderProtected It leads the cluster, or is about to. Another member has to lead first. For kubectl drain, etcd-guard moves leadership away first, if it can.',
    );
    expect(text).toContain('etcd-1 Follower Not healthy: is 1234 entries behind ✓ Yes Spared');
    expect(text).toContain('etcd-2 Follower Not known: connection refused ✓ Yes Spared');
    expect(text).toContain('Needs attention');
    expect(text).toContain('Asked at 00:00:00 UTC');
    expect(text).toContain('{namespace=" default ",guard=" etcd "}');
  });

  test('promises a hand-off only when the policy has one for evictions', () => {
    expect(renderCard({ policy: { handOff: [] } })).not.toContain('For kubectl drain');
    expect(renderCard({ policy: { handOff: [], leader: 'HandOff' } })).toContain('For kubectl drain');
  });

  test('shows what is terminating or reserved, in the drawing too', () => {
    const markup = renderCard({ terminating: [1], reserved: [2] });
    expect(extractText(markup)).toMatch(/etcd-1 Follower .*Terminating/);
    expect(extractText(markup)).toContain(
      'Reserved ✓ Yes Spared Its deletion was allowed a moment ago. The other pods are evaluated as if it were gone.',
    );
    const drawing = /<svg[\s\S]*<\/svg>/.exec(markup)?.[0] ?? '';
    expect(drawing).toContain('terminating');
    expect(drawing).toContain('reserved');
  });

  test('draws the leader with a crown, the followers around it, and the learners apart', () => {
    const markup = renderCard({ voters: 5, learners: 2 });
    expect(markup.match(/class="crown"/g)).toHaveLength(1);
    expect(markup.match(/class="member /g)).toHaveLength(7);
    expect(markup.match(/class="link /g)).toHaveLength(4);
    expect(markup).toContain('learners, without a vote');
    expect(markup).toMatch(/<svg[^>]*role="img"[^>]*aria-labelledby="guard-default\/etcd-picture"/);
  });

  test('limits the members that it draws, and says how many more there are', () => {
    const markup = renderCard({ voters: 101 });
    expect(markup.match(/class="member /g)).toHaveLength(10);
    expect(markup).toMatch(/and 91 more/);
    expect(extractText(markup)).toContain('and 71 more: see the JSON.');
  });

  test('asks for attention when the verdicts are Unverifiable, however healthy etcd looks', () => {
    expect(extractText(renderCard({ verdicts: UNVERIFIABLE }))).toContain('Needs attention');
    expect(extractText(renderCard())).not.toContain('Needs attention');
  });

  test('says in the headline that the pods are unprotected when the API server does not call the webhook', () => {
    const unasked = 'namespace default is not labelled etcd-guard.io/protect=enabled: label it';
    expect(getHeadline({ unasked })).toBe(
      'etcd-0 leads. 3 of 3 voters are healthy, 2 are needed. These pods are not protected now: each of them would be deleted, even if etcd needs it.',
    );
    const card = renderCard({ unasked });
    expect(extractText(card)).toContain(`Any of them can be deleted: ${unasked} `);
    expect(card).toContain('class="card trouble"');
    const verdicts = [['allow', 'Unverifiable']] as const;
    expect(extractText(renderCard({ unasked, verdicts }))).toContain(
      'etcd-guard is not asked about it, so it would be deleted',
    );
  });

  test('explains why when there is no observation to show', () => {
    const gone = renderGuardCard(GUARD, { observation: null, failure: null, atMs: 0 });
    expect(extractText(gone.toString())).toContain('This EtcdGuard no longer exists.');
    const failed = renderGuardCard(GUARD, { observation: null, failure: 'forbidden', atMs: 0 });
    expect(extractText(failed.toString())).toContain("Its state can't be read: forbidden");
    expect(extractText(renderGuardCard(GUARD, null).toString())).toContain('is being asked');
  });

  test('has a sentence for every reason', () => {
    for (const reason of REASONS) expect(SHORT_REASONS[reason]).toMatch(/^[A-Z].*\.$/);
  });

  test.each([
    '<script>alert(1)</script>',
    '"><img src=x onerror=alert(1)>',
    "' onmouseover='alert(1)",
    '</title></svg><script>alert(1)</script>',
    '\u202Eevil\u2066',
    '&lt;b&gt;',
  ])('escapes %j wherever it appears', (hostile) => {
    const name = `${hostile}etcd`;
    const guard = { ...GUARD, name };
    const options = { name, prefix: hostile, message: hostile, fault: hostile };
    for (const markup of [renderCard({ ...options, fault: '' }, guard), renderCard(options, guard)]) {
      const tags = new Set(markup.match(/<[a-z]+[1-6]?/g));
      expect([...tags].filter((tag) => !OUR_TAGS.has(tag))).toEqual([]);
      const attributes = markup.replaceAll(/="[^"<>]*"/g, '=""');
      expect(attributes).not.toMatch(/<[^>]*\son[a-z]+=/);
      expect(markup.replaceAll(/<[^>]*>/g, '')).not.toMatch(/[<>]/);
    }
  });
});

const OUR_TAGS = new Set(
  'article header h3 a bdi p svg title line g circle path text table caption thead tr th tbody td span details summary footer time code strong div noscript tfoot'
    .split(' ')
    .map((name) => `<${name}`),
);

test('says that voters without a pod may run elsewhere', () => {
  const all = buildObservation({ voters: 5 });
  const observation = { ...all, pods: all.pods.slice(0, 3), answers: new Map([...all.answers].slice(0, 3)) };
  expect(renderGuardCard(GUARD, { observation, failure: null, atMs: 0 }).toString()).toContain('may run elsewhere');
  expect(renderCard({ silent: [2] })).not.toContain('may run elsewhere');
});

test('says that pods are missing if their StatefulSet has not created them', () => {
  const all = buildObservation({ voters: 3 });
  const statefulSets = [{ name: 'etcd', firstOrdinal: 0, replicas: 3 }];
  const observation = { ...all, pods: all.pods.slice(0, 1), statefulSets };
  expect(renderGuardCard(GUARD, { observation, failure: null, atMs: 0 }).toString()).toContain('Pods are missing');
});
