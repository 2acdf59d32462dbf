# shellcheck shell=bash
# A walkthrough of deploy and deploy/etcd on any cluster: install both, see denied and allowed requests, and
# query the denials in Prometheus. Every step prints its kubectl commands, checks the outcome, and exits with code 1 if
# that is wrong. Sourced; the caller sets
#
#   root       the repository
#   kubectl    an array: the program and the arguments that choose the cluster
#
# and may set story_namespace, story_guard, story_statefulset (each etcd) and story_timeout (300 s), the limit of
# one wait. To run it on a cluster of yours, whose nodes must be able to pull etcd-guard's image:
#
#   root=$PWD
#   kubectl=(kubectl --context my-cluster)
#   . scripts/lib/cluster-story.sh
#   story_require_kubernetes
#   story_install_guard deploy                      # or a folder of yours, such as an overlay with your registry
#   story_wait_for_guard
#   story_install_etcd deploy/etcd
#   story_tell
#   story_remove                                    # etcd-guard, all EtcdGuards, and the namespace etcd with its data

: "${root:?}" "${kubectl:?}"
: "${story_namespace:=etcd}" "${story_guard:=etcd}" "${story_statefulset:=etcd}" "${story_timeout:=300}"

story_step=0
# How many of the walkthrough's own commands were denied.
story_denials=0
story_query="sum by (operation, reason) (etcdguard_denials_total{namespace=\"$story_namespace\"}) > 0"

story_say() { printf '# %s\n' "$*"; }

story_announce() {
  story_step=$((story_step + 1))
  printf '\n%d. %s\n' "$story_step" "$*"
}

# story_fail TEXT: prints the failure and the state of the cluster, and exits.
story_fail() {
  {
    printf '%s: %s\n' "${0##*/}" "$*"
    story_ask get pods -n etcd-guard -o wide
    story_ask get pods,etcdguards -n "$story_namespace" -o wide
    story_ask get events -n "$story_namespace" --sort-by=.lastTimestamp | tail -n 15
  } >&2 2>&1 || true
  exit 1
}

# story_ask VERB ARGUMENT...: runs kubectl, with flags that override the defaults in ~/.kube/kuberc.
story_ask() {
  case "$1" in
    apply) set -- "$@" --server-side=false --force-conflicts=false ;;
    delete) set -- "$@" --interactive=false ;;
  esac
  "${kubectl[@]}" "$@"
}

# story_quote ARGUMENT...: prints each argument after a space, quoted if a shell would interpret it.
story_quote() {
  local argument quote="'\\''"
  for argument in "$@"; do
    case "$argument" in
      '' | *[!A-Za-z0-9_./:=,@-]*) argument=${argument//\'/$quote} && printf " '%s'" "$argument" ;;
      *) printf ' %s' "$argument" ;;
    esac
  done
}

# story_show ARGUMENT...: prints a kubectl command and runs it. Sets story_output and story_code.
story_show() {
  printf '$ kubectl%s\n' "$(story_quote "$@")"
  story_code=0
  story_output="$(story_ask "$@" 2>&1)" || story_code=$?
  if [ -n "$story_output" ]; then printf '%s\n' "$story_output"; fi
  # kubectl may log even when it succeeds, and its log lines are not part of the answer.
  story_output="$(sed -E '/^[EIW][0-9]{4} [0-9:.]+ +[0-9]+ [a-z_]+\.go:[0-9]+] /d' <<<"$story_output")"
}

story_run() {
  story_show "$@"
  [ "$story_code" -eq 0 ] || story_fail "kubectl $1 failed with exit code $story_code"
}

# story_until WHAT COMMAND...: retries the command until it succeeds. The command may report its progress in
# story_progress. If one of the walkthrough's pods is in a crash loop, the wait ends with that pod's last log lines.
story_until() {
  local what="$1" deadline=$((SECONDS + story_timeout)) said='' next_check=$SECONDS
  shift
  story_progress=''
  until "$@"; do
    if [ "$story_progress" != "$said" ]; then
      story_say "waiting for $what: $story_progress"
      said="$story_progress"
    fi
    if [ "$SECONDS" -ge "$next_check" ]; then
      story_fail_on_crash_loop "$what"
      next_check=$((SECONDS + 5))
    fi
    [ "$SECONDS" -lt "$deadline" ] || story_fail "waited $story_timeout s for $what: $story_progress"
    sleep 1
  done
}

