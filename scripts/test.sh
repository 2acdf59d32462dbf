#!/usr/bin/env bash
# Fetches the programs that the chosen tests need, and runs those tests.
#
#   scripts/test.sh            the tier `short`: check, unit and main (also `npm test`)
#   scripts/test.sh ci         the tier `change`, which CI runs for each change: all parts but oldest and cluster
#   scripts/test.sh all        the tier `nightly`: every test; `cluster` only with --context
#   scripts/test.sh PART...    the named parts, with all their tests
#
#   check          format, lint, types, shell scripts
#   audit          known vulnerabilities of dependencies
#   unit           tests without etcd or Kubernetes
#   model          random searches, models and fuzzers
#   naive          a subset of model: the decisions on pods and PVCs against second implementations
#   integration    the built program with real etcd, Prometheus and Chromium
#   e2e            the built program behind a real kube-apiserver, with real etcd and kubectl
#   main           a subset of e2e: pods, PVCs and auto-protect
#   oldest         the e2e tests that depend on the API server's version, on the oldest supported one
#   chaos          a short run of each setting of npm run chaos (test/chaos/README.md); `metrics` only nightly
#   demo           scripts/demo.sh, with Kubernetes and without
#   cluster        scripts/e2e-cluster.sh, whose --help says how to prepare kind, and scripts/e2e-release.sh
#
#   --context NAME the throwaway cluster of your kubeconfig for `cluster`
#   --shard I/N    only the I-th of N shares of the test files
#   --help         this text
#
#   TEST_TIER         short, change or nightly. Alone it runs that tier, and with parts it limits them to that tier.
#                     `short` omits a few long tests, and takes a fifth of the cases of sweeps and large random tests
#   FUZZ_TIMES        a factor for the number of cases of the random tests
#   FUZZ_SEED         their seed, or `random`. With it, the parts of `short` run at full size
#   UPDATE_DURATIONS  if set, records how long each file took, and how many tests it has
#
# The first run takes a few minutes longer: it fetches npm packages, etcd, Kubernetes, Helm and ShellCheck.
# macOS has no kube-controller-manager, so `main` and most of `e2e` are left out there.
# `ci` also needs Prometheus and strace (installed as root, otherwise it names the packages), and `all`
# Chromium, some shells, an older Kubernetes, both major versions of Helm and other releases of Node.
# Both build the latest release of etcd-guard once, into ~/.cache/etcd-guard. It takes over 300 MB.
#
# The last line counts the tests. With CI set, a missing program is a failure. Without CI, the tests
# that need it are left out, each with a notice.
#
# With CI set on Debian or Ubuntu, check, unit, model, main and demo get a bare PATH: a base system, Node, npm and the
# programs that these scripts fetch. So they fail if they need more than the README asks for.
set -euo pipefail

root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)"
cd "$root"
# shellcheck source=scripts/lib/setup.sh
. scripts/lib/setup.sh
# shellcheck source=scripts/lib/etcd.sh
. scripts/lib/etcd.sh
# shellcheck source=scripts/lib/bare-path.sh
. scripts/lib/bare-path.sh

usage() { sed -n '2,/^set -/{/^set -/d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}"; }

short_parts='check unit main'
change_parts='check audit unit model integration e2e chaos demo'
nightly_parts="$change_parts oldest"

parts=''
try_cluster=''
context=''
shard=''
tier="${TEST_TIER:-}"

# choose_tier TIER: adds the parts of that tier.
choose_tier() {
  tier="$1"
  case "$tier" in
    short) parts="$parts $short_parts" ;;
    change) parts="$parts $change_parts" ;;
    nightly) parts="$parts $nightly_parts" try_cluster=yes ;;
  esac
}

case "$tier" in
  '' | short | change | nightly) ;;
  *) setup_say "TEST_TIER must be one of short, change, nightly, not \"$tier\""; exit 2 ;;
