# A tag vX.Y.Z is tested, built by deploy/release.sh, and published: image and chart on ghcr.io, everything else with the release.
name: Release

on:
  push:
    tags: ["v*"]

permissions: {}

jobs:
  test:
    uses: ./.github/workflows/ci.yml
    permissions:
      contents: read

  systems:
    uses: ./.github/workflows/systems.yml
    permissions:
      contents: read

  image:
    uses: ./.github/workflows/image.yml
    permissions:
      contents: read

  publish:
    needs: [test, systems, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    permissions:
      contents: write  # the release
      packages: write  # ghcr.io
    env:
      VERSION: ${{ github.ref_name }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Log in to ghcr.io
        env:
          TOKEN: ${{ github.token }}
        run: sudo docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
      - name: Build and push
        run: sudo deploy/release.sh "${VERSION#v}" --push "ghcr.io/${GITHUB_REPOSITORY_OWNER,,}"
      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$VERSION" --verify-tag --title "SkeinMQ ${VERSION#v}" --notes-file build/dist/release-notes.md build/dist/*
