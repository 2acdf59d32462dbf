import { z } from 'zod';
import { answerParent } from './child.ts';
import { RawEtcd } from './raw-etcd.ts';

let etcd = new RawEtcd([]);

const openSchema = z.object({ addresses: z.array(z.string()).min(1) });
const timesSchema = z.object({
  kind: z.enum(['round', 'read']),
  count: z.int().optional(),
  ms: z.number().optional(),
});

type Kind = z.infer<typeof timesSchema>['kind'];

function callOnce(kind: Kind): Promise<void> {
  return kind === 'round' ? etcd.runRound() : etcd.read();
}

answerParent({
  async open(params) {
    etcd = new RawEtcd(openSchema.parse(params).addresses);
    return null;
  },
  /** Sends requests one after another, by count or by duration, and reports the milliseconds of each. */
  async times(params) {
    const { kind, count = Infinity, ms = Infinity } = timesSchema.parse(params);
    const taken: number[] = [];
    const begin = performance.now();
    while (taken.length < count && performance.now() - begin < ms) {
      const start = performance.now();
      await callOnce(kind);
      taken.push(performance.now() - start);
    }
    return taken;
  },
});
