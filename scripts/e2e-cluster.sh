#!/usr/bin/env bash
# Tests etcd-guard on a whole cluster with real etcd. It installs both, deletes, drains and restarts their pods under
# constant writes and reviews, runs the commands of docs/repair.md and docs/tutorial.md, and removes everything again.
#
#   scripts/e2e-cluster.sh --context NAME [--image IMAGE] [--tutorial] [--keep]
#
#   --context NAME   a context of your kubeconfig. Use a throwaway cluster, since nodes are drained. It must not have
#                    the namespaces etcd, etcd-guard and e2e-injection
#   --image IMAGE    etcd-guard's image, with a tag or a digest, if the nodes lack the one that deploy/webhook names
#   --tutorial       run only the commands of docs/tutorial.md (Kubernetes 1.30 or newer)
#   --keep           don't clean up at the end, or after a failure
#   --help           this text
#
# To run it on kind:
#
#   kind create cluster --name e2e --wait 3m
#   docker buildx build --load --provenance=false -t IMAGE_NAME .
#   kind load docker-image IMAGE_NAME --name e2e
#   scripts/e2e-cluster.sh --context kind-e2e
#
# To run it on minikube:
#
#   minikube start -p e2e --container-runtime=containerd --cpus=4 --memory=8g
#   docker buildx build --load --provenance=false -t IMAGE_NAME .
#   docker save IMAGE_NAME | minikube -p e2e image load -
#   scripts/e2e-cluster.sh --context e2e
#
# It needs kubectl, curl, jq, openssl and Helm (scripts/helm.sh).
# Exit code: 0 if all steps passed, 1 if one failed, 2 for wrong usage, 3 if there is no cluster to run on.
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"

guard_image="etcd-guard:$(sed -n 's/^ *newTag: //p' "$root/deploy/webhook/kustomization.yaml")"

usage() { sed -n "2,/^set -/{/^set -/d;s/^# \\{0,1\\}//;s/IMAGE_NAME/$guard_image/;p;}" "${BASH_SOURCE[0]}"; }
say() { printf 'e2e-cluster.sh: %s\n' "$*" >&2; }
die() { say "$*"; exit 1; }

context='' image='' keep='' only_tutorial=''
while [ $# -gt 0 ]; do
  case "$1" in
    --context | --image)
      [ -n "${2:-}" ] || { usage >&2; exit 2; }
      if [ "$1" = --context ]; then context="$2"; else image="$2"; fi
      shift
      ;;
    --keep) keep=1 ;;
    --tutorial) only_tutorial=1 ;;
    -h | --help) usage; exit 0 ;;
    *) usage >&2; exit 2 ;;
  esac
  shift
done
if [ -z "$context" ] && [ -n "$image" ]; then
  say '--image needs --context'
  exit 2
fi

case "${image##*/}" in
  '' | *:?*) ;;
  *) say "$image has neither a tag nor a digest"; exit 2 ;;
esac

# --- cleanup and summary ---

scratch='' overlay='' tls='' components='' installed='' doing='setup' results=()
# The pids of what runs in the background of a step.
running=()

# shellcheck disable=SC2317  # reached by the trap
finish() {
  local code=$?
  trap - EXIT
  set +e
  # Code 3 means "no cluster" only before the first step has passed.
  if [ "$code" -eq 3 ] && [ "${#results[@]}" -gt 0 ]; then code=1; fi
  stop_running
  if [ -n "$keep" ]; then
    [ -z "$installed" ] || say "not cleaned up: ${kubectl[*]} …"
  else
    if [ -n "$installed" ]; then
      say 'cleaning up'
      KUBECTL="${kubectl[*]}" "$root/scripts/uninstall.sh" >/dev/null 2>&1 || code=1
      story_ask delete namespace etcd e2e-injection --ignore-not-found >/dev/null 2>&1 || code=1
      story_ask delete pod e2e-elsewhere -n default --ignore-not-found --wait=false >/dev/null 2>&1
    fi
  fi
  rm -rf "$scratch" "$overlay" "$tls" "$components"
  [ "$code" -eq 3 ] || print_summary "$code"
  exit "$code"
}

stop_running() {
  local pid
  [ -z "$scratch" ] || touch "$scratch/stop"
  for pid in ${running[@]+"${running[@]}"}; do
    kill "$pid" 2>/dev/null || true
    wait "$pid" 2>/dev/null || true
  done
  running=()
}

