# Drains, rollouts and lost nodes on kind, each night (test/cluster/nodes/README.md).
# kind, kubectl, Helm and docker are part of the runner's image.
name: Several nodes

on:
  schedule:
    - cron: '41 3 * * *'
  workflow_dispatch:
  # Called by release.yml.
  workflow_call:

permissions:
  contents: read

jobs:
  # Each part gets a cluster of its own, and should take no more than a third of the time limit.
  nodes:
    strategy:
      fail-fast: false
      matrix:
        part:
          - name: drains
            nodes: drains-unprotected drains-at-once drains-at-once-with-pdb drains-one-by-one
          - name: rollouts
            nodes: rollouts audit-mode trial-report
          - name: without credentials
            nodes: without-credentials metrics-drains-one-by-one metrics-drains-at-once metrics-partition
          - name: lost quorum without credentials
            nodes: metrics-lost-quorum
          - name: outages
            nodes: power-loss partition both-replicas-lost restart-all
          - name: late statuses and TLS
            nodes: slow-hook slow-hook-on-pvc tls-for-peers tls-for-clients
          - name: expiring overrides
            nodes: abandoned-recovery
          - name: replacements
            nodes: replace-leader replace-wiped replace-terminating replace-on-empty-dir replace-on-lost-node
          - name: replacements on other storage
            nodes: replace-on-named-directory replace-on-local-disk replace-on-static-volume
          - name: replacements with other settings
            nodes: replace-with-peer-tls replace-without-readiness replace-as-documented replace-with-short-url
          - name: disturbed replacements
            nodes: replace-killed replace-removed replace-reverted
          - name: repairs with spare nodes
            nodes: repair-one-lost repair-two-lost repair-two-cut-off
          - name: repairs without spare nodes
            nodes: repair-no-spare repair-no-spare-last-pod add-member-again
    name: ${{ matrix.part.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24.24.0
          cache: npm
      - run: npm ci
      - name: Create the cluster
        run: |
          kind create cluster --name nodes --config test/cluster/nodes/kind.yaml --wait 3m
          # kind waits only for the control plane.
          kubectl wait nodes --all --for=condition=Ready --timeout=3m
      - name: Build and load the image
        run: |
          image="etcd-guard:$(node -p 'require("./package.json").version')"
          docker buildx build --load --provenance=false --tag "$image" .
          kind load docker-image --name nodes "$image"
      - name: Run the scenarios
        env:
          NODE_COMMAND: test/cluster/nodes/kind-node.sh
          SCENARIOS: ${{ matrix.part.nodes }}
        run: |
          # shellcheck disable=SC2086  # a list of words
          npm run nodes -- --context kind-nodes $SCENARIOS
      - name: Show the logs
        if: failure()
        run: tail -n 500 /tmp/etcd-guard-scenarios-*/log /tmp/etcd-guard-scenarios-*/*/log
