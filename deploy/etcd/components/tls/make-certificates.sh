#!/usr/bin/env bash
# Creates a CA and the three Secrets that components/tls requires, with openssl and kubectl.
# If you run the script again, it renews the certificates with the same CA, which it keeps in DIR. etcd and etcd-guard
# load the new certificates without a restart.
#
#   deploy/etcd/components/tls/make-certificates.sh [DIR]
#
#   DIR          the directory for the CA's key and the certificates (default ./etcd-certificates).
#                Keep ca.key secret: anyone who has that file can read and write all of etcd's data
#
# Environment:
#   NAMESPACE    etcd's namespace, which is created if it does not exist (default etcd)
#   DAYS         how many days the certificates are valid (default 365). The CA is valid for ten years
#   DRY_RUN=1    only create the files, and change nothing in the cluster
#   KUBECTL      the kubectl command, with optional arguments (default kubectl)
set -euo pipefail

usage() { sed -n '2,/^set -/{/^set -/d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}"; }
case "${1:-}" in -h | --help) usage; exit 0 ;; esac

directory="${1:-./etcd-certificates}"
namespace="${NAMESPACE:-etcd}"
days="${DAYS:-365}"
domain="etcd.$namespace.svc"

read -ra kubectl <<<"${KUBECTL:-kubectl}"
# If no cluster is configured, kubectl tries this address instead of localhost:8080, and rejects it.
export KUBERNETES_MASTER="${KUBERNETES_MASTER:-/the-kubeconfig-selects-no-cluster}"

say() { printf 'make-certificates.sh: %s\n' "$*" >&2; }
for tool in openssl "${kubectl[0]}"; do
  if [ "$tool" != openssl ] && [ -n "${DRY_RUN:-}" ]; then continue; fi
  command -v "$tool" >/dev/null || { say "$tool is not installed"; exit 1; }
done

umask 077
mkdir -p "$directory"
cd "$directory"

new_key() { openssl ecparam -name prime256v1 -genkey -noout -out "$1.key"; }

if [ ! -e ca.key ] || [ ! -e ca.crt ]; then
  say "making a CA in $PWD"
  new_key ca
  # The LibreSSL of macOS signs with SHA-1 by default, which etcd rejects.
  openssl req -x509 -new -sha256 -key ca.key -subj "/CN=etcd-ca" -days 3650 -out ca.crt
fi

# issue NAME USAGES ALTERNATIVE-NAMES
issue() {
  new_key "$1"
  openssl req -new -sha256 -key "$1.key" -subj "/CN=$1" -out "$1.csr"
  {
    echo 'basicConstraints=critical,CA:FALSE'
    echo 'keyUsage=critical,digitalSignature'
    echo "extendedKeyUsage=$2"
    if [ -n "$3" ]; then echo "subjectAltName=$3"; fi
  } >"$1.ext"
  openssl x509 -req -sha256 -in "$1.csr" -CA ca.crt -CAkey ca.key -CAcreateserial -days "$days" \
    -extfile "$1.ext" -out "$1.crt" 2>/dev/null
  rm "$1.csr" "$1.ext"
}

# List each name instead of a wildcard, because etcd resolves the names and compares them with the peer's address. There
# are five names, so that a cluster of three members can grow.
members=''
for ordinal in 0 1 2 3 4; do members+="DNS:etcd-$ordinal.$domain,"; done

issue etcd-peer serverAuth,clientAuth "${members%,}"
issue etcd-server serverAuth,clientAuth "${members}DNS:etcd-client.$namespace.svc,DNS:localhost,IP:127.0.0.1"
issue etcd-client clientAuth ''
say "certificates are in $PWD, valid for $days days"
[ -z "${DRY_RUN:-}" ] || exit 0

[ -n "$("${kubectl[@]}" get namespace "$namespace" --ignore-not-found -o name)" ] ||
  "${kubectl[@]}" create namespace "$namespace" --save-config
# ~/.kube/kuberc can turn on server-side apply, which refuses to overwrite a Secret that another tool has written.
for name in peer server client; do
  "${kubectl[@]}" create secret generic "etcd-$name-tls" -n "$namespace" --type=kubernetes.io/tls \
    --from-file=ca.crt --from-file=tls.crt="etcd-$name.crt" --from-file=tls.key="etcd-$name.key" \
    --dry-run=client -o yaml | "${kubectl[@]}" apply -f - --server-side=false --force-conflicts=false
done