# shellcheck disable=SC2317  # reached by the trap
print_summary() {
  local line
  printf '\n== summary\n'
  for line in ${results[@]+"${results[@]}"}; do printf '%s\n' "$line"; done
  if [ "$1" -eq 0 ]; then
    printf 'all steps passed in %d s\n' "$SECONDS"
  else
    printf 'FAIL %s (exit code %d, after %d s)\n' "$doing" "$1" "$SECONDS"
  fi
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# run_step NAME FUNCTION [ARGUMENT]...: runs the function and adds a line to the summary, with what it left in `found`.
run_step() {
  local begin=$SECONDS
  doing="$1"
  found=''
  shift
  "$@"
  results+=("$(printf 'ok   %4d s  %s%s' $((SECONDS - begin)) "$doing" "${found:+: $found}")")
}

# --- kubectl and Helm, as a reader calls them ---

# Writes a kubectl and a helm into $scratch/bin that use the cluster and the image of this run.
write_wrappers() {
  local current_kubectl helm values
  current_kubectl="$("$root/scripts/kubectl.sh")" || die 'there is no kubectl 1.21 or newer'
  helm="$("$root/scripts/helm.sh")" || die 'there is no Helm'
  case "${image##*/}" in
    '') values='' ;;
    *@sha256:*) values="image.repository=${image%@*},image.digest=${image#*@}" ;;
    *) values="image.repository=${image%:*},image.tag=${image##*:}" ;;
  esac
  mkdir "$scratch/bin"
  cat >"$scratch/bin/kubectl" <<END
#!/usr/bin/env bash
exec $(printf '%q ' "$current_kubectl" "${kubectl[@]:1}") "\$@"
END
  cat >"$scratch/bin/helm" <<END
#!/usr/bin/env bash
[ "\$1" = uninstall ] || set -- "\$@" ${values:+--set-string "$values"}
exec $(printf '%q ' "$helm" --kube-context "$context") "\$@"
END
  chmod 755 "$scratch/bin"/*
}

# run_helm ARGUMENT...: prints a Helm command and runs it in the checkout.
run_helm() {
  printf '$ helm %s\n' "$*"
  (cd "$root" && "$scratch/bin/helm" "$@" >/dev/null) || story_fail "helm $1 failed"
}

# --- the objects before and after ---

# write_inventory FILE: lists every object by kind, namespace and name, except kinds that come and go by themselves.
write_inventory() {
  local types
  types="$(story_ask api-resources --verbs=list -o name |
    grep -Ev '^(events|leases|componentstatuses)(\.|$)|\.metrics\.k8s\.io$' | paste -sd, -)"
  story_ask get "$types" -A --no-headers \
    -o 'custom-columns=K:.kind,N:.metadata.namespace,M:.metadata.name' 2>/dev/null |
    awk '{ print $1, $2, $3 }' | sort -u >"$1"
  [ -s "$1" ]
}

is_nothing_left() {
  write_inventory "$scratch/after" || return 1
  story_progress="still there: $(comm -13 "$scratch/before" "$scratch/after" | paste -sd, -)"
  [ -z "$(comm -13 "$scratch/before" "$scratch/after")" ]
}

require_unused_cluster() {
  local there
  there="$(story_ask get namespace etcd etcd-guard e2e-injection --ignore-not-found -o name)" ||
    die 'the API server does not answer'
  there="$there${there:+$'\n'}$(story_ask get validatingwebhookconfiguration etcd-guard --ignore-not-found -o name)"
  there="${there%$'\n'}"
  [ -z "$there" ] || die "this test needs a throwaway cluster, but this one already has: ${there//$'\n'/, }"
}

# prepare_folder webhook|etcd: prints the folder to apply. With --image, writes an overlay that sets the image.
prepare_folder() {
  local folder name setting
  folder="$(story_folder "$1")"
  if [ "$1" = etcd ] || [ -z "$image" ]; then
    printf '%s\n' "$folder"
    return
  fi
  case "${image##*/}" in
    *@sha256:*) name="${image%@*}" setting="digest: ${image#*@}" ;;
    *) name="${image%:*}" setting="newTag: \"${image##*:}\"" ;;
  esac
  # `bases`, for the kustomize of old kubectls.
  printf 'bases: [../%s]\nimages:\n- name: etcd-guard\n  newName: %s\n  %s\n' "$folder" "$name" "$setting" \
    >"$overlay/kustomization.yaml"
  printf '%s\n' "${overlay#"$root/"}"
}

# --- constant writes ---

# Writes numbered keys through the client Service, from any member that can be reached, and records which ones etcd
# acknowledged. A failed write is not retried, since it may have been stored.
keep_writing() {
  local number=0 member=0 key
  while [ ! -e "$scratch/stop" ]; do
    number=$((number + 1))
    key="$(printf 'e2e/%06d' "$number")"
    if story_ask exec -n etcd "etcd-$member" -c etcd -- etcdctl --endpoints=http://etcd-client:2379 \
      --command-timeout=5s put "$key" "value-$number" >/dev/null 2>&1; then
      printf '%s value-%d %s\n' "$key" "$number" "$(date +%s)" >>"$scratch/acknowledged"
    else
      printf '%s\n' "$key" >>"$scratch/unacknowledged"
      member=$(((member + 1) % 3))
    fi
  done
}

start_writing() {
  : >"$scratch/acknowledged"
  : >"$scratch/unacknowledged"
  rm -f "$scratch/stop"
  keep_writing &
  running+=($!)
  story_until 'the first write' has_written 1
}

has_written() { [ "$(wc -l <"$scratch/acknowledged")" -ge "$1" ]; }

