#!/usr/bin/env bash
# Stops and starts a node of kind, as NODE_COMMAND of `npm run nodes`.
#
#   test/cluster/nodes/kind-node.sh NODE kill|start|cut|join
#
# A node of kind is a Docker container of the same name.
set -euo pipefail

usage() { sed -n '2,/^set -/{/^set -/d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}"; }
[ $# -eq 2 ] || { usage >&2; exit 2; }
node="$1"

# These chains also see the packets of pods. Unlike `docker network disconnect`, they keep the node's
# address and routes. kind's network has IPv6 even if the cluster has not.
filter() {
  local program
  for program in iptables ip6tables; do
    docker exec "$node" "$program" -t raw "$1" PREROUTING -i eth0 -j DROP
    docker exec "$node" "$program" -t mangle "$1" POSTROUTING -o eth0 -j DROP
  done
}

case "$2" in
  kill)
    [ "$(docker inspect --format '{{.State.Running}}' "$node")" = true ] || exit 0
    # The network goes first, so that no peer hears its connections close. The rules end with the container.
    filter -I
    # If its Node is deleted, it gets a new pod CIDR, and pods would start with addresses from this old file.
    # kindnet writes it again at the next start.
    docker exec "$node" rm -f /etc/cni/net.d/10-kindnet.conflist
    docker kill "$node"
    ;;
  start) docker start "$node" ;;
  cut) filter -I ;;
  join) filter -D ;;
  *) usage >&2; exit 2 ;;
esac
