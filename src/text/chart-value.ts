/**
 * Returns advice to set a value of etcd-guard's chart, as a lower-case clause. `assignment` is `KEY=VALUE`. Without
 * `--reset-then-reuse-values`, Helm would reset all other values, including the image and auto-protect.
 */
export function describeChartUpgrade(assignment: string): string {
  return `upgrade etcd-guard's Helm release with --reset-then-reuse-values --set ${assignment}`;
}