# story_fail_on_crash_loop WHAT: fails the wait for WHAT if a pod is in a crash loop, that is, the kubelet has started
# it at least three times and is backing off.
story_fail_on_crash_loop() {
  local namespace pod
  read -r namespace pod < <(
    story_ask get pods -A -l 'app.kubernetes.io/name in (etcd, etcd-guard, prometheus)' -o 'jsonpath={range .items[*]}{.metadata.namespace}{"|"}{.metadata.name}{"|"}{.status.containerStatuses[*].state.waiting.reason}{"|"}{.status.containerStatuses[*].restartCount}{"\n"}{end}' 2>/dev/null |
      awk -F'|' -v own="$story_namespace" '
        ($1 == own || $1 == "etcd-guard") && $3 ~ /CrashLoopBackOff/ &&
          $4 ~ /([2-9]|[1-9][0-9])( |$)/ && !found++ { print $1, $2 }'
  ) || return 0
  printf '%s: the last log lines of %s:\n' "${0##*/}" "$pod" >&2
  story_ask logs -n "$namespace" "$pod" --all-containers --previous --tail=20 >&2 || true
  story_fail "$pod is in a crash loop; giving up on waiting for $1"
}

# --- the state of the cluster ---

# story_require_kubernetes: exits if the server is too old. kubectl would install only a part of etcd-guard there.
story_require_kubernetes() {
  local minor
  minor="$(story_ask get --raw /version | sed -n 's/.*"minor": *"\([0-9][0-9]*\).*/\1/p')"
  if [ -n "$minor" ] && [ "$minor" -lt 30 ]; then
    printf '%s: etcd-guard needs Kubernetes 1.30 or newer, but this cluster has 1.%s\n' "${0##*/}" "$minor" >&2
    exit 1
  fi
}

# story_describe_pods NAMESPACE APP: prints in one line why each pod waits, or whether it is ready.
story_describe_pods() {
  story_ask get pods -n "$1" -l "app.kubernetes.io/name=$2" -o 'jsonpath={range .items[*]}{.metadata.name}{"|"}{.status.containerStatuses[*].state.waiting.reason}{"|"}{.status.conditions[?(@.type=="Ready")].status}{"\n"}{end}' |
    awk -F'|' '{
      state = $2
      if (state == "") state = $3 == "True" ? "ready" : "not ready"
      printf "%s%s %s", (NR == 1 ? "" : ", "), $1, state
    }'
}

story_get_leader() { story_ask get etcdguard "$story_guard" -n "$story_namespace" -o 'jsonpath={.status.leader}'; }

# story_get_followers: prints the pod names in one line.
story_get_followers() {
  story_ask get etcdguard "$story_guard" -n "$story_namespace" \
    -o 'jsonpath={.status.members[?(@.role=="Follower")].pod}'
}

# story_get_uid POD: prints nothing if there is no such pod.
story_get_uid() {
  story_ask get pod "$1" -n "$story_namespace" --ignore-not-found -o 'jsonpath={.metadata.uid}'
}

story_list_uids() {
  story_ask get pods -n "$story_namespace" -l app.kubernetes.io/name=etcd \
    -o 'jsonpath={range .items[*]}{.metadata.uid}{"\n"}{end}' | sort
}

# Whether the Deployment's new pods serve, its old ones are gone, and the caBundle is written.
story_guard_is_ready() {
  local generation observed wanted updated available all terminating bundle
  IFS='|' read -r generation observed wanted updated available all < <(
    story_ask get deployment etcd-guard -n etcd-guard -o 'jsonpath={.metadata.generation}|{.status.observedGeneration}|{.spec.replicas}|{.status.updatedReplicas}|{.status.availableReplicas}|{.status.replicas}{"\n"}'
  ) || return 1
  story_progress="$(story_describe_pods etcd-guard etcd-guard)"
  [ "$generation" = "$observed" ] && [ "$wanted" = "$updated" ] && [ "$wanted" = "$available" ] &&
    [ "$wanted" = "$all" ] || return 1
  # The status omits terminating pods. They still answer requests, and would take their counters with them.
  terminating="$(story_ask get pods -n etcd-guard -l app.kubernetes.io/name=etcd-guard \
    -o 'jsonpath={.items[*].metadata.deletionTimestamp}')" || return 1
  story_progress='the old pods are terminating'
  [ -z "$terminating" ] || return 1
  bundle="$(story_ask get validatingwebhookconfiguration etcd-guard \
    -o 'jsonpath={.webhooks[0].clientConfig.caBundle}')"
  story_progress='the caBundle is not written yet'
  [ -n "$bundle" ]
}

