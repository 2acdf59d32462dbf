# shellcheck shell=bash
# What the scenes of scripts/e2e-repairs.sh are made of.
# shellcheck disable=SC2016,SC2034,SC2154  # programs for jq and other shells; variables of scripts/e2e-repairs.sh

kubectl() { env "${program[@]}" "$@"; }
k() { kubectl -n "$namespace" "$@"; }
get() { k get "${@:2}" -o "jsonpath=$1"; }
# shellcheck disable=SC2086  # a list of flags
ctl() { k exec -i "$1" -- etcdctl $options "${@:2}"; }
retry() { local _; for _ in {1..120}; do "$@" 2>/dev/null && return; sleep 2; done; "$@"; }
prints() { output="$("${@:2}" 2>&1)" || true; [[ "$output" = *"$1"* ]]; }
await() { retry prints "$@" || die "not \"$1\", but: $output"; }

# --- the page and the script ---

print_block() { sed -n "/^ *\`\`\`sh $1\$/,/^ *\`\`\`\$/{/\`\`\`/!p;}" "$root/docs/repair.md" | grep .; }

# The page's command, by the script that builds and runs it.
etcd-guard() {
  [ "$1 $3" = 'restore -n' ] || die "an unknown command: etcd-guard $*"
  "$script" "$4" "$2" "${@:5}"
}

# follow BLOCK [WORD=VALUE]...: runs a block of the page, with its words in capitals replaced.
follow() {
  local block pair
  say "docs/repair.md: $*"
  block="$(print_block "$1")" || die "docs/repair.md has no block $1"
  for pair in "NS=$namespace" "NAME=$name" "etcdctl=etcdctl $options" "${@:2}"; do block="${block//${pair%%=*}/${pair#*=}}"; done
  eval "$block"
}

# restore CODE TEXT [ARGUMENT]...: scripts/restore.sh ends with that code, and prints that text.
restore() {
  local code=0
  say "restore.sh ${*:3}"
  bash -c 'export RESTORE_PID=$$; exec "$@"' bash "$script" "$namespace" "$name" "${@:3}" >said 2>&1 || code=$?
  cat said
  [ "$code" -eq "$1" ] || die "exit code $code, not $1"
  has_said "$2"
}

has_said() { grep -qE -- "$1" said || die "it has not said: $1"; }

# Prints what a restore leaves as it was. A generation counts each change of a spec. A pod that has been crashing may
# be a new one.
describe_objects() {
  k get statefulsets,etcdguards,pods,pvc -o json | jq -c '.items[] | [.metadata | .name, .deletionTimestamp, .annotations] +
    [if .kind == "Pod" then .spec.containers else .metadata | .uid, .generation end]'
}

are_objects_as_before() { output="$(diff <(echo "$before") <(describe_objects))"; }
list_pod_uids() { get '{.items[*].metadata.uid}' pods "$name"-{0,1,2}; }

list_processes() { get '{.items[*].status.containerStatuses[*].state}' pods "$name"-{0,1,2}; }

# refuse TEXT [ARGUMENT]...: scripts/restore.sh refuses with that text, and the members run on.
refuse() {
  local processes
  processes="$(list_processes)"
  restore 1 "$@"
  [ "$(list_processes)" = "$processes" ] || die 'it has refused, but stopped a member'
}

# with_fault CASES COMMAND...: runs the command with a kubectl that has these branches of a `case` on its arguments.
with_fault() {
  printf '%s\n' "real() { $(printf '%q ' "${program[@]}") \"\$@\"; }" "case \"\$*\" in $1 ;; *) real \"\$@\" ;; esac" >faulty
  KUBECTL='bash faulty' "${@:2}"
}

# interrupt_after PATTERN COMMAND...: once, and by SIGTERM, since a background job ignores SIGINT.
interrupt_after() {
  touch armed
  with_fault '*--dry-run*) real "$@" ;; '"$1"') real "$@" || exit; ! rm armed 2>/dev/null || kill "$RESTORE_PID"' "${@:2}"
}

# paste_replacement POD: runs the command that etcd-guard prints when it refuses to delete the pod's PVC.
paste_replacement() {
  await $'Next: to replace the member and its volume:\n' follow refusal "PVC=data-$1"
  # etcd changes its member list only once all members have been connected for five seconds.
  sleep 5
  eval "$(sed -n '/^Next: to replace/{n;p;}' <<<"$output")" || die 'the command of the refusal'
}

# --- the state of etcd ---

is_guarded() {
  output="$(k delete pod "$name"-{0,1,2} --dry-run=server 2>&1)" || true
  [[ "$output" = *' leads '* && "$(grep -c '^pod .* deleted' <<<"$output")" -eq 2 ]]
}

# Waits until the rollout has ended, the leader is protected, and either follower could be deleted.
settle() {
  k rollout status "statefulset/$name" --timeout=10m >/dev/null || die 'the rollout does not end'
  retry is_guarded || die "etcd is not healthy and guarded: $output"
}

put_keys() { { echo; seq -f "put kept/$1-%g yes" 100; echo; echo; } | ctl "$name-0" txn >/dev/null; }
write_keys() { retry put_keys "$1"; keys=$((keys + 100)); }
field() { ctl "${@:2}" -w fields | sed -n "s/^\"$1\" : //p"; }
member_id() { printf %x "$(field MemberID "$1" endpoint status)"; }
peer_url() { echo "http://$1.etcd.$namespace.svc:2380"; }