# Stops the writes, and reads every acknowledged one back with a linearizable read.
check_no_write_is_lost() {
  local written lost
  # etcd must still accept writes.
  story_until 'writes to go on' has_written $(($(wc -l <"$scratch/acknowledged") + 3))
  touch "$scratch/stop"
  wait "${running[@]}"
  running=()
  awk '{ print $1, $2 }' "$scratch/acknowledged" | sort >"$scratch/expected"
  story_ask exec -n etcd etcd-0 -c etcd -- etcdctl get e2e/ --prefix | paste -d ' ' - - | sort >"$scratch/stored"
  lost="$(comm -23 "$scratch/expected" "$scratch/stored")"
  written="$(wc -l <"$scratch/expected")"
  [ -z "$lost" ] || story_fail "acknowledged and lost: ${lost//$'\n'/, }"
  found="$((written)) writes acknowledged, none lost; $(($(wc -l <"$scratch/unacknowledged"))) not acknowledged"
  found="$found; longest pause $(measure_longest_pause) s"
  story_say "$found"
  story_ask exec -n etcd etcd-0 -c etcd -- etcdctl del e2e/ --prefix >/dev/null
}

measure_longest_pause() {
  awk 'NR > 1 && $3 - last > most { most = $3 - last } { last = $3 } END { print most + 0 }' "$scratch/acknowledged"
}

restart_without_a_lost_write() {
  start_writing
  story_restart_etcd
  check_no_write_is_lost
}

drain_without_a_lost_write() {
  local node nodes
  start_writing
  story_announce 'kubectl drain of every node with members on it'
  nodes="$(story_ask get pods -n etcd -l app.kubernetes.io/name=etcd \
    -o 'jsonpath={range .items[*]}{.spec.nodeName}{"\n"}{end}' | sort -u)"
  for node in $nodes; do drain "$node"; done
  check_no_write_is_lost
}

# The drain of a single node never ends: an evicted member would wait for a node, and the PDB for that member.
# So the node is uncordoned as soon as the drain has cordoned it.
drain() {
  local before left
  before="$(story_ask get pods -n etcd -l app.kubernetes.io/name=etcd --field-selector="spec.nodeName=$1" \
    -o 'jsonpath={range .items[*]}{.metadata.uid}{"\n"}{end}' | sort)"
  story_say "$1 is uncordoned once it is cordoned, so that members can come back to it meanwhile"
  uncordon_once_cordoned "$1" &
  running+=($!)
  story_run drain "$1" --pod-selector=app.kubernetes.io/name=etcd --ignore-daemonsets --timeout="${story_timeout}s"
  story_until 'etcd to be steady' story_etcd_is_steady
  left="$(comm -12 <(printf '%s\n' "$before") <(story_list_uids))"
  [ -z "$left" ] || story_fail "drained, but still there: $left"
  story_say 'the drain completed unattended'
}

uncordon_once_cordoned() {
  until [ "$(story_ask get node "$1" -o 'jsonpath={.spec.unschedulable}')" = true ]; do
    [ ! -e "$scratch/stop" ] || return 0
    sleep 0.2
  done
  story_ask uncordon "$1" >/dev/null
}

# --- constant reviews ---

# keep_reviewing POD EXPECTED: sends dry-run deletes in a loop, and records whether each answer has that text.
keep_reviewing() {
  local answer
  while [ ! -e "$scratch/stop" ]; do
    answer="$(curl -sS --max-time 30 -X DELETE "$api/api/v1/namespaces/etcd/pods/$1?dryRun=All" 2>&1)" || true
    case "$answer" in
      *"$2"*) echo ok ;;
      *) printf 'FAIL %s %s: %s\n' "$(date -u +%H:%M:%SZ)" "$1" "${answer//$'\n'/ }" ;;
    esac >>"$scratch/reviews"
  done
}

# Each deletion of the leader must be refused, and each deletion of a follower allowed.
start_reviewing() {
  local leader follower
  : >"$scratch/reviews"
  rm -f "$scratch/stop"
  # Emptied before the proxy starts, or the port of an earlier proxy could be read from it.
  : >"$scratch/proxy.log"
  "${kubectl[@]}" proxy --port=0 >>"$scratch/proxy.log" 2>&1 &
  running+=($!)
  story_until 'kubectl proxy' is_proxy_serving
  leader="$(story_get_leader)"
  read -r follower _ < <(story_get_followers; echo)
  keep_reviewing "$leader" "denied the request: $leader leads" &
  running+=($!)
  keep_reviewing "$follower" '"kind": "Pod",' &
  running+=($!)
  story_until 'the first reviews' has_reviewed 10
}

is_proxy_serving() {
  local port
  port="$(sed -n 's/^Starting to serve on 127\.0\.0\.1:\([0-9]*\).*/\1/p' "$scratch/proxy.log")"
  api="http://127.0.0.1:$port"
  [ -n "$port" ]
}

has_reviewed() {
  story_progress="$(grep -v '^ok$' "$scratch/reviews" | tail -n 1 || true)"
  [ "$(wc -l <"$scratch/reviews")" -ge "$1" ]
}

