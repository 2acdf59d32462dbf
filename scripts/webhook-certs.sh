#!/usr/bin/env bash
# Creates a serving certificate for etcd-guard. You don't need this script if etcd-guard or cert-manager issues the
# certificate: see docs/operate/certificates.md.
#
#   scripts/webhook-certs.sh [option]... DIRECTORY
#
# The script writes ca.crt, tls.crt and tls.key into DIRECTORY. Pass tls.crt and tls.key to etcd-guard with --tls-cert
# and --tls-key, and pass ca.crt to scripts/patch-ca-bundle.sh. Without --signer, the script also writes ca.key.
# Keep ca.key secret: anyone who has that file can impersonate the webhook.
#
#   -n, --namespace NS    the namespace of the Service and the Secret (default etcd-guard)
#   --service NAME        etcd-guard's Service (default etcd-guard)
#   --name NAME           an additional DNS name or IP address, for a webhook that is called by URL (repeatable)
#   --days N              how many days tls.crt is valid (default 365)
#   --reuse-ca            sign with the ca.crt and ca.key in DIRECTORY, so that the caBundle stays valid
#   --signer NAME         request the certificate from this signer, through the cluster's certificates.k8s.io API
#   --ca FILE             the signer's CA; required with --signer, because the API does not provide the CA
#   --secret NAME         also store the certificate and its key in this Secret, of type kubernetes.io/tls
#   --help                this text
#
# Environment:
#   KUBECTL               the kubectl command, with optional arguments (default kubectl)
#
# --signer requires a signer that issues serving certificates, such as clusterissuers.cert-manager.io/NAME or
# beta.eks.amazonaws.com/app-serving. Kubernetes' built-in signers don't work: they sign only for kubelets and for
# clients of the API server, and certificates.k8s.io/v1 does not accept kubernetes.io/legacy-unknown.
# The script approves its own CertificateSigningRequest, so you need permission to approve requests for the signer.
set -euo pipefail

usage() { sed -n '2,/^set -/{/^set -/d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}"; }
say() { printf 'webhook-certs.sh: %s\n' "$*" >&2; }
die() { say "$*"; exit 1; }
exit_with_usage() { usage >&2; exit 2; }

namespace=etcd-guard service=etcd-guard days=365 reuse='' signer='' ca_file='' secret='' directory=''
more=()
while [ $# -gt 0 ]; do
  case "$1" in
    -n | --namespace | --service | --name | --days | --signer | --ca | --secret)
      [ $# -ge 2 ] || exit_with_usage
      case "$1" in
        -n | --namespace) namespace="$2" ;;
        --service) service="$2" ;;
        --name) more+=("$2") ;;
        --days) days="$2" ;;
        --signer) signer="$2" ;;
        --ca) ca_file="$2" ;;
        --secret) secret="$2" ;;
      esac
      shift
      ;;
    --reuse-ca) reuse=1 ;;
    -h | --help) usage; exit 0 ;;
    -*) exit_with_usage ;;
    *) [ -z "$directory" ] || exit_with_usage; directory="$1" ;;
  esac
  shift
