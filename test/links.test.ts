import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { expect, test } from 'vitest';

const ROOT = join(import.meta.dirname, '..');

function listFiles(...places: readonly string[]): readonly string[] {
  return places.flatMap((place) =>
    readdirSync(join(ROOT, place), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => relative(ROOT, join(entry.parentPath, entry.name))),
  );
}

const readText = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

/** The anchors of a page: its own, and those that GitHub makes from its headings. */
function listAnchors(page: string): readonly string[] {
  const own = readText(page).match(/(?<=<a id=")[^"]+/g) ?? [];
  const made = [...readText(page).matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
    heading
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-'),
  );
  return [...own, ...made];
}

function isMissing(file: string, anchor: string | undefined): boolean {
  return !existsSync(join(ROOT, file)) || (anchor !== undefined && !listAnchors(file).includes(anchor));
}

const PAGES = [
  ...readdirSync(ROOT).filter((file) => file.endsWith('.md')),
  ...listFiles('docs', 'deploy', 'test').filter((file) => file.endsWith('.md')),
];

/** Each link of a page to a file or a heading of this repository that is not there. */
function findDeadLinks(page: string): readonly string[] {
  return [...readText(page).matchAll(/\]\(([^)\s]+)\)/g)]
    .map(([, target = '']) => target)
    .filter((target) => !/^\w+:/.test(target))
    .filter((target) => {
      const [path = '', anchor] = target.split('#');
      return isMissing(path === '' ? page : join(dirname(page), path), anchor);
    });
}

test.each(PAGES)('%s has no dead link', (page) => {
  expect(findDeadLinks(page)).toEqual([]);
});

const FENCED_BLOCK = /^ *```(\w*).*\n([^]*?)^ *```$/gm;

// An interactive zsh takes a comment for more arguments.
test('no command to paste ends in a comment', () => {
  const commented = PAGES.flatMap((page) => {
    const fenced = [...readText(page).matchAll(FENCED_BLOCK)]
      .filter(([, language = '']) => ['', 'sh', 'bash'].includes(language))
      .map(([, , block = '']) => block);
    const indented =
      readText(page)
        .replaceAll(FENCED_BLOCK, '')
        .match(/^ {4}.+/gm) ?? [];
    return [...fenced, ...indented]
      .flatMap((block) => block.match(/^.*\S +# .*$/gm) ?? [])
      .map((line) => `${page}: ${line}`);
  });
  expect(commented).toEqual([]);
});

test('every page and section that the program, manifests, scripts and tests name exists', () => {
  const named = listFiles('src', 'deploy', 'scripts', 'test').flatMap((file) =>
    [...readText(file).matchAll(/\b((?:docs|test)\/[\w/.-]+\.md)\b(?:#([\w-]+))?/g)]
      .filter(([, page = '', anchor]) => isMissing(page, anchor))
      .map(([link]) => `${file}: ${link}`),
  );
  expect(named).toEqual([]);
});

test.each([
  'docs/audit-mode.md',
  'docs/auto-protect.md',
  'docs/certificates.md',
  'docs/command-line.md',
  'docs/control-plane.md',
  'docs/decision.md',
  'docs/deletion-protection.md',
  'docs/deletion-protection.md#delete-an-etcd-with-its-data',
  'docs/dev/adr/0021-restore.md',
  'docs/dev/decision.md',
  'docs/etcdguard.md',
  'docs/etcdguard.md#add-a-password',
  'docs/etcdguard.md#from-files',
  'docs/guard-down.md',
  'docs/guard-down.md#fallback-policy',
  'docs/guard-down.md#trouble-with-certificates',
  'docs/injection.md',
  'docs/locks.md',
  'docs/locks.md#always-allowed',
  'docs/locks.md#more-kinds',
  'docs/locks.md#removing-a-lock',
  'docs/metrics.md',
  'docs/observability.md',
  'docs/observability.md#logs',
  'docs/observability.md#status-page',
  'docs/operating.md',
  'docs/operating.md#a-rollout-is-held-up',
  'docs/operating.md#the-guard-is-down',
  'docs/operating.md#trouble-with-certificates',
  'docs/performance.md',
  'docs/protect-your-etcd.md',
  'docs/reasons.md',
  'docs/refused.md',
  'docs/releases.md',
  'docs/remove-etcd.md',
  'docs/repair.md',
  'docs/repair.md#a-member-has-founded-its-own-cluster',
  'docs/repair.md#a-member-will-never-come-back',
  'docs/repair.md#a-survivor-has-the-data',
  'docs/repair.md#an-alarm-is-raised',
  'docs/repair.md#bitnamis-image',
  'docs/repair.md#delete-the-old-data',
  'docs/repair.md#no-spare-node',
  'docs/repair.md#only-a-snapshot-has-the-data',
  'docs/repair.md#replace-a-member-and-its-volume',
  'docs/repair.md#resume-rolling-updates',
  'docs/repair.md#save-a-snapshot',
  'docs/repair.md#setups-that-need-other-steps',
  'docs/repair.md#the-certificate-authority-or-the-password-changes',
  'docs/repair.md#the-quorum-is-lost',
  'docs/runbooks/EtcdGuardAlarmRaised.md',
  'docs/runbooks/EtcdGuardAutoProtectIncomplete.md',
  'docs/runbooks/EtcdGuardBreakGlassUsed.md',
  'docs/runbooks/EtcdGuardCertificateExpiresToday.md',
  'docs/runbooks/EtcdGuardCertificateExpiring.md',
  'docs/runbooks/EtcdGuardClaimTerminating.md',
  'docs/runbooks/EtcdGuardDenialsStorm.md',
  'docs/runbooks/EtcdGuardDown.md',
  'docs/runbooks/EtcdGuardEtcdCallsSlow.md',
  'docs/runbooks/EtcdGuardEtcdCallsTimeOut.md',
  'docs/runbooks/EtcdGuardHandOffsFail.md',
  'docs/runbooks/EtcdGuardInjectionIncomplete.md',
  'docs/runbooks/EtcdGuardInternalErrors.md',
  'docs/runbooks/EtcdGuardLearnerNotInSync.md',
  'docs/runbooks/EtcdGuardLockDenialsStorm.md',
  'docs/runbooks/EtcdGuardNoDisruptionAllowed.md',
  'docs/runbooks/EtcdGuardNoLeader.md',
  'docs/runbooks/EtcdGuardNotInForce.md',
  'docs/runbooks/EtcdGuardReloadFailed.md',
  'docs/runbooks/EtcdGuardReplicaDown.md',
  'docs/runbooks/EtcdGuardReservationStuck.md',
  'docs/runbooks/EtcdGuardReviewSkipped.md',
  'docs/runbooks/EtcdGuardReviewsSlow.md',
  'docs/runbooks/EtcdGuardStatusNotKept.md',
  'docs/runbooks/EtcdGuardSuspended.md',
  'docs/runbooks/EtcdGuardUnguardedPods.md',
  'docs/runbooks/EtcdGuardUnverifiable.md',
  'docs/security.md',
  'docs/security.md#auto-protect',
  'docs/security.md#client-certificates-for-reviews',
  'docs/security.md#tls-and-a-token-for-the-metrics-port',
  'docs/tutorial.md',
  'docs/upgrading.md#uninstall',
  'docs/upgrading.md#upgrade',
])('%s, which released versions name, still exists', (link) => {
  const [page = '', ...anchor] = link.split('#');
  expect(listAnchors(page)).toEqual(expect.arrayContaining(anchor));
});