check_no_review_failed() {
  local all failed
  # Connections that are still open to a deleted replica would fail only now.
  story_until 'more reviews' has_reviewed $(($(wc -l <"$scratch/reviews") + 100))
  # The loops end before the proxy, or a review in flight would count as failed.
  touch "$scratch/stop"
  wait "${running[@]:1}"
  stop_running
  all="$(wc -l <"$scratch/reviews")"
  failed="$(grep -vc '^ok$' "$scratch/reviews" || true)"
  found="$((all)) reviews, $((failed)) failed"
  story_say "$found"
  if [ "$failed" -gt 0 ]; then
    awk '$0 != "ok" && ++shown <= 5' "$scratch/reviews" >&2
    story_fail "$failed of $((all)) reviews failed"
  fi
}

list_guard_pods() {
  story_ask get pods -n etcd-guard -l app.kubernetes.io/name=etcd-guard \
    -o 'jsonpath={range .items[*]}{.metadata.name}{"\n"}{end}' | sort
}

guard_is_replaced() {
  story_progress="$(story_describe_pods etcd-guard etcd-guard)"
  [ -z "$(comm -12 <(printf '%s\n' "$1") <(list_guard_pods))" ]
}

restart_guard() {
  local before
  start_reviewing
  before="$(list_guard_pods)"
  story_announce 'etcd-guard is restarted, and every review is answered'
  story_run rollout restart -n etcd-guard deployment/etcd-guard
  story_until 'the new replicas' guard_is_replaced "$before"
  story_until 'etcd-guard' story_guard_is_ready
  check_no_review_failed
}

# --- a failed upgrade ---

image_is_missing() {
  story_progress="$(story_describe_pods etcd-guard etcd-guard)"
  case "$story_progress" in *ErrImagePull* | *ImagePullBackOff*) ;; *) return 1 ;; esac
}

upgrade_without_image() {
  local before
  start_reviewing
  before="$(list_guard_pods)"
  story_announce 'An upgrade to a missing image leaves the old replicas running, and can be undone'
  story_run set image deployment/etcd-guard -n etcd-guard etcd-guard=registry.invalid/etcd-guard:none
  story_until 'the new replica to report the missing image' image_is_missing
  story_say "$(story_describe_pods etcd-guard etcd-guard)"
  story_run rollout undo -n etcd-guard deployment/etcd-guard
  story_until 'only the earlier replicas to be left' guard_pods_are "$before"
  story_until 'etcd-guard' story_guard_is_ready
  check_no_review_failed
}

guard_pods_are() {
  story_progress="$(story_describe_pods etcd-guard etcd-guard)"
  [ "$(list_guard_pods)" = "$1" ]
}

# --- a new CA ---

read_secret_field() { story_ask get secret etcd-guard-tls -n etcd-guard -o "jsonpath={.data.$1}"; }

# Prints when each replica's certificate expires, according to its metrics.
list_certificate_expiries() {
  local pod
  for pod in $(list_guard_pods); do
    story_fetch_metrics "$pod" | awk '$1 == "etcdguard_certificate_expiry_timestamp_seconds" { print $2 }'
  done
}

count_trusted_cas() {
  story_ask get validatingwebhookconfiguration etcd-guard -o 'jsonpath={.webhooks[0].clientConfig.caBundle}' |
    base64 -d | grep -c 'BEGIN CERTIFICATE' || true
}

certificate_is_new() {
  local served
  story_progress='the Secret has no new CA'
  [ -n "$(read_secret_field 'ca\.key')" ] && [ "$(read_secret_field 'tls\.crt')" != "$1" ] || return 1
  served="$(list_certificate_expiries)"
  story_progress="served until ${served//$'\n'/ and }"
  [ "$(printf '%s\n' "$served" | wc -l)" -eq 2 ] && [ -z "$(comm -12 <(sort -u <<<"$2") <(sort -u <<<"$served"))" ]
}

renew_certificate() {
  local certificate served begin
  start_reviewing
  certificate="$(read_secret_field 'tls\.crt')"
  served="$(list_certificate_expiries)"
  story_announce 'The CA and the certificate are replaced, and every review is answered'
  begin=$SECONDS
  story_run patch secret etcd-guard-tls -n etcd-guard --type=json \
    --patch='[{"op": "remove", "path": "/data/ca.key"}]'
  story_until 'both replicas to serve a new certificate' certificate_is_new "$certificate" "$served"
  story_say "both replicas serve it after $((SECONDS - begin)) s; $(count_trusted_cas) CAs are trusted"
  [ "$(count_trusted_cas)" -eq 2 ] || story_fail 'the caBundle does not have exactly the old and the new CA'
  check_no_review_failed
}

# --- etcd-guard is down ---

guard_is_gone() {
  story_progress="$(story_describe_pods etcd-guard etcd-guard)"
  [ -z "$(list_guard_pods)" ]
}

