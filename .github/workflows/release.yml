# A tag v1.2.3 becomes an image, a chart, a GitHub release and an npm package; docs/dev/releasing.md has them all.
# No job has more rights than it needs, and the one that may write to the repository runs nothing of npm's.
name: Release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+*']

permissions: {}

concurrency:
  group: release-${{ github.ref }}

jobs:
  # Nothing is published before all tests have passed on the tag, including the nightly ones.
  tests:
    name: tests
    uses: ./.github/workflows/ci.yml
    permissions:
      contents: read

  cluster:
    name: cluster
    uses: ./.github/workflows/e2e-minikube.yml
    permissions:
      contents: read

  nodes:
    name: nodes
    uses: ./.github/workflows/nodes.yml
    permissions:
      contents: read

  check:
    name: check
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
    outputs:
      version: ${{ steps.version.outputs.version }}
      repository: ${{ steps.version.outputs.repository }}
      source: ${{ steps.version.outputs.source }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # No cache in a release: what another workflow left there would get into it.
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24.24.0
          package-manager-cache: false
      - name: The tag is the version that package.json has
        id: version
        run: |
          version="$(node -p 'require("./package.json").version')"
          if [ "v$version" != "$GITHUB_REF_NAME" ]; then
            echo "::error::the tag is $GITHUB_REF_NAME, and package.json says $version"
            exit 1
          fi
          {
            # Names of images have no capitals.
            echo "repository=ghcr.io/${GITHUB_REPOSITORY,,}"
            echo "version=$version"
            echo "source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME"
          } >>"$GITHUB_OUTPUT"
      - name: The changelog has the release's date
        env:
          VERSION: ${{ steps.version.outputs.version }}
        run: scripts/release-changelog.sh "$VERSION" <CHANGELOG.md
      - run: npm ci
      - name: What the bundle is made of
        run: npm run --silent sbom >etcd-guard.spdx.json
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: sbom
          path: etcd-guard.spdx.json
          if-no-files-found: error
      - name: The command line tool, for npm install and for krew
        env:
          ETCD_GUARD_SOURCE_URL: ${{ steps.version.outputs.source }}
        run: |
          npm pack
          package="$(echo etcd-guard-*.tgz)"
          home="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          scripts/release-krew.sh "$package" "$home/releases/download/$GITHUB_REF_NAME/$package" "$home" >etcd-guard.yaml
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: package
          path: |
            etcd-guard-*.tgz
            etcd-guard.yaml
          if-no-files-found: error

  image:
    name: image
    needs: [tests, cluster, nodes, check]
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      contents: read
      # To push the image, its attestations and its signature.
      packages: write
      # To sign as this workflow.
      id-token: write
    outputs:
      digest: ${{ steps.build.outputs.digest }}
      bases: ${{ steps.bases.outputs.arguments }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: docker/setup-qemu-action@96fe6ef7f33517b61c61be40b68a1882f3264fb8 # v4.2.0
        with:
          platforms: arm64
      - uses: docker/setup-buildx-action@37fe631027851001ddb9b187196cc803df7f5f0e # v4.3.0
      - uses: docker/login-action@4907a6ddec9925e35a0a9e82d7399ccc52663121 # v4.1.0
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - name: When the commit was made
        id: commit
        run: echo "created=$(git log -1 --format=%cI)" >>"$GITHUB_OUTPUT"
      - name: The base images, by digest
        id: bases
        run: |
          arguments="$(scripts/release-bases.sh)"
          printf 'arguments<<END\n%s\nEND\n' "$arguments" >>"$GITHUB_OUTPUT"
      - name: Build and push
        id: build
        uses: docker/build-push-action@53b7df96c91f9c12dcc8a07bcb9ccacbed38856a # v7.3.0
        with:
          context: .
          platforms: linux/amd64,linux/arm64
          push: true
          tags: ${{ needs.check.outputs.repository }}:${{ needs.check.outputs.version }}
          build-args: |
            ${{ steps.bases.outputs.arguments }}
            VERSION=${{ needs.check.outputs.version }}
            ETCD_GUARD_SOURCE_URL=${{ needs.check.outputs.source }}
            REVISION=${{ github.sha }}
            CREATED=${{ steps.commit.outputs.created }}
          # The source is what packages on ghcr.io are linked to their repository by.
          labels: |
            org.opencontainers.image.source=${{ github.server_url }}/${{ github.repository }}
          provenance: mode=max
          sbom: true
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: sbom
      # The SBOM of the build lists what is installed in the image; the bundle hides its packages from it,
      # so they come as a second one.
      - name: Sign it, and attest what the bundle is made of
        env:
          IMAGE: ${{ needs.check.outputs.repository }}@${{ steps.build.outputs.digest }}
        run: |
          cosign sign --yes --recursive "$IMAGE"
          cosign attest --yes --type spdxjson --predicate etcd-guard.spdx.json "$IMAGE"

  chart:
    name: chart
    needs: [check, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
      # To push the chart and its signature.
      packages: write
      # To sign as this workflow.
      id-token: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: docker/login-action@4907a6ddec9925e35a0a9e82d7399ccc52663121 # v4.1.0
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - name: Pack the chart with the image by digest, push it and sign it
        env:
          IMAGE: ${{ needs.check.outputs.repository }}@${{ needs.image.outputs.digest }}
          CHARTS: ${{ needs.check.outputs.repository }}/charts
          ETCD_GUARD_SOURCE_URL: ${{ needs.check.outputs.source }}
          # The runner's own: nothing is to be fetched in a job that may write.
          HELM: helm
        run: |
          scripts/release-chart.sh "$IMAGE" charts
          helm push --registry-config "$HOME/.docker/config.json" charts/*.tgz "oci://$CHARTS" >pushed 2>&1 ||
            { cat pushed; exit 1; }
          digest="$(sed -n 's/^Digest: *//p' pushed)"
          cosign sign --yes "$CHARTS/etcd-guard@$digest"

  release:
    name: release
    needs: [check, image, chart]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      # To make the release.
      contents: write
      # To sign its checksums as this workflow.
      id-token: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: sbom
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: package
      - name: Manifests that name the image by digest
        env:
          IMAGE: ${{ needs.check.outputs.repository }}@${{ needs.image.outputs.digest }}
          ETCD_GUARD_SOURCE_URL: ${{ needs.check.outputs.source }}
          # The runner's own: nothing is to be fetched in a job that may write.
          KUBECTL: kubectl
        run: scripts/release-manifests.sh "$IMAGE" manifests
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - name: Checksums of all files, signed
        env:
          BASES: ${{ needs.image.outputs.bases }}
        run: |
          mkdir files
          echo "$BASES" >files/base-images.txt
          mv manifests/* etcd-guard.yaml etcd-guard.spdx.json etcd-guard-*.tgz files
          cd files
          sha256sum -- * >../checksums.txt
          mv ../checksums.txt .
          cosign sign-blob --yes --bundle checksums.txt.sigstore.json checksums.txt
      - name: Release
        env:
          GH_TOKEN: ${{ github.token }}
          VERSION: ${{ needs.check.outputs.version }}
          IMAGE: ${{ needs.check.outputs.repository }}@${{ needs.image.outputs.digest }}
        run: |
          home="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          # shellcheck disable=SC2016  # the backticks are Markdown
          {
            printf 'Before you upgrade, read the [changelog](%s/blob/%s/CHANGELOG.md). To install:\n\n' "$home" "$GITHUB_REF_NAME"
            printf '```\nhelm install etcd-guard oci://%s/charts/etcd-guard --version %s -n etcd-guard --create-namespace --wait\n```\n\n' \
              "${IMAGE%@*}" "$VERSION"
            printf 'Or without Helm:\n\n```\nkubectl apply -f %s/releases/download/%s/install.yaml\n```\n\n' "$home" "$GITHUB_REF_NAME"
            printf 'Image: `%s`. [How to check who built it](%s/blob/%s/docs/dev/releasing.md#checking-a-release)\n' \
              "$IMAGE" "$home" "$GITHUB_REF_NAME"
          } >notes.md
          case "$VERSION" in *-*) kind=--prerelease ;; *) kind=--latest ;; esac
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "etcd-guard $VERSION" --notes-file notes.md \
            "$kind" files/*

  npm:
    name: npm
    needs: release
    # Until the owner has set it up: CONTRIBUTING.md.
    if: vars.PUBLISH_TO_NPM == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      # To publish as this workflow, without a token that is kept.
      id-token: write
    steps:
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24.24.0
          package-manager-cache: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: package
      - name: Publish what the release has
        run: |
          case "$GITHUB_REF_NAME" in *-*) tag=next ;; *) tag=latest ;; esac
          npm publish --ignore-scripts --access public --tag "$tag" ./etcd-guard-*.tgz
