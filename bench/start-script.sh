#!/bin/sh
# A start script as charts write it into a pod's command. The benchmark sends it to etcd-guard, and never runs it.
set -eu

DATA_DIR="${DATA_DIR:-/var/lib/etcd/data}"
SET_NAME="${POD_NAME%-*}"
ORDINAL="${POD_NAME##*-}"
DOMAIN="etcd.${POD_NAMESPACE}.svc"
TLS=/etc/etcd/tls
STATE=new

log() {
  echo "$(date -u +%Y-%m-%dT%H:%M:%SZ) ${POD_NAME}: $*" >&2
}

list_endpoints() {
  list=""
  for i in $(seq 0 $((${SIZE:-3} - 1))); do
    list="${list}${list:+,}https://${SET_NAME}-${i}.${DOMAIN}:2379"
  done
  echo "${list}"
}

list_peers() {
  list=""
  for i in $(seq 0 $((${SIZE:-3} - 1))); do
    list="${list}${list:+,}${SET_NAME}-${i}=https://${SET_NAME}-${i}.${DOMAIN}:2380"
  done
  echo "${list}"
}

control() {
  etcdctl --endpoints="$(list_endpoints)" --cacert="${TLS}/server/ca.crt" \
    --cert="${TLS}/peer/tls.crt" --key="${TLS}/peer/tls.key" --command-timeout=10s "$@"
}

find_member_id() {
  control member list | grep "https://${POD_NAME}.${DOMAIN}:2380" | cut -d, -f1
}

# The other members can't reach this one before its name resolves.
attempts=0
until getent hosts "${POD_NAME}.${DOMAIN}" >/dev/null; do
  attempts=$((attempts + 1))
  if [ "${attempts}" -gt 60 ]; then
    log "the name ${POD_NAME}.${DOMAIN} does not resolve"
    exit 1
  fi
  sleep 1
done

for file in server/ca.crt server/tls.crt server/tls.key peer/ca.crt peer/tls.crt peer/tls.key; do
  [ -s "${TLS}/${file}" ] || log "${TLS}/${file} is missing or empty"
done

if [ -d "${DATA_DIR}/member" ]; then
  log "restarting on the existing data"
  chmod 700 "${DATA_DIR}"
elif control endpoint health 2>&1 | grep -q 'is healthy'; then
  # A member that has lost its data must join under a new ID.
  id="$(find_member_id)"
  if [ -n "${id}" ]; then
    log "removing the former member ${id}"
    control member remove "${id}"
  fi
  control member add "${POD_NAME}" --peer-urls="https://${POD_NAME}.${DOMAIN}:2380"
  STATE=existing
elif [ -f /var/lib/etcd/snapshot.db ]; then
  log "restoring the snapshot"
  etcdutl snapshot restore /var/lib/etcd/snapshot.db --name="${POD_NAME}" --data-dir="${DATA_DIR}" \
    --initial-cluster="$(list_peers)" --initial-advertise-peer-urls="https://${POD_NAME}.${DOMAIN}:2380"
else
  case "${ORDINAL}" in
    0) log "bootstrapping a new cluster" ;;
    *) log "joining the bootstrap of ${SET_NAME}-0" ;;
  esac
fi

exec etcd --name="${POD_NAME}" \
  --data-dir="${DATA_DIR}" \
  --listen-client-urls=https://0.0.0.0:2379 \
  --advertise-client-urls="https://${POD_NAME}.${DOMAIN}:2379" \
  --listen-peer-urls=https://0.0.0.0:2380 \
  --initial-advertise-peer-urls="https://${POD_NAME}.${DOMAIN}:2380" \
  --initial-cluster="$(list_peers)" \
  --initial-cluster-state="${STATE}" \
  --listen-metrics-urls=http://0.0.0.0:2381 \
  --client-cert-auth \
  --trusted-ca-file="${TLS}/server/ca.crt" \
  --cert-file="${TLS}/server/tls.crt" \
  --key-file="${TLS}/server/tls.key" \
  --peer-client-cert-auth \
  --peer-trusted-ca-file="${TLS}/peer/ca.crt" \
  --peer-cert-file="${TLS}/peer/tls.crt" \
  --peer-key-file="${TLS}/peer/tls.key" \
  --auto-compaction-mode=periodic \
  --auto-compaction-retention=1h \
  --quota-backend-bytes=8589934592