scale_guard_to_zero() {
  local follower uid
  read -r follower _ < <(story_get_followers; echo)
  uid="$(story_get_uid "$follower")"
  story_announce 'While etcd-guard is down no member can be deleted, and everything else works'
  story_run scale deployment/etcd-guard -n etcd-guard --replicas=0
  story_until 'no replica to be left' guard_is_gone
  story_show delete pod -n etcd "$follower"
  [ "$story_code" -ne 0 ] || story_fail "$follower was deleted"
  [[ "$story_output" = *'failed calling webhook "pods.etcd-guard.io"'* ]] || story_fail 'refused for another reason'
  [ "$(story_get_uid "$follower")" = "$uid" ] || story_fail "$follower has been replaced"
  story_run exec -n etcd "$follower" -c etcd -- etcdctl put story 'written without etcd-guard'
  story_run run e2e-elsewhere -n default --image="${image:-$guard_image}" --restart=Never
  story_run delete pod -n default e2e-elsewhere --grace-period=1

  story_announce 'etcd-guard is back, and protects etcd as before'
  story_run scale deployment/etcd-guard -n etcd-guard --replicas=2
  story_until 'etcd-guard' story_guard_is_ready
  story_until 'etcd to be steady' story_etcd_is_steady
  story_until 'API servers to call etcd-guard' story_is_asked
  story_delete_leader
  story_delete_follower
}

# --- TLS ---

reinstall_etcd_with_tls() {
  local program
  story_announce 'The namespace etcd is deleted while etcd-guard runs, and etcd is installed again with TLS'
  story_run delete namespace etcd --timeout="${story_timeout}s"
  printf '$ deploy/etcd/components/tls/make-certificates.sh\n'
  KUBECTL="${kubectl[*]}" "$root/deploy/etcd/components/tls/make-certificates.sh" "$scratch/certificates" 2>&1 ||
    story_fail 'the certificates could not be made'
  # The cluster's own kubectl may not support components.
  program="$("$root/scripts/kubectl.sh")" || die 'there is no kubectl 1.21 or newer'
  tls="$(mktemp -d "$root/.release.XXXXXX")"
  printf 'resources: [../%s]\ncomponents: [../deploy/etcd/components/tls]\n' "$(story_folder etcd)" \
    >"$tls/kustomization.yaml"
  "$program" kustomize "$tls" >"$scratch/etcd-tls.yaml"
  story_run apply -f "$scratch/etcd-tls.yaml"
  story_until 'etcd' story_etcd_is_steady
  story_until 'API servers to call etcd-guard' story_is_asked
  story_delete_leader
  story_delete_follower
}

# --- injection ---

# An image with a shell and a few tools.
hello_image='docker.io/library/busybox:1.37'

# add_components NAME...: applies etcd-guard again with these components, which an old kubectl can't render.
add_components() {
  local program
  story_announce "etcd-guard gets the components: $*"
  program="$("$root/scripts/kubectl.sh")" || die 'there is no kubectl 1.21 or newer'
  [ -n "$components" ] || components="$(mktemp -d "$root/.release.XXXXXX")"
  {
    printf 'resources: [../%s]\ncomponents:\n' "$(prepare_folder webhook)"
    printf -- '- ../deploy/webhook/components/%s\n' "$@"
  } >"$components/kustomization.yaml"
  "$program" kustomize "$components" >"$scratch/components.yaml"
  story_run apply -f "$scratch/components.yaml"
  story_run rollout status -n etcd-guard deployment/etcd-guard --timeout="${story_timeout}s"
}

add_injection() {
  add_components injection
  story_until 'the caBundle of the new webhook' is_trusted_to_inject
}

is_trusted_to_inject() {
  [ -n "$(story_ask get mutatingwebhookconfiguration etcd-guard-injection \
    -o 'jsonpath={.webhooks[0].clientConfig.caBundle}')" ]
}

# print_hello_pod NAME enabled|disabled: prints a pod with that value of the label etcd-guard.io/inject.
print_hello_pod() {
  printf 'apiVersion: v1\nkind: Pod\nmetadata:\n  name: %s\n  namespace: e2e-injection\n' "$1"
  printf '  labels: {app: hello, etcd-guard.io/inject: %s}\nspec:\n  terminationGracePeriodSeconds: 1\n' "$2"
  printf '  containers:\n    - {name: main, image: "%s", command: [sleep, "86400"]}\n' "$hello_image"
}

read_injected_file() {
  local text='hello from a ConfigMap'
  story_announce 'Only a pod that asks for injection gets the file'
  story_run create namespace e2e-injection
  story_run label namespace e2e-injection etcd-guard.io/protect=enabled
  story_run create configmap hello -n e2e-injection --from-literal="hello.txt=$text"
  {
    printf 'apiVersion: etcd-guard.io/v1alpha1\nkind: EtcdGuard\nmetadata: {name: hello, namespace: e2e-injection}\n'
    printf 'spec:\n  selector: {matchLabels: {app: hello}}\n'
    printf '  inject: {files: [{configMap: hello, mountPath: /etc/config}]}\n---\n'
    print_hello_pod plain disabled
  } >"$scratch/hello.yaml"
  story_run apply -f "$scratch/hello.yaml"
  print_hello_pod asks enabled >"$scratch/asks.yaml"
  # API servers see a new webhook configuration with a delay, and create pods without injection meanwhile.
  story_until 'API servers to ask for injection' is_injected
  story_run apply -f "$scratch/asks.yaml"
  story_run wait pod/asks pod/plain -n e2e-injection --for=condition=Ready --timeout="${story_timeout}s"
  story_run exec -n e2e-injection asks -- cat /etc/config/hello.txt
  [ "$story_output" = "$text" ] || story_fail 'that is not what the ConfigMap has'
  story_show exec -n e2e-injection plain -- cat /etc/config/hello.txt
  [ "$story_code" -ne 0 ] || story_fail 'a pod that does not ask has the file'
  case "$story_output" in *'No such file'*) ;; *) story_fail 'failed for another reason' ;; esac
  story_run get pods -n e2e-injection -L etcd-guard.io/injected
  # The next step checks that it has gone.
  story_run delete namespace e2e-injection --wait=false
}