# Whether all pods are ready and of one revision, and etcd-guard sees a leader and as many healthy voters.
story_etcd_is_steady() {
  local wanted ready current update leader healthy voters allowed
  IFS='|' read -r wanted ready current update < <(
    story_ask get statefulset "$story_statefulset" -n "$story_namespace" -o 'jsonpath={.spec.replicas}|{.status.readyReplicas}|{.status.currentRevision}|{.status.updateRevision}{"\n"}'
  ) || return 1
  story_progress="$(story_describe_pods "$story_namespace" etcd)"
  [ "$wanted" = "$ready" ] && [ "$current" = "$update" ] || return 1
  IFS='|' read -r leader healthy voters < <(
    story_ask get etcdguard "$story_guard" -n "$story_namespace" -o 'jsonpath={.status.leader}|{.status.healthyVoters}|{.status.voters}{"\n"}'
  ) || return 1
  story_progress="etcd-guard sees ${healthy:-0} of ${voters:-0} healthy, leader: ${leader:-none}"
  [ -n "$leader" ] && [ "$healthy" = "$wanted" ] && [ "$voters" = "$wanted" ] || return 1
  # The API server checks an eviction against the PDB after etcd-guard has allowed it.
  allowed="$(story_ask get poddisruptionbudget etcd -n "$story_namespace" -o 'jsonpath={.status.disruptionsAllowed}')"
  story_progress="the PDB allows ${allowed:-none}"
  [ "${allowed:-0}" -gt 0 ]
}

# story_pod_is_back POD OLD_UID: whether another pod of that name is ready.
story_pod_is_back() {
  local uid ready
  IFS='|' read -r uid ready < <(
    story_ask get pod "$1" -n "$story_namespace" --ignore-not-found -o 'jsonpath={.metadata.uid}|{.status.conditions[?(@.type=="Ready")].status}{"\n"}'
  ) || return 1
  story_progress="$(story_describe_pods "$story_namespace" etcd)"
  [ -n "$uid" ] && [ "$uid" != "$2" ] && [ "$ready" = True ]
}

story_wait_until_back() {
  story_until "$1 to be back" story_pod_is_back "$1" "$2"
  story_until 'etcd to be steady' story_etcd_is_steady
  story_say "$1 is back, and all members are healthy"
}

# --- installing ---

# story_install_guard FOLDER: relative to the repository, such as deploy.
story_install_guard() {
  story_announce 'Install etcd-guard'
  (cd "$root" && story_run apply -k "$1") || exit 1
}

story_wait_for_guard() {
  story_until 'etcd-guard' story_guard_is_ready
  story_say "$(story_describe_pods etcd-guard etcd-guard)"
}

# story_install_etcd FOLDER: the same for etcd; waits until it is steady and protected.
story_install_etcd() {
  story_announce 'Install an etcd with its EtcdGuard'
  (cd "$root" && story_run apply -k "$1") || exit 1
  story_until 'etcd' story_etcd_is_steady
  story_until 'API servers to call etcd-guard' story_is_asked
}

# API servers take a moment to see a webhook configuration. A dry run changes nothing either way.
story_is_asked() {
  local answer
  answer="$(story_ask delete pod "$(story_get_leader)" -n "$story_namespace" --dry-run=server 2>&1)" || true
  story_progress="$answer"
  case "$answer" in *'denied the request: '*) ;; *) return 1 ;; esac
}

# --- deletions, evictions and restarts ---

story_write() {
  story_written="written $(date -u +%Y-%m-%dT%H:%M:%SZ)"
  story_announce 'Write a key'
  story_run exec -n "$story_namespace" "$story_statefulset-0" -- etcdctl put story "$story_written"
}

story_read_back() {
  story_announce 'The key is still there'
  story_run exec -n "$story_namespace" "$story_statefulset-1" -- etcdctl get story --print-value-only
  case "$story_output" in *"$story_written"*) ;; *) story_fail "that is not \"$story_written\"" ;; esac
}

story_show_leader() {
  story_announce 'Who leads?'
  story_run get etcdguards -n "$story_namespace"
}

