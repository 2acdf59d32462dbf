import type { Invocation } from '../driver/programs.ts';
import { expectEveryWrite, findDifferences, hold, type Span } from './promises.ts';
import type { Site } from './site.ts';

/** Runs the listing or `--save` on a healthy etcd that takes writes, and checks that it harms nothing. */
export async function checkReadOnlyRun({ etcd, writer }: Site, start: () => Invocation): Promise<Span> {
  const listRestarted = etcd.trackRestarts();
  writer.start();
  await writer.awaitWrite();
  const fromMs = performance.now();
  const { exitCode: code } = await start().outcome;
  const toMs = performance.now();
  await writer.awaitWrite();
  await writer.stop();
  const failed = writer.writes.filter(({ sentMs, acknowledged }) => sentMs > fromMs && !acknowledged);
  hold('looking', [
    ...listRestarted().map((member) => `${member} has restarted`),
    failed.length > 0 && `${failed.length} writes have failed`,
    ...findDifferences(await etcd.readAll(), writer.writes, expectEveryWrite),
  ]);
  hold('exitCodes', [code !== 0 && `looking at a healthy etcd ended with ${code}`]);
  return { fromMs, toMs };
}