is_injected() {
  case "$(story_ask create -f "$scratch/asks.yaml" --dry-run=server -o yaml 2>/dev/null)" in
    *etcd-guard.io/injected*) ;;
    *) return 1 ;;
  esac
}

# A real kubelet makes the pod Ready only once it has the condition, and the StatefulSet controller waits for that.
roll_with_readiness_gate() {
  local pod reason='{.status.conditions[?(@.type=="etcd-guard.io/InSync")].reason}'
  story_announce 'A rolling update with the readiness gate'
  story_run patch etcdguard etcd -n etcd --type=merge --patch='{"spec": {"inject": {"readinessGate": true}}}'
  story_run patch statefulset etcd -n etcd --type=merge \
    --patch='{"spec": {"template": {"metadata": {"labels": {"etcd-guard.io/inject": "enabled"}}}}}'
  story_run rollout status -n etcd statefulset/etcd --timeout="${story_timeout}s"
  story_until 'etcd to be steady' story_etcd_is_steady
  for pod in etcd-0 etcd-1 etcd-2; do
    story_show get pod "$pod" -n etcd \
      -o 'jsonpath={.spec.readinessGates[*].conditionType} '"$reason"
    [ "$story_output" = 'etcd-guard.io/InSync HealthyVoter' ] || story_fail "$pod did not wait at the readiness gate"
  done
  story_until 'the namespace e2e-injection to go' has_none namespace e2e-injection --ignore-not-found
}

# --- the command line in etcd-guard's pod ---

# expect_command CODE TEXT ARGUMENT...: runs etcd-guard in its pod, and checks the exit code and the output.
expect_command() {
  story_show exec -n etcd-guard deploy/etcd-guard -- etcd-guard "${@:3}"
  [ "$story_code" -eq "$1" ] || story_fail "etcd-guard $3 ended with $story_code, not with $1"
  case "$story_output" in *"$2"*) ;; *) story_fail "etcd-guard $3 did not say: $2" ;; esac
}

run_commands_in_pod() {
  local leader follower node
  story_announce 'Each command runs by kubectl exec, with the permissions of etcd-guard'
  leader="$(story_get_leader)"
  read -r follower _ < <(story_get_followers; echo)
  node="$(story_ask get pod "$leader" -n etcd -o 'jsonpath={.spec.nodeName}')"
  expect_command 0 3/3 status -A
  expect_command 1 LeaderProtected check "$leader" -n etcd
  expect_command 0 Spared check "$follower" -n etcd
  story_show exec -n etcd-guard deploy/etcd-guard -- etcd-guard check "node/$node"
  [[ "$story_code" -le 1 && "$story_output" = *"$leader"* ]] || story_fail "$node was not judged"
  expect_command 0 "$leader" handoff "$leader" -n etcd --yes
  expect_command 0 "$leader" wait "$leader" -n etcd --for=deletable
  expect_command 0 QuorumAtRisk explain QuorumAtRisk
  expect_command 0 'kind: EtcdGuard' init -n etcd
  expect_command 0 'no permission to read poddisruptionbudgets' init -A
  story_until 'the status to have the new leader' story_has_other_leader "$leader"
  story_until 'etcd to be steady' story_etcd_is_steady
}

# --- auto-protect ---

# has_none ARGUMENT...: whether kubectl get finds no such object in the namespace etcd.
has_none() {
  story_progress="$(story_ask get -n etcd -o name "$@")" && [ -z "$story_progress" ]
}

has_event() { [ -n "$(story_ask get events -n etcd -o name --field-selector="reason=$1")" ]; }

wait_until_protected() {
  story_until 'etcd and its EtcdGuard' story_etcd_is_steady
  story_until 'API servers to call etcd-guard' story_is_asked
  story_delete_leader
}

# The etcd with TLS. The uninstall has removed its EtcdGuard, its label and its Role.
install_auto_protect() {
  has_none roles,rolebindings || story_fail "still there: $story_progress"
  tutorial_install
  story_announce 'An etcd without an EtcdGuard, a label or a Role is protected once etcd-guard may read Secrets'
  story_until 'the Event NeedsSecrets' has_event NeedsSecrets
  run_helm upgrade etcd-guard deploy/chart -n etcd-guard --wait --reset-then-reuse-values --set autoProtect.secrets=true
}