story_delete_leader() {
  local leader uid
  leader="$(story_get_leader)"
  uid="$(story_get_uid "$leader")"
  story_announce 'The leader cannot be deleted'
  story_show delete pod -n "$story_namespace" "$leader"
  story_expect_refusal "$leader" "$leader leads" "$uid"
}

# story_expect_refusal POD TEXT UID: checks that the last command was denied with TEXT, and that the pod still exists.
story_expect_refusal() {
  local left
  [ "$story_code" -ne 0 ] || story_fail "$1 was deleted"
  case "$story_output" in
    *"denied the request: $2"*) ;;
    *) story_fail "the command failed, but not with the denial \"$2\"" ;;
  esac
  left="$(story_ask get pod "$1" -n "$story_namespace" -o 'jsonpath={.metadata.uid}{.metadata.deletionTimestamp}')"
  [ "$left" = "$3" ] || story_fail "$1 was refused, but has been deleted or replaced"
  story_denials=$((story_denials + 1))
  story_say "$1 is still there"
}

story_delete_follower() {
  local follower uid
  read -r follower _ < <(story_get_followers; echo)
  uid="$(story_get_uid "$follower")"
  story_announce 'A follower can be deleted'
  # kubectl might mistake the new pod for the old one, and wait forever.
  story_run delete pod -n "$story_namespace" "$follower" --wait=false
  story_wait_until_back "$follower" "$uid"
}

# Applies to three members only; five can spare two.
story_delete_two_followers() {
  local first second more first_uid second_uid
  read -r first second more < <(story_get_followers; echo)
  [ -z "$more" ] || return 0
  first_uid="$(story_get_uid "$first")"
  second_uid="$(story_get_uid "$second")"
  story_announce 'Two followers cannot be deleted at once'
  story_show delete pod -n "$story_namespace" "$first" "$second" --wait=false
  case "$story_output" in *"pod \"$first\""*deleted*) ;; *) story_fail "$first was not deleted" ;; esac
  story_expect_refusal "$second" "$second" "$second_uid"
  story_wait_until_back "$first" "$first_uid"
}

# Evicts one pod as kubectl drain and autoscalers do; a drain of the only node would never end.
story_evict_leader() {
  local leader uid eviction
  leader="$(story_get_leader)"
  uid="$(story_get_uid "$leader")"
  story_announce 'Evicting the leader, as a drain does, moves leadership first'
  eviction='{"apiVersion":"policy/v1","kind":"Eviction",'
  eviction+="\"metadata\":{\"name\":\"$leader\",\"namespace\":\"$story_namespace\"}}"
  printf "$ echo '%s' |\n" "$eviction"
  story_evict "$leader" "$eviction"
  story_until 'another leader' story_has_other_leader "$leader"
  story_say "$(story_get_leader) leads, and $leader goes"
  story_wait_until_back "$leader" "$uid"
}

# story_evict POD EVICTION: retries while the PDB has not caught up, as a drain does.
story_evict() {
  local deadline=$((SECONDS + story_timeout))
  while :; do
    story_show create --raw "/api/v1/namespaces/$story_namespace/pods/$1/eviction" -f - <<<"$2"
    [ "$story_code" -ne 0 ] || return 0
    case "$story_output" in *'Cannot evict pod'*) ;; *) story_fail "the eviction of $1 was refused" ;; esac
    [ "$SECONDS" -lt "$deadline" ] || story_fail "the PDB refused for $story_timeout s"
    sleep 5
  done
}

story_has_other_leader() {
  local leader
  leader="$(story_get_leader)"
  story_progress="${leader:-nobody} leads"
  [ -n "$leader" ] && [ "$leader" != "$1" ]
}

story_restart_etcd() {
  local before left
  before="$(story_list_uids)"
  story_announce 'A rolling restart finishes unattended'
  story_run rollout restart -n "$story_namespace" "statefulset/$story_statefulset"
  story_until 'the new revision' story_is_another_revision "$before"
  story_until 'etcd to be steady' story_etcd_is_steady
  left="$(comm -12 <(printf '%s\n' "$before") <(story_list_uids))"
  [ -z "$left" ] || story_fail "not every pod was replaced: $left"
  story_say 'every pod was replaced'
}

# story_is_another_revision UIDS: succeeds if none of these pods is left.
story_is_another_revision() {
  story_progress="$(story_describe_pods "$story_namespace" etcd)"
  [ -z "$(comm -12 <(printf '%s\n' "$1") <(story_list_uids))" ]
}

