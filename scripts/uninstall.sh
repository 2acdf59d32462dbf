#!/usr/bin/env bash
# Removes etcd-guard from a cluster. The webhook configurations and admission policies are deleted first, so no request
# is denied any more even if a later step fails. You can run the script again, and on a partial installation.
# The script deletes the namespace etcd-guard, so it changes nothing while an EtcdGuard there records a PVC. At the end it
# checks that etcd-guard's objects are gone, and counts the pods that still have injected content.
#
# Warning: Deletion protection ends. Kubernetes then deletes the PVCs and namespaces whose owner was deleted, and their
# data is lost. Look for them first (docs/install/uninstall.md).
#
#   uninstall.sh [--keep-guards] [--dry-run]
#
#   --keep-guards   keep the EtcdGuards, the ExclusiveLocks, their CRDs, the labels, and the permissions to read
#                   etcd's Secrets. A new installation then protects the same etcd clusters
#   --dry-run       only print the commands
#   --help          this text
#
# Environment:
#   KUBECTL         the kubectl command, with optional arguments (default kubectl)
#
# Without --keep-guards, all EtcdGuards and ExclusiveLocks of the cluster are deleted.
set -euo pipefail

usage() { sed -n '2,/^set -/{/^set -/d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}"; }
say() { printf 'uninstall.sh: %s\n' "$*" >&2; }

keep_guards='' dry_run=''
for argument in "$@"; do
  case "$argument" in
    --keep-guards) keep_guards=1 ;;
    --dry-run) dry_run=1 ;;
    -h | --help) usage; exit 0 ;;
    *) usage >&2; exit 2 ;;
  esac
done
read -ra kubectl <<<"${KUBECTL:-kubectl}"
# If no cluster is configured, kubectl tries this address instead of localhost:8080, and rejects it.
export KUBERNETES_MASTER="${KUBERNETES_MASTER:-/the-kubeconfig-selects-no-cluster}"
[ -n "$dry_run" ] || command -v "${kubectl[0]}" >/dev/null || { say "${kubectl[0]} is not installed"; exit 1; }

failed=''
# run WHAT ARGUMENT...: runs one kubectl command. A failure is reported, and the script goes on.
run() {
  local what="$1"
  shift
  if [ -n "$dry_run" ]; then printf '%s\n' "${kubectl[*]} $*"; return; fi
  "${kubectl[@]}" "$@" || { say "failed: $what"; failed=1; }
}

# These flags override the defaults in ~/.kube/kuberc. KUBERC=off would also drop its allowlist of credential plugins.
# A kubectl that lacks --interactive reads no kuberc.
delete_flags=()
if [ -z "$dry_run" ] && "${kubectl[@]}" delete --interactive=false --help >/dev/null 2>&1; then
  delete_flags=(--interactive=false --wait=true)
fi

# Each entry has the arguments of a `kubectl get` that must find nothing.
removed=()

# remove WHAT ARGUMENT...: deletes the objects that the arguments select.
remove() {
  run "$1" delete "${@:2}" ${delete_flags[@]+"${delete_flags[@]}"}
  removed+=("${*:2}")
}

# kubectl also succeeds if it has cancelled a deletion, and a GitOps tool may have created an object again.
check_removed() {
  local entry selection found
  [ -z "$dry_run" ] || return 0
  for entry in "${removed[@]}"; do
    read -ra selection <<<"$entry"
    if ! found="$("${kubectl[@]}" get "${selection[@]}" --ignore-not-found -o name)"; then
      say "failed: checking $entry"
      failed=1
    elif [ -n "$found" ]; then
      say "still found by \`get ${entry/ --ignore-not-found/}\`: ${found//$'\n'/, }"
      failed=1
    fi
  done
}

# Prints "NAMESPACE NAME" of each Role from `etcd-guard init` that is bound only to etcd-guard. If these stayed, anyone
# who created the namespace etcd-guard again could read their Secrets.
list_roles_from_init() {
  if [ -n "$dry_run" ]; then echo 'NAMESPACE etcd-guard-NAME'; return; fi
  local each='{.metadata.namespace} {.metadata.name} {.roleRef.kind}/{.roleRef.name}'
  each+=' {.subjects[*].namespace}/{.subjects[*].name}'
  "${kubectl[@]}" get rolebindings -A -o "jsonpath={range .items[*]}$each{\"\\n\"}{end}" |
    awk '$2 ~ /^etcd-guard-/ && $3 == "Role/" $2 && $4 == "etcd-guard/etcd-guard" && NF == 4 { print $1, $2 }'
}

# Prints the PVCs in the namespace etcd-guard that an EtcdGuard has recorded. They would be deleted with that namespace.
list_recorded_claims() {
  local present crd recorded claim
  present="$("${kubectl[@]}" get pvc -n etcd-guard -o 'jsonpath={.items[*].metadata.name}')" || return
  [ -n "$present" ] || return 0
  crd="$("${kubectl[@]}" get crd etcdguards.etcd-guard.io --ignore-not-found -o name)" || return
  [ -n "$crd" ] || return 0
  recorded="$("${kubectl[@]}" get etcdguards -n etcd-guard -o 'jsonpath={.items[*].status.volumes.*.claim}')" || return
  for claim in $present; do
    case " $recorded " in *" $claim "*) printf '%s\n' "$claim" ;; esac
  done
}

