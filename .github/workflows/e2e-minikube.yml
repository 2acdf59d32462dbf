# The demo on a real cluster with current Kubernetes: from nothing, again on what is there; then what
# the operating guide promises; and down.
# minikube, kind, kubectl and docker are part of the runner's image.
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
      - docs/releases.md
      - docs/repair.md
      - docs/tutorial.md
      - package-lock.json
      - scripts/e2e-cluster.sh
      - scripts/e2e-release.sh
      - scripts/e2e-repairs.sh
      - scripts/lib/cluster-story.sh
      - scripts/lib/tutorial.sh
      - scripts/minikube-demo.sh
      - scripts/repairs/**
      - scripts/restore.sh
      - scripts/uninstall.sh
      - src/**
      - test/restore-judge/**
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
          - name: minikube
            flags: ''
            start: ''
            context: etcd-guard
          - name: kind
            flags: --kind
            start: --config=.github/kind.yaml
            context: kind-etcd-guard
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      FLAGS: ${{ matrix.flags }}
      START_FLAGS: ${{ matrix.start }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # The release is upgraded from an earlier commit.
          fetch-depth: 0
      - name: From nothing
        run: scripts/minikube-demo.sh $FLAGS
      - name: Again, on the cluster that is there
        run: scripts/minikube-demo.sh $FLAGS
      # What docs/tested-versions.md promises, on the image that the demo has loaded.
      - name: Away, and all of it under load
        env:
          NAME: ${{ matrix.name }}
          CONTEXT: ${{ matrix.context }}
        run: |
          export KUBECONFIG="$HOME/.cache/etcd-guard/$NAME.kubeconfig"
          scripts/uninstall.sh
          kubectl delete namespace etcd
          scripts/e2e-cluster.sh --context "$CONTEXT" --keep
      - name: A release, without the checkout
        env:
          NAME: ${{ matrix.name }}
          CONTEXT: ${{ matrix.context }}
        run: |
          export KUBECONFIG="$HOME/.cache/etcd-guard/$NAME.kubeconfig"
          scripts/e2e-release.sh --context "$CONTEXT"
      - name: What the guard and etcd say
        if: failure()
        env:
          NAME: ${{ matrix.name }}
        run: |
          export KUBECONFIG="$HOME/.cache/etcd-guard/$NAME.kubeconfig"
          kubectl get all,pvc,events -n etcd-guard -o wide
          kubectl get all,pvc,events,etcdguards -n etcd -o wide
          kubectl describe nodes
          kubectl logs -n etcd-guard -l app.kubernetes.io/name=etcd-guard --tail=200 --prefix
          kubectl logs -n etcd -l app.kubernetes.io/name=etcd --tail=100 --prefix
      - name: Down
        if: always()
        run: scripts/minikube-demo.sh $FLAGS --down
