#!/usr/bin/env bash
# Builds a release as .github/workflows/release.yml does, and uses it on a whole cluster from an otherwise empty
# directory. It runs the commands of docs/dev/releasing.md: upgrade from the latest release, rollback, installation, restore
# and uninstall.
#
#   scripts/e2e-release.sh --context NAME
#
#   --context NAME   a throwaway cluster of Kubernetes 1.30 or newer, without the namespaces etcd and etcd-guard
#
#   BUILD_IMAGE      a program that takes a checkout and a name, builds that image and puts it onto the nodes
#                    (default: docker, and kind as scripts/e2e-cluster.sh --help starts it)
#   ETCD_IMAGE       an image on the nodes, in place of the one that deploy/etcd names
#
# Nothing is published or signed, so the chart is a file, and names its image by tag. It needs jq and the git history.
# Exit code: 0 if all steps passed, 1 if one failed, 2 for wrong usage.
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"
# shellcheck source=scripts/lib/setup.sh
. "$root/scripts/lib/setup.sh"
[[ $# -eq 2 && "$1" = --context ]] || setup_usage "${1:-}"
context="$2"
kubectl=(kubectl)
# shellcheck source=scripts/lib/cluster-story.sh
. "$root/scripts/lib/cluster-story.sh"

setup_node
version="$(jq -r .version "$root/package.json")"
latest_commit="$(node -p 'require(process.argv[1]).LATEST_RELEASE' "$root/test/harness/programs/releases.ts")"
latest_version="$(git -C "$root" show "$latest_commit:package.json" | jq -r .version)"
home=https://git.example.com/owner/etcd-guard
source_url="$home/blob/v$version"

# --- building ---

# build_image CHECKOUT IMAGE
build_image() {
  if [ -n "${BUILD_IMAGE:-}" ]; then "$BUILD_IMAGE" "$@"; return; fi
  docker buildx build --load --provenance=false --build-arg ETCD_GUARD_SOURCE_URL -t "$2" "$1"
  kind load docker-image "$2" --name "${context#kind-}"
}

# npm pack runs in a copy, since it rebuilds dist/. The copy is deleted, so that no artifact can depend on it.
build_release() (
  local image="localhost/etcd-guard:$version" package="etcd-guard-$version.tgz"
  export ETCD_GUARD_SOURCE_URL="$source_url"
  build_image "$root" "$image"
  "$root/scripts/release-chart.sh" "$image" charts
  "$root/scripts/release-manifests.sh" "$image" .
  mkdir source
  cp -R "$root"/{src,scripts,LICENSE,README.md,package.json,rolldown.config.ts,tsconfig.json} source
  ln -s "$root/node_modules" source
  (cd source && npm pack --silent --pack-destination .. >/dev/null)
  rm -rf source
  "$root/scripts/release-krew.sh" "$package" "$home/releases/download/v$version/$package" "$home" >etcd-guard.yaml
)

build_latest_release() {
  git -C "$root" archive --prefix=latest/ "$latest_commit" | tar -xf - -C "$scratch"
  build_image "$scratch/latest" "docker.io/library/etcd-guard:$latest_version"
}

# As krew does it: unpacked, and linked by the name that kubectl looks for.
install_plugin() {
  tar -xzf "etcd-guard-$version.tgz"
  ln -s "$PWD/$(sed -n 's/^ *bin: //p' etcd-guard.yaml)" "$scratch/bin/kubectl-etcd_guard"
}

# --- checks ---

# follow BLOCK [CHART]: runs a block of docs/dev/releasing.md, with a file and its flags in place of the chart's address.
follow() {
  local block
  block="$(sed -n "/^\`\`\`sh $1\$/,/^\`\`\`\$/{/^\`\`\`/!p;}" "$root/docs/dev/releasing.md" |
    sed "s|oci://[^ ]*|${2:-charts/etcd-guard-$version.tgz}|" | grep .)" || story_fail "docs/dev/releasing.md has no block $1"
  bash -exc "$block" >/dev/null || story_fail "the block $1 of docs/dev/releasing.md failed"
}

# prints TEXT ARGUMENT...: whether kubectl prints that text. Its output is left in story_progress.
prints() {
  story_progress="$(kubectl "${@:2}" 2>&1)" || true
  [[ "$story_progress" = *"$1"* ]]
}

etcdctl() { kubectl exec -n etcd etcd-0 -c etcd -- etcdctl "$@"; }
check_key() { [ "$(etcdctl get order --print-value-only)" = paid ] || story_fail 'the key is lost'; }

has_version() {
  local images
  images="$(kubectl get pods -n etcd-guard -o json | jq -r '.items[].spec.containers[].image' | sort -u)"
  [ "${images#*:}" = "$1" ] && prints "etcd-guard $1" exec -n etcd-guard deploy/etcd-guard -- etcd-guard --version
}

# check_protected VERSION: only that version runs, and it refuses the leader and the namespace, but not a follower.
check_protected() {
  story_until "version $1" has_version "$1"
  story_until 'the refusal of the leader' prints ' leads ' delete pod -n etcd etcd-{0,1,2} --dry-run=server
  story_until 'a spare follower' prints '" deleted' delete pod -n etcd etcd-{0,1,2} --dry-run=server
  story_until 'deletion protection' prints 'has deletion protection' delete namespace etcd --dry-run=server
}

has_recorded_volumes() {
  kubectl get etcdguard etcd -n etcd -o json |
    jq -e '(.status.volumes | length) == 3 and (.metadata.ownerReferences | length) == 4' >/dev/null
}

# Prints what a change of version must keep. A raft index moves on.
describe_stored() {
  kubectl get etcdguard etcd -n etcd -o json | jq '(.metadata | {uid, labels, annotations, ownerReferences}), .spec,
    .status.quorumSeenTime, (.status.volumes | map_values(del(.raftIndex)))'
  kubectl get namespace etcd -o json | jq .metadata.labels
  kubectl get secrets -n etcd-guard -l '!owner' -o json | jq -e '.items[0].data' | cksum
  helm get values etcd-guard -n etcd-guard
}

# check_changed_version VERSION: the changed spec makes that version write the status, before it is compared.
check_changed_version() {
  check_protected "$1"
  story_run patch etcdguard etcd -n etcd --type=merge -p '{"spec":{"suspend":true}}'
  story_until 'a new status' prints Suspended get etcdguard etcd -n etcd
  story_run patch etcdguard etcd -n etcd --type=merge -p '{"spec":{"suspend":false}}'
  describe_stored | diff "$scratch/stored" - || story_fail "$1 has changed what was stored"
}

# check_link ARGUMENT...: kubectl prints a link to a section that this version's pages have.
check_link() {
  local page anchor
  story_show "$@"
  [[ "$story_output" =~ "$source_url/"([A-Za-z/-]+\.md)#([a-z-]+) ]] || story_fail "there is no link to $source_url"
  page="${BASH_REMATCH[1]}" anchor="${BASH_REMATCH[2]}"
  grep -qiE "^#+ ${anchor//-/[^a-z]+}\$|<a id=\"$anchor\"" "$root/$page" || story_fail "$page has no section $anchor"
}

# --- the steps ---

# Without its EtcdGuard and its label, so that only Helm's command can protect it.
install_etcd() {
  kubectl create --dry-run=client -o json -f etcd.yaml | jq --arg image "${ETCD_IMAGE:-}" '
    select(.kind != "EtcdGuard") | del(.metadata.labels["etcd-guard.io/protect"]) |
    if .kind == "StatefulSet" and $image != "" then .spec.template.spec.containers[0] += {$image, imagePullPolicy: "Never"}
    else . end' | kubectl apply -f -
  story_run rollout status statefulset/etcd -n etcd --timeout="${story_timeout}s"
  story_until 'a write' etcdctl put order paid
}

upgrade_and_roll_back() {
  story_announce "the upgrade from $latest_version, and its rollback, lose nothing"
  follow install "$scratch/latest/deploy/chart"
  install_etcd
  check_protected "$latest_version"
  story_until 'the record of volumes' has_recorded_volumes
  story_run patch etcdguard etcd -n etcd --type=merge -p '{"spec":{"suspend":false,"policy":{"maxRaftLag":777}}}'
  describe_stored >"$scratch/stored"
  follow upgrade
  check_changed_version "$version"
  helm rollback etcd-guard 1 -n etcd-guard --wait
  check_changed_version "$latest_version"
}

install_and_get_refused() {
  story_announce 'a new installation protects etcd, and links to pages that exist'
  follow install
  check_protected "$version"
  check_link scale statefulset etcd -n etcd --replicas=1 --dry-run=server
  [ "$story_code" -ne 0 ] || story_fail 'the scale-down was allowed'
  check_link etcd-guard explain CorruptAlarm
}

restore_deleted_key() {
  story_announce 'the plugin restores a snapshot'
  story_run etcd-guard restore etcd -n etcd --from etcd-0 --save snapshot.db
  [ "$(etcdctl del order)" = 1 ] || story_fail 'the key was not deleted'
  story_run etcd-guard restore etcd -n etcd --snapshot snapshot.db --force --yes
  check_key
  check_protected "$version"
}

uninstall() {
  local left kinds=namespaces,crds,clusterroles,clusterrolebindings,validatingwebhookconfigurations
  story_announce "the uninstall leaves etcd's data, and nothing of etcd-guard"
  follow uninstall
  left="$(kubectl get "$kinds,validatingadmissionpolicies,validatingadmissionpolicybindings" -o name)"
  left+="$(kubectl get namespace etcd -o 'jsonpath={.metadata.labels}')"
  if grep etcd-guard <<<"$left"; then story_fail 'the uninstall has left that behind'; fi
  check_key
}

clean_up() {
  if [ -n "$installed" ]; then
    "$root/scripts/uninstall.sh" >/dev/null 2>&1 || true
    kubectl delete namespace etcd --ignore-not-found >/dev/null || true
  fi
  rm -rf "$scratch"
}

scratch="$(mktemp -d)" installed=''
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

# The page's commands name no context, so they get a kubeconfig that has only this one.
mkdir "$scratch"/{bin,downloads}
ln -s "$("$root/scripts/kubectl.sh")" "$scratch/bin/kubectl"
ln -s "$("$root/scripts/helm.sh")" "$scratch/bin/helm"
PATH="$scratch/bin:$PATH"
(umask 077 && kubectl config view --flatten --minify --context "$context" >"$scratch/kubeconfig")
export KUBECONFIG="$scratch/kubeconfig"
unset KUBECTL
# ~/.kube/kuberc could make those commands ask for confirmation.
export KUBERC=off
in_use="$(kubectl get namespace/{etcd,etcd-guard} crd/etcdguards.etcd-guard.io --ignore-not-found -o name)"
[ -z "$in_use" ] || { setup_say "this test needs a throwaway cluster, but this one has: ${in_use//$'\n'/, }"; exit 1; }

minor="$(kubectl get --raw /version | jq -r .minor)"
if [ "${minor%+}" -lt 30 ]; then setup_say 'this test needs Kubernetes 1.30 or newer'; exit 1; fi

cd "$scratch/downloads"
story_announce "$version and $latest_version are built"
build_release
build_latest_release
install_plugin

story_announce "$latest_version is upgraded while a client writes"
node "$root/test/cluster/operations/upgrades.ts" --context "$context" --image "localhost/etcd-guard:$version"

installed=1
upgrade_and_roll_back
uninstall
install_and_get_refused
restore_deleted_key
uninstall
printf '\nall steps passed in %d s\n' "$SECONDS"