check_auto_protected() {
  story_until 'the Event AutoProtected' has_event AutoProtected
  story_run get events -n etcd --field-selector=source=etcd-guard,involvedObject.kind=StatefulSet
  wait_until_protected
  story_delete_follower
}

opt_out_and_in() {
  story_announce 'A StatefulSet opts out, and opts in again'
  story_run label statefulset etcd -n etcd etcd-guard.io/protect=disabled
  story_until 'its EtcdGuard to go' has_none etcdguards
  story_run label statefulset etcd -n etcd etcd-guard.io/protect-
  wait_until_protected
}

remove_namespace_label() {
  story_announce "The namespace's label is removed, and comes back"
  story_run label namespace etcd etcd-guard.io/protect-
  story_until 'the label' has_label
  wait_until_protected
}

has_label() { [ "$(story_ask get namespace etcd -o 'jsonpath={.metadata.labels.etcd-guard\.io/protect}')" = auto ]; }

scale_etcd_to_zero() {
  story_announce 'etcd is scaled to 0 and back'
  story_run scale statefulset etcd -n etcd --replicas=0
  story_until 'all pods to go' has_none pods
  story_run scale statefulset etcd -n etcd --replicas=3
  wait_until_protected
}

# --- deletion protection ---

run_tls_etcdctl() {
  local folder=/etc/etcd/server
  story_run exec -n etcd etcd-0 -c etcd -- etcdctl --endpoints=https://127.0.0.1:2379 \
    --cacert="$folder/ca.crt" --cert="$folder/tls.crt" --key="$folder/tls.key" "$@"
}

delete_statefulset() {
  story_run delete statefulset etcd -n etcd
  story_until 'its pods to go' has_none pods
}

# expect_protected ARGUMENT...: checks that deletion protection refuses this kubectl delete.
expect_protected() {
  story_show delete "$@" --wait=false
  [[ "$story_code" -ne 0 && "$story_output" = *'has deletion protection'* ]] || story_fail "not refused: delete $*"
}

recreate_statefulset() {
  local key
  story_announce 'The StatefulSet is deleted: the EtcdGuard stays, and keeps the data for the next one'
  for key in 1 2 3; do run_tls_etcdctl put "kept/$key" "$key"; done
  story_ask apply view-last-applied statefulset etcd -n etcd >"$scratch/statefulset.yaml"
  delete_statefulset
  for key in 0 1 2; do expect_protected pvc "data-etcd-$key" -n etcd; done
  expect_protected etcdguard etcd -n etcd
  expect_protected namespace etcd
  story_run apply -f "$scratch/statefulset.yaml"
  wait_until_protected
  run_tls_etcdctl get kept/ --prefix --print-value-only
  [ "$story_output" = $'1\n2\n3' ] || story_fail 'keys are lost'
}

delete_data() {
  local command
  story_announce 'After the command in the refusal the PVCs can be deleted, and the EtcdGuard goes with them'
  delete_statefulset
  expect_protected namespace etcd
  command="$(grep -o "kubectl patch etcdguard .*'" <<<"$story_output")" || story_fail 'the refusal has no command'
  eval "story_run ${command#kubectl }"
  story_until 'the protection to be lifted' may_delete pvc --all -n etcd
  story_run delete pvc --all -n etcd
  story_until 'the EtcdGuard to go' has_none pvc,etcdguards
  story_run delete namespace etcd
}

may_delete() { story_progress="$(story_ask delete "$@" --dry-run=server 2>&1)"; }

# --- repairs ---

# They have namespaces of their own and mostly wait, so they run beside the steps that don't restart etcd-guard.
start_repairs() {
  local program
  program="$("$root/scripts/kubectl.sh")" || die 'there is no kubectl 1.21 or newer'
  # With nice, or their many kubectls would starve the members on a local cluster.
  KUBECTL="$program ${kubectl[*]:1}" nice "$root/scripts/e2e-repairs.sh" \
    >"$scratch/repairs.log" 2>&1 &
  running=($!)
}

wait_for_repairs() {
  local code=0
  story_announce 'Each repair of docs/repair.md, by its commands'
  wait "${running[0]}" || code=$?
  running=()
  cat "$scratch/repairs.log"
  [ "$code" -eq 0 ] || story_fail 'a repair failed'
}

# One seed for each fault, but for the stop of etcd-guard, which the next steps need.
judge_restore() {
  story_announce 'The restore keeps its promises under random faults'
  # The repairs have installed the project's Node, unless the one in the PATH will do.
  (cd "$root" && KUBECTL="$scratch/bin/kubectl" npm run --silent judge -- --seeds 1-5) ||
    story_fail 'the restore has broken a promise'
}

# --- removal ---

uninstall() {
  printf '$ scripts/uninstall.sh\n'
  KUBECTL="${kubectl[*]}" "$root/scripts/uninstall.sh" || story_fail 'scripts/uninstall.sh failed'
}

uninstall_and_delete_leader() {
  local leader
  leader="$(story_get_leader)"
  story_announce 'After the uninstall the leader can be deleted'
  uninstall
  story_run delete pod -n etcd "$leader" --dry-run=server
}