esac
while [ $# -gt 0 ]; do
  case "$1" in
    check | audit | unit | model | naive | integration | e2e | main | oldest | chaos | demo | cluster)
      parts="$parts $1"
      ;;
    ci) choose_tier change ;;
    all) choose_tier nightly ;;
    --context) context="${2:?--context needs a name}"; shift ;;
    --shard) shard="${2:?--shard needs I/N}"; shift ;;
    -h | --help) usage; exit 0 ;;
    *) usage >&2; exit 2 ;;
  esac
  shift
done
[ -n "$parts" ] || choose_tier "${tier:-short}"
# Random tests assert which outcomes they have seen. With another seed, a small sample could miss one.
if [ "$tier" = short ] && [ -n "${FUZZ_SEED:-}" ]; then tier=change; fi
export TEST_TIER="${tier:-nightly}"

runs() { case "$parts " in *" $1 "*) ;; *) return 1 ;; esac; }

reporters=(--reporter=default)
if [ ! -t 1 ]; then
  reporters=(--reporter=minimal --reporter=./test/harness/runner/progress-reporter.ts)
  export NO_COLOR=1
  unset FORCE_COLOR
fi

logs="$(mktemp -d "${TMPDIR:-/tmp}/etcd-guard-test.XXXXXX")"
# The tests start the program hundreds of times; with the cache Node compiles it only once.
export NODE_COMPILE_CACHE="$logs/compiled"
passed=0
failed=0
left_out=0
# The pid of the part that runs in the background.
background_pid=''

