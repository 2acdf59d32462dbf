# shellcheck shell=bash
# The steps of scripts/e2e-cluster.sh that run docs/tutorial.md. Each named block of the page runs as it stands, and has
# to print the output that the page shows after it. `scripts/e2e-cluster.sh --tutorial` runs only these steps.
# Sourced by that script, whose functions and variables it uses.

: "${root:?}" "${scratch:?}" "${story_timeout:?}"

# read_block NAME sh|text: prints the commands of the page's block of that name, or the output that follows it.
read_block() {
  awk -v start='```sh '"$1" -v wanted="$2" '
    /^```./ { if (/^```sh/) found = $0 == start; kind = substr($1, 4); next }
    /^```$/ { kind = ""; next }
    found && kind == wanted
  ' "$root/docs/tutorial.md"
}

# Removes what differs between runs: which member leads, the widths of columns, and the values of counters.
normalize_output() { sed -E 's/etcd-[0-9]/etcd-N/g; s/ +/ /g; s/=> [1-9][0-9]*/=> N/'; }

# has_line_like LINE: whether the last block has printed that line, in which "…" stands for any text.
has_line_like() {
  local pattern
  pattern="$(sed -E 's/[][\.*^$+?(){}|]/\\&/g; s/ ?… ?/.*/g' <<<"$1")"
  grep -Eqx -e "$pattern" <<<"$(normalize_output <"$scratch/output")"
}

check_output() {
  local shown line
  shown="$(read_block "$1" text | normalize_output)"
  [ -n "$shown" ] || die "docs/tutorial.md shows no output of the block $1"
  # With several nodes the leader may be alone on its node, and then no eviction has to wait.
  has_one_node || shown="$(grep -v '^error when evicting' <<<"$shown")"
  while IFS= read -r line; do
    has_line_like "$line" || story_fail "the block $1 did not print: $line"
  done <<<"$shown"
}

# paste_block NAME [CODE]: runs the block in a shell of its own, which ends at the first command that fails. Checks
# its exit code (default 0) and its output.
paste_block() {
  local block pid code=0 deadline=$((SECONDS + story_timeout))
  block="$(read_block "$1" sh)"
  [ -n "$block" ] || die "docs/tutorial.md has no block $1"
  story_announce "docs/tutorial.md, block $1"
  printf '$ %s\n' "${block//$'\n'/$'\n'$ }"
  (cd "$root" && PATH="$scratch/bin:$PATH" KUBECTL=kubectl exec bash -ec "$block") </dev/null >"$scratch/output" 2>&1 &
  pid=$!
  running+=("$pid")
  while kill -0 "$pid" 2>/dev/null && [ "$SECONDS" -lt "$deadline" ]; do sleep 0.1; done
  cat "$scratch/output"
  [ "$SECONDS" -lt "$deadline" ] || story_fail "the block $1 did not end within $story_timeout s"
  wait "$pid" || code=$?
  unset "running[${#running[@]} - 1]"
  [ "$code" -eq "${2:-0}" ] || story_fail "the block $1 ended with exit code $code"
  check_output "$1"
}

# Prints the uids of etcd's pods that are not being deleted. Takes further arguments for kubectl get.
list_live_members() {
  story_ask get pods -n etcd -l app.kubernetes.io/name=etcd "$@" \
    -o 'jsonpath={range .items[*]}{.metadata.uid} {.metadata.deletionTimestamp}{"\n"}{end}' |
    awk 'NF == 1 { print $1 }' | sort
}

# expect_survivors COUNT UIDS: fails unless exactly that many of these pods are still there.
expect_survivors() {
  local count
  count="$(comm -12 <(printf '%s\n' "$2") <(list_live_members) | wc -l)"
  [ "$count" -eq "$1" ] || story_fail "$((count)) of the earlier pods are still there, not $1"
}

tutorial_install() { paste_block install; }

tutorial_start_etcd() { paste_block etcd; }

# Without a pause between the blocks, as for the fastest reader. Writes to etcd go on meanwhile.
tutorial_delete_and_drain() {
  local members node drained
  start_writing
  members="$(list_live_members)"
  node="$(story_ask get pod "$(story_get_leader)" -n etcd -o 'jsonpath={.spec.nodeName}')"
  drained="$(list_live_members --field-selector="spec.nodeName=$node")"
  paste_block leader 1
  paste_block followers 1
  expect_survivors 2 "$members"
  paste_block drain
  paste_block handoff
  paste_block pvc 1
  paste_block namespace 1
  paste_block key
  expect_survivors 0 "$drained"
  check_no_write_is_lost
}

tutorial_query_prometheus() { paste_block prometheus; }

tutorial_remove() {
  paste_block remove
  check_nothing_is_left
}

# All steps after tutorial_install.
run_rest_of_tutorial() {
  run_step 'tutorial: etcd starts and is protected' tutorial_start_etcd
  run_step 'tutorial: deletions of pods and data are refused, and a drain completes' tutorial_delete_and_drain
  run_step 'tutorial: Prometheus shows the denials' tutorial_query_prometheus
  run_step 'tutorial: removing it all leaves nothing behind' tutorial_remove
}