remove_all() {
  story_announce 'Nothing is left'
  uninstall
  story_run delete namespace etcd --ignore-not-found
  check_nothing_is_left
}

check_nothing_is_left() {
  story_until 'nothing to be left' is_nothing_left
  installed=''
  found="$(wc -l <"$scratch/after" | tr -d ' ') objects, all of them there before"
  story_say "$found"
}

# --- the run ---

command -v curl >/dev/null || die 'curl is not installed'
kubectl=(kubectl --context "$context")
# shellcheck source=scripts/lib/cluster-story.sh
. "$root/scripts/lib/cluster-story.sh"
scratch="$(mktemp -d "${TMPDIR:-/tmp}/etcd-guard-e2e.XXXXXX")"
# Kustomizations refer to others by relative paths only.
if [ -n "$image" ]; then overlay="$(mktemp -d "$root/.release.XXXXXX")"; fi

# shellcheck source=scripts/lib/tutorial.sh
. "$root/scripts/lib/tutorial.sh"

if [ -n "$context" ]; then
  command -v kubectl >/dev/null || die 'kubectl is not installed'
  require_unused_cluster
else
  say 'no cluster: this test needs a throwaway Kubernetes cluster, named by --context.'
  usage | sed -n '/^To run it on kind/,/--context e2e$/p' >&2
  exit 3
fi
version="$(story_ask version -o json | sed -n '/serverVersion/,$s/.*"gitVersion": "\(.*\)".*/\1/p')"
nodes="$(story_ask get nodes -o name | wc -l | tr -d ' ')"
story_say "Kubernetes $version, $nodes node(s)"
has_one_node() { [ "$nodes" -eq 1 ]; }

# Auto-protect, deletion protection and the tutorial need admission policies, which came with Kubernetes 1.30.
has_policies=''
if story_ask get validatingadmissionpolicies.v1.admissionregistration.k8s.io >/dev/null 2>&1; then has_policies=1; fi
[ -n "$has_policies" ] || [ -z "$only_tutorial" ] || die 'the tutorial needs Kubernetes 1.30 or newer'

install_with_kustomize() {
  story_install_guard "$(prepare_folder webhook)"
  story_install_etcd "$(prepare_folder etcd)"
}

write_inventory "$scratch/before"
write_wrappers
installed=1
if [ -n "$only_tutorial" ]; then
  run_step 'tutorial: Helm installs etcd-guard' tutorial_install
  run_rest_of_tutorial
  exit 0
fi

run_step 'two kubectl apply -k install etcd-guard and etcd' install_with_kustomize
run_step 'a key is written' story_write
run_step 'deleting the leader is refused' story_delete_leader
# The tutorial covers these three, and the drain of a single node.
if [ -z "$has_policies" ]; then
  run_step 'a follower is deleted and comes back' story_delete_follower
  run_step 'only one of two followers is deleted' story_delete_two_followers
  run_step 'evicting the leader moves leadership first' story_evict_leader
fi
if [ -z "$has_policies" ] || ! has_one_node; then run_step 'each node is drained' drain_without_a_lost_write; fi
run_step 'rolling restart of etcd' restart_without_a_lost_write
run_step 'the key is still there' story_read_back
# Before etcd-guard is restarted, which resets its counters.
run_step 'Events report the denial' story_check_events
run_step 'metrics count the denial' story_check_metrics
run_step 'the commands run by kubectl exec' run_commands_in_pod
run_step 'rolling restart of etcd-guard' restart_guard
run_step 'an upgrade to a missing image' upgrade_without_image
run_step 'renewal of the certificate' renew_certificate
run_step 'etcd-guard is scaled to 0 and back' scale_guard_to_zero
run_step 'the component injection is added' add_injection
run_step 'a container reads an injected file' read_injected_file
run_step 'a rolling update waits for the readiness gate' roll_with_readiness_gate
run_step "etcd's namespace is deleted, and etcd comes back with TLS" reinstall_etcd_with_tls
run_step 'after the uninstall the leader can be deleted' uninstall_and_delete_leader
if [ -n "$has_policies" ]; then
  # The tutorial's installation also serves the next steps, which end with the namespace etcd deleted.
  run_step "after the tutorial's helm install, auto-protect asks for Secrets" install_auto_protect
  run_step 'the repairs start in the background' start_repairs
  run_step 'auto-protect protects an etcd with TLS' check_auto_protected
  run_step 'a StatefulSet opts out of auto-protect' opt_out_and_in
  run_step 'auto-protect puts the label back' remove_namespace_label
  run_step 'auto-protect lets etcd stop and start' scale_etcd_to_zero
  run_step 'deletion protection keeps the data of a deleted etcd' recreate_statefulset
  run_step 'after the printed command the data can be deleted' delete_data
  run_step 'the repairs finish, with TLS and without' wait_for_repairs
  run_step 'the judge of the restore' judge_restore
  run_rest_of_tutorial
else
  results+=('left out     the repairs, the tutorial, auto-protect and deletion protection: they need Kubernetes 1.30')
  run_step 'removing it all leaves nothing behind' remove_all
fi