check_keys() {
  local pod count hashes=''
  settle
  for pod in "$name"-{0,1,2}; do
    count="$(retry field Count "$pod" get kept/ --prefix --limit=1)"
    [ "$count" = "$keys" ] || die "$pod has $count of $keys keys"
    # Not with --cluster: a member may reject the token that another has just issued.
    hashes+="$(retry field Hash "$pod" endpoint hashkv) "
  done
  [ "$(grep -oE '[0-9]+' <<<"$hashes" | uniq -c | awk '{ print $1 }')" = 3 ] || die "there are not three equal hashes: $hashes"
}

# --- installing and breaking it ---

# install [POD [SET]]: applies the manifests of stdin, with the specs of the pod and the StatefulSet changed by these
# programs of jq. Probes come sooner, a member that ignores SIGTERM is killed sooner, and all members fit on two
# processors. The sidecar can kill etcd and damage its files. `scripted` starts etcd by test/fixtures/repairs/start.sh.
install() {
  sed -e "s/^  namespace: etcd\$/  namespace: $namespace/; s/\.etcd\.etcd\.svc/.etcd.$namespace.svc/" \
    -e 's/cpu: 100m/cpu: 20m/; s/periodSeconds: 5$/periodSeconds: 2/; s/GracePeriodSeconds: 30$/GracePeriodSeconds: 2/' |
    k create --dry-run=client --validate=false -o json -f - | jq --arg image "${ETCD_IMAGE:-}" --arg namespace "$namespace" '
      def sidecar: .shareProcessNamespace = true | .containers += [.containers[0] |
        {name: "sidecar", image: "busybox:1.37-musl", command: ["/bin/busybox", "sleep", "86400"], securityContext, volumeMounts}];
      def setting($name; $value): .containers[0].env |= map(select(.name != $name)) + [{$name, $value}];
      def scripted: .volumes += [{name: "shell", emptyDir: {}}, {name: "scripts", configMap: {name: "scripts", defaultMode: 493}}] |
        .containers[0] |= (.command = ["/scripts/start.sh"] | .volumeMounts += [("shell", "scripts") | {name: ., mountPath: "/\(.)"}]) |
        .initContainers = [.containers[0] |
          {name: "shell", image: "busybox:1.37-musl", command: ["/bin/busybox", "cp", "/bin/busybox", "/shell"], securityContext, volumeMounts}];
      def pulled($image; $imagePullPolicy): .containers[0] += {$image, $imagePullPolicy};
      def image: if $image == "" or .name == "sidecar" then . else . + {$image, imagePullPolicy: "Never"} end;
      if .kind == "Namespace" then .metadata.name = $namespace
      elif .kind == "EtcdGuard" then .spec.policy.deletionProtection = true
      elif .kind == "StatefulSet" then .spec.template.spec |= (.containers |= map(image) | '"${1:-.}"') | .spec |= ('"${2:-.}"')
      else . end' |
    k apply --validate=false -f -
  settle
  write_keys first
}

install_plain() { install "$@" < <(kubectl kustomize "$root/deploy/etcd"); }
create_scripts() { k create configmap scripts --from-file="$root/test/fixtures/repairs"; }
find_image() { echo "${ETCD_IMAGE:-$(kubectl kustomize "$root/deploy/etcd" | sed -n 's/^ *image: //p')}"; }
make_certificates() { NAMESPACE="$namespace" "$root/deploy/etcd/components/tls/make-certificates.sh" "$@"; }
patch_guard() { k patch etcdguard "$name" --type=merge -p "{\"spec\":$1}"; }
set_strategy() { k patch statefulset etcd --type=merge -p "{\"spec\":{\"updateStrategy\":$1}}"; }
in_data() { k exec "$1" -c sidecar -- /bin/busybox sh -ec "cd /var/lib/etcd/data; $2"; }
# crash POD [COMMAND]: kills etcd. It does not start again while its data directory has a folder `proxy`.
crash() { in_data "$1" "mkdir proxy; kill -9 \$(pidof etcd); ${2:-}"; }

enable_login() {
  ctl "$name-0" user add "root:$1"
  ctl "$name-0" user grant-role root root
  k create secret generic etcd-login --from-literal=username=root --from-literal=password="$1"
  k create role login --verb=get --resource=secrets --resource-name=etcd-login
  k create rolebinding login --role=login --serviceaccount=etcd-guard:etcd-guard
  ctl "$name-0" auth enable
  patch_guard '{"members":{"auth":{"secretName":"etcd-login"}}}'
}

put_megabyte() { head -c 750000 /dev/urandom | base64 | ctl "$name-0" put "$1" >/dev/null; }

# raise_corrupt_alarm POD: by etcd's HTTP gateway, as etcdctl has no command for it.
raise_corrupt_alarm() {
  k exec "$1" -c sidecar -- /bin/busybox wget -q -O - http://127.0.0.1:2379/v3/maintenance/alarm \
    --post-data "{\"action\":\"ACTIVATE\",\"alarm\":\"CORRUPT\",\"memberID\":\"$(field MemberID "$1" endpoint status)\"}"
}

is_recorded_behind() {
  k get etcdguard etcd -o json |
    jq -e '.status.volumes | map({(.pod): (.raftIndex | tonumber)}) | add | .["etcd-1"] < .["etcd-0"]' >/dev/null
}
