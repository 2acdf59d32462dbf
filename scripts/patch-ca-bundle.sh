#!/usr/bin/env bash
# Writes the CA that the API server has to trust into the caBundle of etcd-guard's webhooks. etcd-guard does that by
# itself, so you need this only with --tls-cert, or if etcd-guard has no permission to write webhook configurations.
#
#   scripts/patch-ca-bundle.sh [CA_FILE] [option]...
#
#   CA_FILE               a PEM file with one or more CA certificates (default: ca.crt of the Secret)
#   --secret NAME         the Secret that contains ca.crt (default etcd-guard-tls)
#   -n, --namespace NS    the namespace of the Secret and the Service (default etcd-guard)
#   --service NAME        etcd-guard's Service (default etcd-guard)
#   --configuration NAME  the ValidatingWebhookConfiguration (default etcd-guard)
#   --check               change nothing, and exit with code 3 if a caBundle differs from the CA
#   --help                this text
#
# Environment:
#   KUBECTL               the kubectl command, with optional arguments (default kubectl)
#
# The script updates all webhooks of the configuration, except webhooks that call another Service.
#
# To replace a CA without downtime:
#   1. Run the script with a file that contains both the old CA and the new CA.
#   2. Make etcd-guard serve the new certificate.
#   3. Run the script with only the new CA.
set -euo pipefail

usage() { sed -n '2,/^set -/{/^set -/d;s/^# \{0,1\}//;p;}' "${BASH_SOURCE[0]}"; }
say() { printf 'patch-ca-bundle.sh: %s\n' "$*" >&2; }
die() { say "$*"; exit 1; }

file='' secret=etcd-guard-tls namespace=etcd-guard service=etcd-guard configuration=etcd-guard check=''
while [ $# -gt 0 ]; do
  case "$1" in
    --secret | -n | --namespace | --service | --configuration)
      [ $# -ge 2 ] || { usage >&2; exit 2; }
      case "$1" in
        --secret) secret="$2" ;;
        -n | --namespace) namespace="$2" ;;
        --service) service="$2" ;;
        --configuration) configuration="$2" ;;
      esac
      shift
      ;;
    --check) check=1 ;;
    -h | --help) usage; exit 0 ;;
    -*) usage >&2; exit 2 ;;
    *) [ -z "$file" ] || { usage >&2; exit 2; }; file="$1" ;;
  esac
  shift
done
read -ra kubectl <<<"${KUBECTL:-kubectl}"
# If no cluster is configured, kubectl tries this address instead of localhost:8080, and rejects it.
export KUBERNETES_MASTER="${KUBERNETES_MASTER:-/the-kubeconfig-selects-no-cluster}"
for program in "${kubectl[0]}" openssl base64; do
  command -v "$program" >/dev/null || die "$program is not installed"
done

work="$(mktemp -d "${TMPDIR:-/tmp}/patch-ca-bundle.XXXXXX")"
trap 'rm -rf "$work"' EXIT

if [ -n "$file" ]; then
  [ -r "$file" ] || die "$file can't be read"
  from="$file"
  cat -- "$file" >"$work/ca.crt"
else
  from="ca.crt of Secret $namespace/$secret"
  "${kubectl[@]}" -n "$namespace" get secret "$secret" \
    -o 'jsonpath={.data.ca\.crt}' >"$work/ca.b64" || die "Secret $namespace/$secret can't be read"
  base64 -d <"$work/ca.b64" >"$work/ca.crt" || die "$from is not base64"
fi

# Accept only a CA that is valid now: with anything else the API server could not reach etcd-guard.
if grep -q -- '-----BEGIN .*PRIVATE KEY-----' "$work/ca.crt"; then
  die "$from holds a private key, which must not go into a webhook configuration"
fi
awk -v work="$work" '
  /-----BEGIN CERTIFICATE-----/ { n++; inside = 1 }
  inside { print > (work "/" n ".pem") }
  /-----END CERTIFICATE-----/ { inside = 0 }
' "$work/ca.crt"
valid=0
for one in "$work"/*.pem; do
  [ -e "$one" ] || die "$from holds no PEM certificate"
  subject="$(openssl x509 -in "$one" -noout -subject -nameopt RFC2253 2>/dev/null)" ||
    die "$from: certificate $(basename "$one" .pem) can't be read"
  case "$(openssl x509 -in "$one" -noout -text 2>/dev/null)" in
    *CA:TRUE*) ;;
    *) die "$from: ${subject#subject=} is not a CA" ;;
  esac
  if openssl x509 -in "$one" -noout -checkend 0 >/dev/null; then
    valid=1
  else
    say "note: ${subject#subject=} has expired"
  fi
done
[ "$valid" -eq 1 ] || die "$from: every certificate has expired"
bundle="$(cat "$work"/*.pem | base64 | tr -d '\n')"

# One line for each webhook: its index, name, Service and caBundle; an empty field is a dash.
# shellcheck disable=SC2016  # the template's own variables
"${kubectl[@]}" get validatingwebhookconfiguration "$configuration" -o go-template='
{{- range $place, $webhook := .webhooks -}}
{{ $place }} {{ $webhook.name }} {{ with $webhook.clientConfig.service }}{{ .namespace }}/{{ .name }}{{ else }}-{{ end }} {{ with $webhook.clientConfig.caBundle }}{{ . }}{{ else }}-{{ end }}
{{ end -}}' >"$work/webhooks" ||
  die "ValidatingWebhookConfiguration $configuration can't be read"

operations='' ours=0 wrong=0
while read -r place name target now; do
  [ -n "$place" ] || continue
  if [ "$target" != - ] && [ "$target" != "$namespace/$service" ]; then
    say "left alone: webhook $name, which is for Service $target"
    continue
  fi
  ours=$((ours + 1))
  if [ "$now" = "$bundle" ]; then continue; fi
  wrong=$((wrong + 1))
  # The test fails if the list has changed meanwhile; "add" replaces what is there.
  operations="$operations${operations:+,}
    {\"op\": \"test\", \"path\": \"/webhooks/$place/name\", \"value\": \"$name\"},
    {\"op\": \"add\", \"path\": \"/webhooks/$place/clientConfig/caBundle\", \"value\": \"$bundle\"}"
done <"$work/webhooks"

[ "$ours" -gt 0 ] ||
  die "no webhook of $configuration names Service $namespace/$service or a URL"
if [ "$wrong" -eq 0 ]; then
  say "nothing to change: all of etcd-guard's webhooks in $configuration trust $from"
  exit 0
fi
if [ -n "$check" ]; then
  say "the caBundle of $wrong of $ours webhooks in $configuration differs from $from"
  exit 3
fi
printf '[%s]\n' "$operations" >"$work/patch.json"
"${kubectl[@]}" patch validatingwebhookconfiguration "$configuration" --type=json \
  --patch "$(cat "$work/patch.json")" >/dev/null ||
  die "ValidatingWebhookConfiguration $configuration was not changed"
say "$wrong of $ours webhooks in $configuration now trust $from"