if [ -z "$dry_run" ]; then
  claims="$(list_recorded_claims)" || { say 'kubectl has failed (see above): nothing was changed'; exit 1; }
  if [ -n "$claims" ]; then
    say "the uninstall deletes the namespace etcd-guard, which has etcd's data on these PVCs: ${claims//$'\n'/, }"
    say 'nothing was changed. First restore a snapshot of that etcd cluster in another namespace, if you need its data.'
    say 'Then remove the etcd cluster with its PVCs (docs/operate/remove-etcd.md), and run this again.'
    exit 1
  fi
fi

remove 'the webhook configurations: deletions of pods and changes of locked objects may still be denied' \
  validatingwebhookconfiguration etcd-guard etcd-guard-locks --ignore-not-found
check_removed
if [ -n "$failed" ]; then
  say 'stopping here: with its webhook configuration but without etcd-guard, no etcd pod could be deleted'
  exit 1
fi

# Injection (deploy/webhook/components/injection), if it is installed.
remove 'the mutating webhook configuration' mutatingwebhookconfiguration etcd-guard-injection --ignore-not-found

# Deletion protection, and the fallback policy (deploy/webhook/components/role-floor) if it is installed.
# They go before the CRD: without it the first of them would refuse to delete labelled namespaces and their PVCs.
for type in validatingadmissionpolicybinding validatingadmissionpolicy; do
  remove "the $type" "$type" --ignore-not-found \
    {deletion-protection-or-missing-crd,deletion-protection,leader-floor}.etcd-guard.io
done

# API Priority and Fairness (deploy/webhook/components/flow-control), if it is installed.
for type in flowschema prioritylevelconfiguration; do
  remove "the $type" "$type" etcd-guard --ignore-not-found
done

remove 'the namespace etcd-guard' namespace etcd-guard --ignore-not-found
remove 'the cluster-wide permissions' clusterrolebinding,clusterrole --ignore-not-found \
  etcd-guard etcd-guard-certificate etcd-guard-view etcd-guard-edit etcd-guard-role-labels etcd-guard-injection \
  etcd-guard-locks etcd-guard-locks-webhook etcd-guard-auto-protect etcd-guard-auto-protect-secrets

# These policies limit etcd-guard's permissions, so they go after those.
for type in validatingadmissionpolicybinding validatingadmissionpolicy; do
  remove "the $type" "$type" {auto-protect-namespaces,auto-protect-guards,ca-bundle}.etcd-guard.io --ignore-not-found
done

if [ -z "$keep_guards" ]; then
  remove 'the stand-ins of the control plane' namespace etcd-control-plane --ignore-not-found
  for name in etcd-guard-secrets etcd-guard-client-tls; do
    remove 'the permissions to read Secrets' rolebinding,role -A --field-selector="metadata.name=$name"
  done
  granted="$(list_roles_from_init)" || { say 'failed: listing the Roles from etcd-guard init'; failed=1; }
  while read -r namespace name; do
    [ -n "$name" ] || continue
    remove 'the permissions to read Secrets' rolebinding,role -n "$namespace" "$name" --ignore-not-found
  done <<<"$granted"
  remove 'the EtcdGuards and their CRD' crd etcdguards.etcd-guard.io --ignore-not-found
  remove 'the ExclusiveLocks and their CRD' crd exclusivelocks.etcd-guard.io --ignore-not-found
  for label in etcd-guard.io/protect etcd-guard.io/lock; do
    run 'the labels on namespaces' label namespaces -l "$label" "$label-"
    removed+=("namespaces -l $label")
  done
  run 'the labels on pods' label pods -A -l etcd-guard.io/role etcd-guard.io/role-
  removed+=('pods -A -l etcd-guard.io/role')
fi

check_removed
if [ -n "$failed" ]; then say 'some steps failed: see above, then run this again'; exit 1; fi
if [ -n "$dry_run" ]; then exit 0; fi

left=', and nothing of it is left'
# What was injected when a pod was created can't be removed from it.
if ! injected="$("${kubectl[@]}" get pods -A -l etcd-guard.io/injected -o name)"; then
  say 'the pods could not be read: some may still have injected content'
  left=''
elif [ -n "$injected" ]; then
  say "pods that keep injected content until they are replaced: $(wc -l <<<"$injected" | tr -d ' '). They have the"
  say 'label etcd-guard.io/injected, and may have volumes etcd-guard-… and the readiness gate etcd-guard.io/InSync.'
  say 'A pod that still waits at the gate has to be deleted. To list them:'
  say "  ${kubectl[*]} get pods -A -l etcd-guard.io/injected"
  left=', and nothing else of it is left'
fi
[ -z "$keep_guards" ] || left='; the EtcdGuards are still there, and protect nothing'
say "etcd-guard is gone$left"