# Runs on every exit. Stops the background part, and keeps the logs only after a failure.
finish() {
  local code=$?
  if [ -n "$background_pid" ]; then
    kill -- "-$background_pid" 2>/dev/null || true
    wait "$background_pid" || true
  fi
  [ "$failed" -eq 0 ] || code=1
  [ "$code" -eq 0 ] || printf '\nlogs: %s\n' "$logs"
  print_summary
  [ "$code" -ne 0 ] || rm -rf "$logs"
  exit "$code"
}
print_summary() {
  local text="$passed passed, $failed failed" measured=("$logs"/*.measured)
  [ ! -e "${measured[0]}" ] || node test/harness/runner/summary.ts "${measured[@]}" || true
  [ "$left_out" -eq 0 ] || text="$text, $left_out left out"
  printf '%s\n' "$text"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

print_heading() { printf '\n== %s\n' "$*"; }

# report_missing WHAT: reports a missing program, as a failure in CI and as a notice elsewhere.
report_missing() {
  if [ -n "${CI:-}" ]; then
    printf 'FAIL missing: %s\n' "$1"
    failed=$((failed + 1))
  else
    printf 'NOTE missing: %s; what needs it is left out\n' "$1"
  fi
}
# provide VARIABLE SCRIPT WHAT: exports the script's output as VARIABLE, or reports WHAT as missing.
# Exits if the user set VARIABLE to something unusable, rather than test against another program.
provide() {
  local code=0 found
  found="$("$2")" || code=$?
  case "$code" in
    0) export "$1=$found" ;;
    2) failed=1; exit 1 ;;
    *) unset "$1"; report_missing "$3 ($2 says why)" ;;
  esac
}
leave_out() {
  printf 'LEFT OUT %s\n' "$1"
  left_out=$((left_out + 1))
}

# run_step NAME COMMAND...: runs the command as one test, and shows its output only if it fails.
run_step() {
  local name="$1" log="$logs/${1// /-}.log" start=$SECONDS
  shift
  if "$@" >"$log" 2>&1 </dev/null; then
    printf 'ok   %s (%d s)\n' "$name" $((SECONDS - start))
    passed=$((passed + 1))
  else
    printf 'FAIL %s (exit code %d, %d s)\n' "$name" $? $((SECONDS - start))
    failed=$((failed + 1))
    tail -n 100 "$log"
  fi
}

# with_bare_path COMMAND...: runs the command or function with the bare PATH, if this run has one.
with_bare_path() {
  local -x PATH="${BARE_PATH:-$PATH}"
  "$@"
}

# start_in_background PART: starts the part in a background process group, and saves its output and counts for `join`.
start_in_background() {
  # Otherwise a part that crashes would get the counts of the previous one.
  rm -f "$logs/background.counts"
  set -m
  run_background_part "$1" >"$logs/background.out" 2>&1 </dev/null &
  background_pid=$!
  set +m
}
run_background_part() {
  trap - EXIT INT TERM
  passed=0 failed=0 left_out=0
  "run_$1"
  printf '%s %s %s\n' "$passed" "$failed" "$left_out" >"$logs/background.counts"
}
# join: waits for the background part, prints its output and adds its counts. A crash is a failure.
join() {
  local counts code=0
  wait "$background_pid" || code=$?
  background_pid=''
  cat "$logs/background.out"
  counts="$(cat "$logs/background.counts" 2>/dev/null || echo '0 1 0')"
  [ "$code" -eq 0 ] || printf 'FAIL the background part crashed (exit code %d)\n' "$code"
  # shellcheck disable=SC2086  # three numbers
  set -- $counts
  passed=$((passed + $1))
  failed=$((failed + $2))
  left_out=$((left_out + $3))
}

# run_suite NAME ARGUMENT...: runs vitest with the arguments, and counts the tests in its report.
run_suite() {
  local name="$1" log report code=0 counts
  shift
  log="$logs/${name// /-}.log"
  report="${log%.log}.json"
  print_heading "$name"
  vitest run "$@" "${reporters[@]}" --reporter=json --outputFile.json="$report" \
    --reporter=./test/harness/runner/measuring-reporter.ts --outputFile.measurements="${log%.log}.measured" \
    ${shard:+--shard="$shard"} </dev/null 2>&1 | tee "$log" || code=1
  counts="$(count "$report" "$code" 2>>"$log" || echo '0 1')"
  left_out=$((left_out + $(grep -c '^LEFT OUT ' "$log" || true)))
  # shellcheck disable=SC2086  # two numbers
  set -- $counts
  passed=$((passed + $1))
  failed=$((failed + $2))
}

# run_projects PROJECT...: runs those of the projects that were requested in one vitest run, so that they share workers.
run_projects() {
  local project projects=()
  for project; do
    if runs "$project"; then projects+=("$project"); fi
  done
  if [ "${#projects[@]}" -gt 0 ]; then run_suite "${projects[*]}" "${projects[@]/#/--project=}"; fi
}

# count REPORT CODE: prints "PASSED FAILED". A file that did not load, and an error outside of any test,
# count as one failure each. So does a test that was not run, as none may be skipped.
count() {
  node -e '
    const [file, code] = process.argv.slice(1);
    const report = JSON.parse(require("node:fs").readFileSync(file, "utf8"));
    const broken = report.testResults.filter(
      ({ status, assertionResults }) =>
        status === "failed" && !assertionResults.some((test) => test.status === "failed"),
    ).length;
    const failed = report.numFailedTests + broken + report.numPendingTests + report.numTodoTests;
    const unexplained = code !== "0" && failed === 0 ? 1 : 0;
    console.log(report.numPassedTests, failed + unexplained);
  ' "$1" "$2"
}

list_shell_scripts() {
  find scripts .ci src/restore test/cluster/nodes -type f | while read -r file; do
    case "$(head -n 1 "$file")" in '#!'*bash | '# shellcheck shell='*) printf '%s\n' "$file" ;; esac
  done
}

run_check() {
  local shellcheck
  print_heading check
  run_step format with_bare_path oxfmt --check
  if shellcheck="$(scripts/shellcheck.sh)"; then
    # shellcheck disable=SC2046  # our own file names hold no blanks
    run_step 'shell scripts' env -u SHELLCHECK_OPTS "$shellcheck" $(list_shell_scripts)
  else
    report_missing 'ShellCheck (scripts/shellcheck.sh says why)'
    leave_out 'shell scripts'
  fi
  # By default four checkers repeat much of each other's work, on cores that the tests need.
  run_step types with_bare_path node --run types -- --checkers 1
  # Lint comes last, because it can use every core if the tests end first.
  # oxlint takes CI for a terminal with colours.
  run_step lint with_bare_path env -u CI node --run lint
}

# Some registries have no audit endpoint, which is no failure here. The workflow in .github
# asks a registry that has one, and fails without an answer.
run_audit() {
  print_heading audit
  local name='dependencies have no known serious vulnerabilities' log="$logs/audit.log"
  # No --silent: it would hide the message that grep looks for below.
  if npm run audit >"$log" 2>&1 </dev/null; then
    printf 'ok   %s\n' "$name"
    passed=$((passed + 1))
  elif grep -q 'audit endpoint returned an error' "$log"; then
    printf 'NOTE not checked whether %s: this registry does not answer npm audit\n' "$name"
  else
    printf 'FAIL %s\n' "$name"
    failed=$((failed + 1))
    tail -n 100 "$log"
  fi
}

run_chaos() {
  print_heading chaos
  if [ -n "${KUBEBUILDER_ASSETS:-}" ]; then
    run_step 'chaos, half a minute' node --run chaos -- --seed 1 --seconds 30 \
      --history "$logs/chaos.jsonl"
  else
    leave_out 'chaos, half a minute'
  fi
  if [ -n "${KUBEBUILDER_ASSETS:-}" ] && [ -n "${LOGIN_ETCD:-}" ]; then
    # The first episode of this seed has mistakes, the off switch and a restart of the controllers.
    run_step 'chaos, setting data' node --run chaos -- --setting data --seed 310 --seconds 5 \
      --history "$logs/chaos-data.jsonl"
  else
    leave_out 'chaos, setting data'
  fi
  if [ -n "${KUBEBUILDER_ASSETS:-}" ] && [ -n "${LOGIN_ETCD:-}" ]; then
    run_step 'chaos, setting outage' node --run chaos -- --setting outage --seed 1 --seconds 5 \
      --faults nodeOfTwoLost,guardHangs --history "$logs/chaos-outage.jsonl"
  else
    leave_out 'chaos, setting outage'
  fi
  [ "$TEST_TIER" = nightly ] || return 0
  if [ -n "${KUBEBUILDER_ASSETS:-}" ] && [ -n "${LOGIN_ETCD:-}" ]; then
    run_step 'chaos, setting metrics' node --run chaos -- --setting metrics --seed 1 --seconds 5 \
      --faults followerKilled,leaderKilled,replicaKilled --history "$logs/chaos-metrics.jsonl"
  else
    leave_out 'chaos, setting metrics'
  fi
}

run_demo() {
  print_heading demo
  if [ -n "${KUBEBUILDER_ASSETS:-}" ]; then
    run_step 'demo with Kubernetes' with_bare_path run_demo_with_kubernetes
  else
    leave_out 'demo with Kubernetes'
  fi
  run_step 'demo without Kubernetes' with_bare_path scripts/demo.sh --no-kubernetes
}

# The demo falls back to running without Kubernetes, so check that it really used kubectl. The same goes
# for Prometheus.
run_demo_with_kubernetes() {
  local out="$logs/demo.out"
  scripts/demo.sh | tee "$out" &&
    grep -q '^\$ kubectl delete pod' "$out" &&
    grep -Eq '^etcd +etcd-[0-9] +3/3 ' "$out" &&
    grep -q 'in Prometheus$' "$out"
}

# Takes minutes, so its output is shown as it comes.
run_cluster() {
  local code=0
  print_heading cluster
  scripts/e2e-cluster.sh ${context:+--context "$context"} </dev/null 2>&1 | tee "$logs/cluster.log" || code=$?
  case "$code" in
    0)
      passed=$((passed + 1))
      run_step 'a release without the checkout' scripts/e2e-release.sh --context "$context"
      ;;
    3)
      if runs cluster; then
        report_missing 'a cluster (create one with the commands above)'
        leave_out 'whole cluster'
      else
        printf 'NOTE not tested on a whole cluster: to do that, run the commands above\n'
      fi
      ;;
    *) failed=$((failed + 1)) ;;
  esac
}

needs_kubernetes() { runs main || runs e2e || runs oldest || runs chaos || runs demo; }
needs_processes() { runs integration || needs_kubernetes; }

setup_node || { failed=1; exit 1; }
if [ -n "${CI:-}" ] && [ -e /etc/debian_version ]; then
  bare_path_create "$logs/bin"
  # test/harness/runner/bare-path.ts applies it to the files of `main` when they run as a part of `e2e`.
  export BARE_PATH="$root/node_modules/.bin:$logs/bin"
else
  unset BARE_PATH
fi
# The checks need none of the programs below, so they run during the downloads.
if runs check; then start_in_background check; fi
# Unpacking the oldest Kubernetes is slow, so it happens in the background.
if runs oldest; then
  scripts/kubernetes.sh --oldest >/dev/null &
  fetching=$!
fi
if needs_processes; then setup_etcd || report_missing 'etcd and etcdctl'; fi
if runs integration || runs e2e || runs oldest || runs demo; then
  setup_programs prometheus promtool || report_missing 'prometheus and promtool'
fi
if runs integration && [ "$TEST_TIER" = nightly ]; then
  command -v google-chrome >/dev/null || setup_programs chromium || report_missing 'chromium'
  setup_programs tmux zsh fish || report_missing 'tmux, zsh and fish'
fi
if runs integration || runs e2e || runs oldest; then
  setup_programs openssl || report_missing openssl
fi
if { runs integration || runs e2e; } && [ "$TEST_TIER" = nightly ]; then
  for line in 20 22 26; do scripts/other-node.sh "$line" >/dev/null || report_missing "Node $line"; done
fi
if runs integration || runs e2e || runs cluster; then setup_programs jq || report_missing jq; fi
if runs integration; then setup_programs busybox || report_missing busybox; fi
if runs integration && [ "$programs_system" = linux ]; then
  scripts/image-node.sh >/dev/null || report_missing "the image's Node"
fi
if runs integration || runs e2e || runs chaos; then setup_programs strace || report_missing strace; fi
# The API server also uses the newer etcd, as its store.
if needs_processes; then provide NEWER_ETCD scripts/newer-etcd.sh 'a newer etcd'; fi
if runs integration || runs e2e || runs chaos; then
  provide LOGIN_ETCD scripts/login-etcd.sh 'an etcd that demands a login'
fi
if needs_kubernetes; then
  provide KUBEBUILDER_ASSETS scripts/kubernetes.sh Kubernetes
  if [ -n "${KUBEBUILDER_ASSETS:-}" ]; then
    printf '%s, from %s\n' "$("$KUBEBUILDER_ASSETS/kube-apiserver" --version)" "$KUBEBUILDER_ASSETS"
  fi
fi

if runs oldest; then
  wait "$fetching" || report_missing 'the oldest Kubernetes (scripts/kubernetes.sh --oldest says why)'
fi

if [ -n "${BARE_PATH:-}" ]; then
  # Fetched now, because the bare PATH has no conda to fall back on.
  if runs main || runs e2e; then scripts/helm.sh >/dev/null || report_missing 'Helm (scripts/helm.sh says why)'; fi
  # The scripts would fetch these too, unless the machine has them.
  bare_path_add "$logs/bin" etcd etcdctl helm prometheus
fi

run_chaos_and_demo() {
  run_chaos
  if runs demo; then run_demo; fi
}

# Chaos and the demo mostly wait, so they run beside the unit tests. Without chaos, the checks go on
# beside the unit tests. These use every core, so at a lower priority the checks would stand still.
if runs chaos; then
  [ -z "$background_pid" ] || join
  start_in_background chaos_and_demo
fi
if runs demo && ! runs chaos; then run_demo; fi
with_bare_path run_projects unit model
if runs chaos; then join; fi
if runs naive && ! runs model; then run_suite naive --project=model /naive.test.ts; fi
# Checks that are still running must not slow etcd down.
[ -z "$background_pid" ] || renice -n 19 -g "$background_pid" >/dev/null 2>&1 || true
if runs main && ! runs e2e; then
  # shellcheck disable=SC2046  # our own file names hold no blanks
  with_bare_path run_suite main --project=e2e $(node -p 'require("./test/harness/runner/tier.ts").MAIN_FILES.join(" ")')
fi
run_projects integration e2e oldest
[ -z "$background_pid" ] || join
if runs audit; then run_audit; fi
if runs cluster || [ -n "$try_cluster" ]; then run_cluster; fi
printf '\n%s in %d s\n' "${parts# }" "$SECONDS"