# --- Events and Prometheus ---

story_check_events() {
  story_announce 'Events report the denials'
  story_run get events -n "$story_namespace" --field-selector=involvedObject.kind=Pod,source=etcd-guard \
    -o=custom-columns=POD:.involvedObject.name,TYPE:.type,REASON:.reason,COUNT:.count
  case "$story_output" in *LeaderProtected*) ;; *) story_fail 'the refusal of the leader left no Event' ;; esac
}

# Prints the log line of each denial that the replicas have counted, so without dry runs.
story_list_logged_denials() {
  story_ask logs -n etcd-guard -l app.kubernetes.io/name=etcd-guard --tail=-1 |
    awk -v in_namespace="\"namespace\":\"$story_namespace\"" \
      '/"msg":"decided"/ && /"decision":"deny"/ && !/"dryRun":true/ && index($0, in_namespace)'
}

# Reads log lines of denials, and prints their numbers as promtool prints the result of story_query.
story_count_denials() {
  sed -n 's/.*"operation":\("[a-z]*"\).*"reason":\("[A-Za-z]*"\).*/{operation=\1, reason=\2}/p' |
    awk '{ count[$0]++ } END { for (labels in count) print labels, "=>", count[labels] }' | sort
}

# story_query_prometheus story_ask|story_run: runs story_query in Prometheus' pod, with that function as kubectl.
story_query_prometheus() {
  "$1" exec -n etcd-guard deployment/prometheus -- promtool query instant http://127.0.0.1:9090 "$story_query"
}

# story_prometheus_counts EXPECTED: a new Prometheus has yet to scrape, and an old one may still count former replicas.
story_prometheus_counts() {
  local counted
  story_progress='it does not answer queries'
  counted="$(story_query_prometheus story_ask 2>/dev/null | sed -n 's/ @\[.*//p' | sort)" || return 1
  story_progress="it counts ${counted:-nothing}, but the replicas have logged $1"
  story_progress="${story_progress//$'\n'/; }"
  [ "$counted" = "$1" ]
}

# The number of denials varies, because the StatefulSet controller retries during the rolling restart. The replicas'
# logs tell its denials from those of the walkthrough's commands.
story_check_prometheus() {
  local denials own retries controller='"user":"system:serviceaccount:kube-system:statefulset-controller"'
  story_announce 'Prometheus counts the denials'
  (cd "$root" && story_run apply -f deploy/example-prometheus.yaml) || exit 1
  story_run rollout status -n etcd-guard deployment/prometheus --timeout="${story_timeout}s"
  denials="$(story_list_logged_denials)" || story_fail "the logs of etcd-guard can't be read"
  read -r own retries < <(
    awk -v controller="$controller" '
      index($0, controller) { retries++; next }
      NF { own++ }
      END { print own + 0, retries + 0 }' <<<"$denials"
  )
  [ "$own" -eq "$story_denials" ] ||
    story_fail "$story_denials commands were denied, but the replicas have logged $own such denials"
  story_until 'Prometheus' story_prometheus_counts "$(story_count_denials <<<"$denials")"
  story_query_prometheus story_run
  story_say "the replicas have logged the same denials:" \
    "$own for the commands above, and $retries for the StatefulSet controller"
}

story_print_query_url() {
  local encode='s/ /%20/g; s/"/%22/g; s/(/%28/g; s/)/%29/g; s/,/%2C/g; s/=/%3D/g; s/>/%3E/g; s/{/%7B/g; s/}/%7D/g'
  printf 'http://127.0.0.1:9090/graph?g0.expr=%s\n' "$(sed "$encode" <<<"$story_query")"
}

# --- the whole walkthrough ---

# story_tell: runs all steps after the installation. etcd must be steady, and etcd-guard's pods must be new,
# because they count the denials since their start.
story_tell() {
  story_write
  story_show_leader
  story_delete_leader
  story_delete_follower
  story_delete_two_followers
  story_evict_leader
  story_restart_etcd
  story_read_back
  story_check_events
  story_check_prometheus
}

# story_remove: removes etcd-guard, and this etcd with its data.
story_remove() {
  KUBECTL="${kubectl[*]}" "$root/scripts/uninstall.sh" || story_fail 'etcd-guard was not removed completely'
  story_run delete namespace "$story_namespace" --ignore-not-found
}
