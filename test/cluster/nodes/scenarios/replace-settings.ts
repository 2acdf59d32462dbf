// `etcd-guard replace` on clusters whose members find each other in another way than those of deploy/etcd.
import assert from 'node:assert/strict';
import type { Etcd } from '../../driver/etcd.ts';
import { kubectl } from '../../driver/programs.ts';
import { writeEtcdManifests } from '../etcd-manifests.ts';
import { DOCUMENTED_SETTINGS, KAMAJI_SETTINGS, PEER_TLS, SERVICE_NAME, SHORT_PEER_URL } from '../etcd-settings.ts';
import { findPrintedLine, followCleanup, openTerminal, readCommand } from '../replace-terminal.ts';
import { expectRefusal, expectReplacement, expectRestart } from '../replacement.ts';
import type { Scenario, Stage } from '../scenario.ts';
import { makeCertificates, useTlsPort } from '../secured-etcd.ts';

const MEMBER = 'etcd-1';

async function replaceAndCleanUp(stage: Stage): Promise<void> {
  const replace = (): Promise<string> => openTerminal().paste(readCommand(stage, MEMBER));
  const { volume, result } = await expectReplacement(stage, MEMBER, replace);
  await followCleanup(stage, result, volume);
}

async function replaceAndRestart(stage: Stage): Promise<void> {
  await replaceAndCleanUp(stage);
  await expectRestart(stage, MEMBER);
}

/** The Service changes last, because the members have to find each other before they first become Ready. */
async function installBehindReadyOnlyService(etcd: Etcd): Promise<void> {
  const { cluster, namespace } = etcd;
  await makeCertificates(namespace);
  await kubectl('apply', '-k', writeEtcdManifests(namespace, { patch: PEER_TLS }));
  await etcd.admitApiServer();
  await etcd.awaitMembers();
  await cluster.patch(`${etcd.path}/services/etcd`, { spec: { publishNotReadyAddresses: null } });
}

async function installLikeKamaji({ namespace }: Etcd): Promise<void> {
  await makeCertificates(namespace);
  const variant = { withoutBudget: true, withReadyOnlyService: true, tlsGuardPatch: useTlsPort(namespace) };
  await kubectl('apply', '-k', writeEtcdManifests(namespace, { ...variant, patch: KAMAJI_SETTINGS }));
}

async function replaceBehindReadyOnlyService(stage: Stage): Promise<void> {
  const terminal = openTerminal();
  const refusal = await expectRefusal(stage, MEMBER, () => terminal.attempt(readCommand(stage, MEMBER)));
  await terminal.paste(findPrintedLine(refusal, /^kubectl .*patch service /));
  await replaceAndRestart(stage);
}

async function replaceWithDocumentedSettings(stage: Stage): Promise<void> {
  await replaceAndCleanUp(stage);
  // This pod was made from the edited template.
  const variables = stage.etcd.pods.get(MEMBER)?.spec?.containers[0]?.env ?? [];
  assert.partialDeepStrictEqual(variables, [SERVICE_NAME]);
  await expectRestart(stage, MEMBER);
}

export const REPLACEMENTS_WITH_SETTINGS: readonly Scenario[] = [
  { name: 'replace-with-peer-tls', install: installBehindReadyOnlyService, run: replaceBehindReadyOnlyService },
  { name: 'replace-without-readiness', install: installLikeKamaji, run: replaceBehindReadyOnlyService },
  { name: 'replace-as-documented', etcd: { patch: DOCUMENTED_SETTINGS }, run: replaceWithDocumentedSettings },
  { name: 'replace-with-short-url', etcd: { patch: SHORT_PEER_URL }, run: replaceAndRestart },
];
