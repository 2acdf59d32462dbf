#!/usr/bin/env bash
# Creates a cluster, installs etcd-guard and an etcd, and shows what happens when the leader or followers are deleted,
# the leader is evicted, and etcd is restarted. Then it starts Prometheus and queries the denials. It checks the outcome
# of each step.
#
#   scripts/minikube-demo.sh [--kind] [--down]
#
#   --kind     on kind instead of minikube
#   --down     deletes that cluster, and nothing else
#   --help     this text
#
# The cluster (minikube profile or kind cluster "etcd-guard") stays until --down, and the script prints commands to try
# on it. A second run reuses the cluster, rebuilds the image and restarts etcd-guard. Your kubectl contexts are neither
# used nor changed: the script has its own kubeconfig in ${XDG_CACHE_HOME:-$HOME/.cache}/etcd-guard.
#
#   START_FLAGS    more flags for `minikube start` or `kind create cluster`, such as --driver=kvm2.
#                  With --kind, --config=.github/kind.yaml gives several nodes
#   BUILD_FLAGS    more flags for `docker buildx build`, such as --build-arg=NODE_IMAGE=registry.example.com/node:24
#
# It needs minikube (or kind), kubectl and docker, 4 GB of memory, and access to the registries of the base images
# (Dockerfile), of etcd and of Prometheus. Without docker, minikube builds the image itself.
# Exit code: 0 if all steps passed, 1 if one failed, 2 for wrong usage.
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"
name=etcd-guard

usage() { sed -n '2,/^set -/{/^set -/d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}"; }
say() { printf 'minikube-demo.sh: %s\n' "$*" >&2; }
die() { say "$*"; exit 1; }

kind=minikube down=''
for argument in "$@"; do
  case "$argument" in
    --kind) kind=kind ;;
    --down) down=1 ;;
    -h | --help) usage; exit 0 ;;
    *) usage >&2; exit 2 ;;
  esac
done
read -ra start_flags <<<"${START_FLAGS:-}"
read -ra build_flags <<<"${BUILD_FLAGS:-}"

# minikube and kind would write into the user's kubeconfig, and change its current context.
KUBECONFIG="${XDG_CACHE_HOME:-$HOME/.cache}/etcd-guard/$kind.kubeconfig"
export KUBECONFIG
case "$kind" in
  minikube) context="$name" ;;
  kind) context="kind-$name" ;;
esac
# Read by cluster-story.sh.
# shellcheck disable=SC2034
kubectl=(kubectl --context "$context")

# --- required programs ---

is_installed() { command -v "$1" >/dev/null; }

# has_line TEXT PATTERN
has_line() {
  # shellcheck disable=SC2254  # it is a pattern
  case $'\n'"$1"$'\n' in *$'\n'$2$'\n'*) ;; *) return 1 ;; esac
}

require_program() {
  local where
  is_installed "$1" && return
  case "$1" in
    minikube) where='https://minikube.sigs.k8s.io/docs/start, or brew install minikube' ;;
    kind) where='https://kind.sigs.k8s.io/docs/user/quick-start, or brew install kind' ;;
    kubectl) where='https://kubernetes.io/docs/tasks/tools, or brew install kubectl' ;;
    docker) where='https://docs.docker.com/engine/install' ;;
  esac
  say "$1 is not installed: $where"
  missing=1
}

check_programs() {
  missing=''
  require_program "$kind"
  require_program kubectl
  if [ "$kind" = kind ]; then require_program docker; fi
  [ -z "$missing" ] || exit 1
  is_installed docker || return 0
  docker info >/dev/null 2>&1 || die "docker is installed, but its daemon does not answer: \`docker info\` says why"
  docker buildx version >/dev/null 2>&1 ||
    die 'docker has no buildx, which the Dockerfile needs:' \
      'https://docs.docker.com/build/install-buildx (Debian: apt-get install docker-buildx)'
}

# --- the cluster ---

start_minikube() {
  # This also starts a stopped cluster, and leaves a running one alone. The container runtime is fixed so that there
  # is only one way to build and load the image.
  minikube start --profile "$name" --container-runtime=containerd --memory=3g --interactive=false \
    ${start_flags[@]+"${start_flags[@]}"} >&2 ||
    die "minikube could not start a cluster: see above. To remove what it has created: scripts/minikube-demo.sh --down"
  minikube update-context --profile "$name" >/dev/null
}

start_kind() {
  if ! has_line "$(kind get clusters 2>/dev/null)" "$name"; then
    kind create cluster --name "$name" --wait 3m ${start_flags[@]+"${start_flags[@]}"} >&2 ||
      die 'kind could not create a cluster: see above'
  fi
  kind export kubeconfig --name "$name" >&2
}

start() {
  mkdir -p "$(dirname "$KUBECONFIG")"
  say "starting a cluster with $kind, or reusing the existing one"
  "start_$kind"
  "${kubectl[@]}" get --raw /readyz >/dev/null ||
    die "the cluster exists, but its API server does not answer:" \
      "scripts/minikube-demo.sh$(print_kind_flag) --down, then try again"
}