done
[ -n "$directory" ] || exit_with_usage
[[ "$days" =~ ^[1-9][0-9]{0,4}$ ]] || die "--days must be a number of days (found '$days')"
case "$signer" in
  kubernetes.io/*)
    die "$signer does not sign for webhooks: leave --signer out, or name one that was installed for it"
    ;;
esac
if [ -n "$signer" ]; then
  [ -n "$ca_file" ] || die '--signer needs --ca FILE: the API does not provide the CA'
  [ -r "$ca_file" ] || die "$ca_file can't be read"
  [ -z "$reuse" ] || die '--signer and --reuse-ca exclude each other'
elif [ -n "$ca_file" ]; then
  die '--ca requires --signer'
fi
read -ra kubectl <<<"${KUBECTL:-kubectl}"
# If no cluster is configured, kubectl tries this address instead of localhost:8080, and rejects it.
export KUBERNETES_MASTER="${KUBERNETES_MASTER:-/the-kubeconfig-selects-no-cluster}"
command -v openssl >/dev/null || die 'openssl is not installed'
if [ -n "$signer$secret" ]; then
  command -v "${kubectl[0]}" >/dev/null || die "${kubectl[0]} is not installed"
fi

umask 077
mkdir -p "$directory"
work="$(mktemp -d "${TMPDIR:-/tmp}/webhook-certs.XXXXXX")"
request=''
cleanup() {
  rm -rf "$work"
  [ -n "$request" ] || return 0
  # ~/.kube/kuberc can make kubectl ask for confirmation.
  "${kubectl[@]}" delete csr "$request" --ignore-not-found --interactive=false >/dev/null || true
}
trap cleanup EXIT

base="$service.$namespace"
names="DNS:$base.svc,DNS:$base.svc.cluster.local,DNS:$base,DNS:$service"
for name in ${more[@]+"${more[@]}"}; do
  if [[ "$name" =~ ^[0-9.]+$|: ]]; then names="$names,IP:$name"; else names="$names,DNS:$name"; fi
done
cat >"$work/extensions" <<END
basicConstraints = critical, CA:FALSE
keyUsage = critical, digitalSignature
extendedKeyUsage = serverAuth
subjectAltName = $names
END

# run_quietly COMMAND...: shows its output only if it fails.
run_quietly() {
  "$@" >"$work/output" 2>&1 || { cat "$work/output" >&2; die "failed: $1 $2"; }
}

prepare_ca() {
  local one
  if [ -n "$reuse" ]; then
    for one in ca.crt ca.key; do
      [ -r "$directory/$one" ] || die "--reuse-ca: $directory/$one can't be read"
    done
    openssl x509 -in "$directory/ca.crt" -noout -checkend "$((days * 86400))" >/dev/null ||
      die "$directory/ca.crt expires within $days days: make a new one, without --reuse-ca"
    cp "$directory/ca.crt" "$directory/ca.key" "$work/"
    return
  fi
  run_quietly openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:named_curve -nodes -sha256 \
    -days "$((days > 3650 ? days : 3650))" -subj "/CN=etcd-guard by hand $(openssl rand -hex 4)" \
    -addext 'basicConstraints=critical,CA:TRUE,pathlen:0' -addext 'keyUsage=critical,keyCertSign,cRLSign' \
    -keyout "$work/ca.key" -out "$work/ca.crt"
}

sign_with_own_ca() {
  prepare_ca
  run_quietly openssl x509 -req -in "$work/tls.csr" -CA "$work/ca.crt" -CAkey "$work/ca.key" \
    -set_serial "0x$(openssl rand -hex 16)" -days "$days" -sha256 \
    -extfile "$work/extensions" -out "$work/tls.crt"
}

sign_by_cluster() {
  cp -- "$ca_file" "$work/ca.crt"
  request="$base-$(openssl rand -hex 4)"
  "${kubectl[@]}" create -f - >/dev/null <<END || { request=''; die 'the request was not accepted'; }
apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata:
  name: $request
spec:
  signerName: $signer
  expirationSeconds: $((days * 86400))
  usages: [digital signature, server auth]
  request: $(base64 <"$work/tls.csr" | tr -d '\n')
END
  "${kubectl[@]}" certificate approve "$request" >/dev/null || die "$request can't be approved"
  say "waiting for $signer to sign $request"
  local second
  for ((second = 0; second < 60; second++)); do
    "${kubectl[@]}" get csr "$request" -o 'jsonpath={.status.certificate}' >"$work/signed"
    if [ -s "$work/signed" ]; then
      base64 -d <"$work/signed" >"$work/tls.crt"
      return
    fi
    sleep 1
  done
  "${kubectl[@]}" get csr "$request" -o 'jsonpath={.status.conditions}' >&2 || true
  die "$signer has not signed within a minute: does anything in this cluster serve it?"
}

run_quietly openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:named_curve -nodes -sha256 \
  -subj "/CN=$service" -addext "subjectAltName=$names" -keyout "$work/tls.key" -out "$work/tls.csr"
if [ -n "$signer" ]; then sign_by_cluster; else sign_with_own_ca; fi

# Verify it as the API server will. The LibreSSL of macOS has no option to verify the name.
verify() { openssl verify -CAfile "$work/ca.crt" -untrusted "$work/tls.crt" -purpose sslserver "$@" "$work/tls.crt"; }
# The API server also trusts an intermediate CA without its root. Not every openssl has the option for that.
verify >"$work/output" 2>&1 || verify -partial_chain >/dev/null 2>&1 ||
  { cat "$work/output" >&2; die 'the certificate would not be accepted for the Service'; }
openssl x509 -in "$work/tls.crt" -noout -text | tr -s ', ' '\n' | grep -Fix "DNS:$base.svc" >/dev/null ||
  die "the certificate would not be accepted for the Service: it lacks the name $base.svc"

if [ -n "$secret" ]; then
  # ~/.kube/kuberc can turn on server-side apply, which refuses to overwrite a Secret that another tool has written.
  "${kubectl[@]}" -n "$namespace" create secret generic "$secret" --type=kubernetes.io/tls \
    --from-file="$work/ca.crt" --from-file="$work/tls.crt" --from-file="$work/tls.key" \
    --dry-run=client -o yaml | "${kubectl[@]}" apply -f - --server-side=false --force-conflicts=false >/dev/null ||
    die "Secret $namespace/$secret was not written"
  say "stored as Secret $namespace/$secret"
fi
for one in ca.crt ca.key tls.crt tls.key; do
  if [ -e "$work/$one" ]; then cp "$work/$one" "$directory/$one"; fi
done
say "made $directory/tls.crt, $(openssl x509 -in "$work/tls.crt" -noout -enddate | sed 's/notAfter=/valid until /')"
