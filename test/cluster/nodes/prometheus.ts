import { parse, parseAllDocuments, stringify } from 'yaml';
import { readPage } from '../../harness/docs/pages.ts';
import type { Cluster } from '../driver/cluster.ts';
import { NAMESPACE } from '../driver/guard.ts';
import { getName, isReady, isTerminating, type Pods } from '../driver/pods.ts';
import { run } from '../driver/programs.ts';
import { defer } from '../driver/scope.ts';
import { waitUntil } from '../driver/wait.ts';

const EXAMPLE = 'deploy/example-prometheus.yaml';
const RULES = 'deploy/webhook/components/monitoring/etcd-guard.rules.yml';

/** Returns the example's manifests, with etcd-guard's alerts added to its configuration. */
function buildManifests(): string {
  const documents = parseAllDocuments(readPage(EXAMPLE));
  const configMap = documents.find((document) => document.get('kind') === 'ConfigMap');
  const config: { global: object } = parse(String(configMap?.getIn(['data', 'prometheus.yml'])));
  const withRules = { ...config, global: { ...config.global, evaluation_interval: '5s' }, rule_files: ['rules.yml'] };
  configMap?.set('data', { 'prometheus.yml': stringify(withRules), 'rules.yml': readPage(RULES) });
  return documents.join('');
}

/** The example's Prometheus, which scrapes etcd-guard's replicas and evaluates its alerts until the scenario ends. */
export class Prometheus {
  readonly #cluster: Cluster;
  readonly #pods: Pods;

  private constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#pods = cluster.watchPods(NAMESPACE, 'app.kubernetes.io/name=prometheus');
  }

  static async start(cluster: Cluster): Promise<Prometheus> {
    const input = buildManifests();
    defer(() => run('kubectl', ['delete', '--ignore-not-found', '-f', '-'], { input }));
    await run('kubectl', ['apply', '-f', '-'], { input });
    return new Prometheus(cluster);
  }

  /** Returns the current value of each series that the expression selects. */
  async query(expression: string): Promise<number[]> {
    const pod = [...this.#pods.values()].find((one) => isReady(one) && !isTerminating(one));
    if (pod === undefined) throw new Error('Prometheus is not Ready');
    const api = `/api/v1/namespaces/${NAMESPACE}/pods/${getName(pod)}:9090/proxy/api/v1`;
    const { data } = await this.#cluster.request<{ data: { result: { value: [number, string] }[] } }>(
      'GET',
      `${api}/query?query=${encodeURIComponent(expression)}`,
    );
    return data.result.map(({ value: [, sample] }) => Number(sample));
  }

  async awaitSeries(expression: string): Promise<void> {
    await waitUntil(`Prometheus finds ${expression}`, async () => (await this.query(expression)).length > 0);
  }
}