print_kind_flag() { if [ "$kind" = kind ]; then printf ' --kind'; fi; }

take_down() {
  require_program "$kind"
  [ -z "$missing" ] || exit 1
  case "$kind" in
    minikube) minikube delete --profile "$name" >&2 ;;
    kind) kind delete cluster --name "$name" >&2 ;;
  esac
  rm -f "$KUBECONFIG"
  say "the cluster is deleted; the image $image stays in docker"
}

# --- the image ---

# As deploy/webhook names it.
image="etcd-guard:$(sed -n 's/^ *newTag: //p' "$root/deploy/webhook/kustomization.yaml")"

build_and_load() {
  if is_installed docker; then
    say "building $image"
    # Attestations would make the image an index, which not every containerd imports from an archive.
    docker buildx build --load --provenance=false --tag "$image" ${build_flags[@]+"${build_flags[@]}"} "$root" >&2 ||
      die 'the image could not be built: see above. For base images from your own registry, set BUILD_FLAGS (--help)'
    say "loading $image"
    "load_into_$kind"
  else
    say "building $image in minikube, as there is no docker"
    minikube image build --profile "$name" --tag "$image" "$root" >&2
    # minikube exits with 0 even if the build failed.
    has_line "$(minikube image ls --profile "$name")" "*/$image" || die 'minikube could not build the image: see above'
  fi
}

# Loads an archive, because by name minikube may use its cached copy of an earlier build.
load_into_minikube() (
  scratch="$(mktemp -d "${TMPDIR:-/tmp}/etcd-guard.XXXXXX")"
  trap 'rm -rf "$scratch"' EXIT
  docker save --output "$scratch/etcd-guard.tar" "$image"
  minikube image load --profile "$name" "$scratch/etcd-guard.tar" >&2
)

load_into_kind() { kind load docker-image --name "$name" "$image" >&2; }

# Prints the ids of the images that etcd-guard's pods run.
list_running_images() {
  "${kubectl[@]}" get pods -n etcd-guard -l app.kubernetes.io/name=etcd-guard --ignore-not-found \
    -o 'jsonpath={range .items[*]}{.status.containerStatuses[*].imageID}{"\n"}{end}' | sort -u
}

# The tag is the same after every build, so applying alone would not replace what runs. The restart also resets the
# counters, so that Prometheus shows only the denials of this run.
replace_guard() {
  local built='' earlier='' before
  if is_installed docker; then built="$(docker image inspect --format '{{.Id}}' "$image")"; fi
  if [ -n "$("${kubectl[@]}" get deployment etcd-guard -n etcd-guard --ignore-not-found -o name)" ]; then
    earlier="$("${kubectl[@]}" get deployment etcd-guard -n etcd-guard \
      -o 'jsonpath={.metadata.annotations.demo\.etcd-guard\.io/image}')"
    earlier="${earlier:-not known}"
  fi
  before="$(list_running_images)"
  story_install_guard deploy
  if [ -n "$earlier" ]; then
    story_run rollout restart -n etcd-guard deployment/etcd-guard
    story_wait_for_guard
    # minikube before mid-2026 silently keeps an image that is in use (kubernetes/minikube#23023).
    if [ "$earlier" != 'not known' ] && [ "$earlier" != "$built" ] && [ "$before" = "$(list_running_images)" ]; then
      die "the cluster still runs the earlier image: scripts/minikube-demo.sh$(print_kind_flag) --down, then try again"
    fi
  else
    story_wait_for_guard
  fi
  if [ -n "$built" ]; then
    "${kubectl[@]}" annotate deployment etcd-guard -n etcd-guard --overwrite \
      "demo.etcd-guard.io/image=$built" >/dev/null
  fi
}

print_commands_to_try() {
  printf '\nThe cluster stays until scripts/minikube-demo.sh%s --down. To try things:\n\n' "$(print_kind_flag)"
  printf '  export KUBECONFIG=%q\n' "$KUBECONFIG"
  printf '  kubectl get etcdguards -n etcd\n'
  printf '  kubectl delete pod -n etcd etcd-0 --dry-run=server\n'
  printf '  kubectl port-forward -n etcd-guard service/etcd-guard 8080    # http://127.0.0.1:8080: status, /metrics\n'
  printf '\nTo see the denials in a browser, run this command and open the address below it:\n\n'
  printf '  kubectl --kubeconfig %q port-forward -n etcd-guard deployment/prometheus 9090\n' "$KUBECONFIG"
  printf '  %s\n' "$(story_print_query_url)"
}

missing=''
if [ -n "$down" ]; then take_down; exit 0; fi

# shellcheck source=scripts/lib/cluster-story.sh
. "$root/scripts/lib/cluster-story.sh"
check_programs
start
story_require_kubernetes
build_and_load
replace_guard
story_install_etcd deploy/etcd
story_tell
print_commands_to_try
