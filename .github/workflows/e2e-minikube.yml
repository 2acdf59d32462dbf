# The demo on minikube and on kind, and on kind the scenarios of test/cluster that need no node to be stopped.
# minikube, kind, kubectl, Helm and docker are part of the runner's image.
name: Demo on a cluster

on:
  push:
    branches: [main]
  pull_request:
    paths:
      - .github/kind.yaml
      - .github/workflows/e2e-minikube.yml
      - Dockerfile
      - deploy/**
      - docs/repair/alarms-and-credentials.md
      - docs/operate/certificates.md
      - docs/protect/deletion-protection.md
      - docs/repair/lost-quorum.md
      - docs/repair/members.md
      - docs/operate/metrics.md
      - docs/reference/observability.md
      - docs/operate/operating.md
      - docs/operate/overrides.md
      - docs/dev/releasing.md
      - docs/repair/README.md
      - docs/runbooks/**
      - docs/operate/security.md
      - docs/tutorial.md
      - package-lock.json
      - scripts/e2e-cluster.sh
      - scripts/e2e-release.sh
      - scripts/e2e-repairs.sh
      - scripts/lib/cluster-story.sh
      - scripts/minikube-demo.sh
      - scripts/restore.sh
      - scripts/uninstall.sh
      - src/**
      - test/cluster/**
      - test/harness/programs/**
  schedule:
    - cron: '17 4 * * *'
  workflow_dispatch:
  # Called by release.yml.
  workflow_call:

permissions:
  contents: read

concurrency:
  group: e2e-minikube-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  demo:
    strategy:
      fail-fast: false
      matrix:
        include:
          - tool: minikube
            flags: ''
            start: ''
          - tool: kind
            flags: --kind
            start: --config=.github/kind.yaml
    name: demo on ${{ matrix.tool }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    env:
      FLAGS: ${{ matrix.flags }}
      START_FLAGS: ${{ matrix.start }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: From nothing
        run: scripts/minikube-demo.sh ${FLAGS:+"$FLAGS"}
      - name: Again, on the same cluster
        run: scripts/minikube-demo.sh ${FLAGS:+"$FLAGS"}
      - name: Show the logs
        if: failure()
        env:
          TOOL: ${{ matrix.tool }}
        run: |
          export KUBECONFIG="$HOME/.cache/etcd-guard/$TOOL.kubeconfig"
          kubectl describe nodes
          kubectl logs -n etcd-guard -l app.kubernetes.io/name=etcd-guard --tail=200 --prefix
          kubectl logs -n etcd -l app.kubernetes.io/name=etcd --tail=100 --prefix
      - name: Delete the cluster
        if: always()
        run: scripts/minikube-demo.sh ${FLAGS:+"$FLAGS"} --down

  # Each part gets a cluster of its own, and should take no more than a third of the time limit. Some scenarios need a
  # new PVC to be empty, which it is not on minikube. replace-on-named-directory in nodes.yml covers such storage.
  scenarios:
    strategy:
      fail-fast: false
      matrix:
        part:
          - name: etcd's pods
            cluster: deletions drain etcd-rollout commands injected-file readiness-gate tls
          - name: etcd-guard's pods
            cluster: guard-rollout missing-image certificate guard-down
          - name: auto-protect
            cluster: auto-protect-tls opt-out namespace-label scale-to-zero deletion-protection only-copy tutorial
          - name: hardening
            cluster: observing own-certificate hardening host-network
          - name: judge
            cluster: judge
          - name: repairs 1
            repairs: interrupted volumes credentials declined silent split pull passwordless deleted data-only
          - name: repairs 2
            repairs: crashing unannounced stale killed hook guessed tools quota recovery audit-forward
          - name: repairs 3
            repairs: snapshot members wal replaced colleague ordered missing digests context lost-password doomed-storage
          - name: repairs 4
            repairs: single five authorities bitnami no-script stray grow unhooked forced configured metrics-password
          - name: repairs 5
            repairs: shrink runbooks options example login probes unnamed unnamed-by-hand unnamed-script metrics-tls audit-shell
          - name: release
            release: true
    name: ${{ matrix.part.name }} on kind
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # Earlier releases are built from the history.
          fetch-depth: 0
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24.24.0
          cache: npm
      - run: npm ci
      - name: Build the image
        run: |
          image="etcd-guard:$(node -p 'require("./package.json").version')"
          docker buildx build --load --provenance=false --tag "$image" .
          echo "IMAGE=$image" >>"$GITHUB_ENV"
      - name: Create the cluster
        run: |
          kind create cluster --name e2e --config .github/kind.yaml --wait 3m
          # kind waits only for the control plane.
          kubectl wait nodes --all --for=condition=Ready --timeout=3m
          kind load docker-image --name e2e "$IMAGE"
      - name: Run the scenarios of test/cluster/operations
        if: matrix.part.cluster
        env:
          SCENARIOS: ${{ matrix.part.cluster }}
        run: |
          # shellcheck disable=SC2086  # a list of words
          scripts/e2e-cluster.sh --context "$(kubectl config current-context)" $SCENARIOS
      - name: Run the scenarios of test/cluster/repairs
        if: matrix.part.repairs
        env:
          SCENARIOS: ${{ matrix.part.repairs }}
        run: |
          grep '^helm install ' README.md | sh
          # shellcheck disable=SC2086  # a list of words
          scripts/e2e-repairs.sh $SCENARIOS
      - name: Use a release without the checkout
        if: matrix.part.release
        run: scripts/e2e-release.sh --context "$(kubectl config current-context)"
      - name: Show the logs
        if: failure()
        run: tail -n 500 /tmp/etcd-guard-scenarios-*/log /tmp/etcd-guard-scenarios-*/*/log
