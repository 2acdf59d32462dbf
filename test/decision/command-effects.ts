/*
 * Users paste printed commands without reading them. So every command that we print has to be listed here: as harmless,
 * or with the notice that must come before it. A command that is in neither list is a finding.
 */

export const MENTIONS_DATA_LOSS = /\bdata\b[^.]* (?:lost|deleted)|(?:delet|destroy|los)\w+ [^.]*\bdata\b/i;

const ALL_PODS_OF_NODE = /(?:all|any) (?:other )?pods?\b[^.]* (?:on|of) (?:that|the|its) node/i;
const ALL_NAMESPACES = /(?:all|any|every) namespaces?/i;

/** Commands that change nothing. */
const READS = [
  /^kubectl (?:get|describe|logs|top|wait|auth can-i|port-forward|rollout status|config current-context)\b/,
  /^kubectl .*--dry-run=server/,
  /^etcdctl (?:alarm list|member list|endpoint )/,
  /^(?:kubectl )?etcd-guard (?:status|explain|wait|init)\b/,
  /^busybox (?:find|cat|sha256sum) /,
  /^node -e "http\.get\(/,
  /^helm (?:history|status|get)\b/,
];

/** Commands that select objects instead of naming them. Pods and PVCs of other workloads may have the same labels. */
const SELECTS = /\s(?:-l|-A|--all|--all-namespaces|--selector|--field-selector)(?:[ =]|$)/;

/** Commands that need a notice, and the notice. */
const ANNOUNCED: readonly (readonly [command: RegExp, notice: RegExp])[] = [
  [/^kubectl (?:taint|uncordon|drain) /, ALL_PODS_OF_NODE],
  [/^kubectl (?:delete|annotate) pvc /, MENTIONS_DATA_LOSS],
  [/^kubectl patch etcdguard .*"deletionProtection":false/, MENTIONS_DATA_LOSS],
  [/^kubectl scale statefulset .*--replicas=(?:0|COUNT)/, MENTIONS_DATA_LOSS],
  [/^kubectl delete statefulset /, MENTIONS_DATA_LOSS],
  [/^kubectl delete validating/, ALL_NAMESPACES],
  [/^kubectl delete exclusivelock /, /for everybody/],
  [/^kubectl label namespace /, /whole namespace|namespace has no other etcd cluster/],
  [/^kubectl apply -f -$/, /each etcd cluster in the namespace/],
  [/^kubectl (?:delete|patch) pdb /, /PDB for etcd's pods/],
  [/^helm uninstall etcd-guard/, /protection of every etcd cluster/],
  [/^helm (?:uninstall|rollback) RELEASE/, /all objects of the release/],
];

/** Commands that change only the etcd cluster or etcd-guard, and delete no data unless etcd-guard allows that. */
const CONTAINED = [
  /^kubectl (?:delete|annotate) pod /,
  // It only removes the two annotations of break-glass.
  /^kubectl annotate VALUE VALUE- VALUE-$/,
  /^kubectl set image pod\//,
  /^kubectl create --raw \S+\/eviction /,
  /^kubectl (?:patch|delete|annotate) etcdguard /,
  /^kubectl (?:patch|label|annotate|set env|rollout restart) statefulset\b/,
  // It can only scale up.
  /^kubectl scale statefulset \S+ --current-replicas=0 /,
  /^kubectl patch (?:pvc|namespace) .*"ownerReferences":null/,
  /^kubectl create rolebinding etcd-guard-edit /,
  /^kubectl apply -f - <<EOF$/,
  /^kubectl (?:rollout undo|scale) deployment\/etcd-guard\b/,
  /^helm upgrade etcd-guard /,
  /^etcdctl (?:member (?:add|remove|promote|update)|alarm disarm|move-leader)\b/,
  /^etcd-guard handoff /,
];

/** A program and its arguments, up to the end of the line, a backtick or a shell operator. */
const COMMAND = /(?<=^ *|[`']|\$\(|[:|&] )(?:kubectl|etcdctl|helm) (?:(?! [|&;])[^`\n])+/gm;

/** Prose names commands without their objects, as in "run `kubectl drain` again". */
const MENTION =
  /^(?:kubectl|helm) [a-z]+(?: (?:namespace|statefulset|pvc|undo|--raw(?: …\S+)?|--validate=false|-k deploy))?$/;

/** Source code that takes a command's verb or kind from a variable. The text cases show those commands. */
const NOT_SPELLED_OUT = /^\w+ (?:VALUE|=|annotate VALUE)/;

/** Lists the commands in a text, each without its namespace and the `kubectl exec` that runs it. */
export function listCommands(text: string): readonly { readonly command: string; readonly index: number }[] {
  return [...text.matchAll(COMMAND)].flatMap(({ 0: printed, index }) => {
    const command = printed
      .replace(/\\$/, '')
      .replace(/^kubectl .*?exec .*? -- /, '')
      .replaceAll(/ (?:-n \S+|--overwrite|--ignore-not-found)/g, '')
      .replace(/^etcdctl(?: --\S+)+/, 'etcdctl')
      // In source code, a value may add flags to the verb.
      .replace(/(?<=^kubectl [a-z]+)VALUE/, '');
    return MENTION.test(command) || NOT_SPELLED_OUT.test(command) ? [] : [{ command, index }];
  });
}

/** Returns the commands in a text that are not known, or whose effect the text before them does not state. */
export function findUnannouncedEffects(text: string): readonly string[] {
  return listCommands(text).flatMap(({ command, index }) => {
    if (READS.some((pattern) => pattern.test(command))) return [];
    // With the name of an etcd cluster, init prints only that cluster's manifests.
    if (/(?:etcd-guard |formatGuardCommand\(`)init \w\S* -n \S+ \| $/.test(text.slice(0, index))) return [];
    // The copies only add access. test/e2e/manual/network-policy.test.ts checks that.
    if (command === 'kubectl apply -f -' && /kubectl get networkpolicies .* \| $/.test(text.slice(0, index))) return [];
    if (SELECTS.test(command)) return [`${command}: may select objects of other workloads`];
    const [, notice] = ANNOUNCED.find(([pattern]) => pattern.test(command)) ?? [];
    const before = text.slice(0, index).replaceAll(/[\s>]+/g, ' ');
    if (notice !== undefined) return notice.test(before) ? [] : [`${command}: needs the notice ${notice}`];
    return CONTAINED.some((pattern) => pattern.test(command)) ? [] : [`${command}: not listed in command-effects.ts`];
  });
}
