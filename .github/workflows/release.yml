# A tag vX.Y.Z is tested, built and signed by deploy/release.sh, and published on ghcr.io and with the release.
# Its manual is published on GitHub Pages.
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

  full:
    uses: ./.github/workflows/full.yml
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
    needs: [test, full, systems, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    permissions:
      contents: write  # the release
      packages: write  # ghcr.io
      id-token: write  # the identity that signs
    env:
      VERSION: ${{ github.ref_name }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: sigstore/cosign-installer@v4.0.0
      - uses: oras-project/setup-oras@v1
      - name: Log in to ghcr.io
        env:
          TOKEN: ${{ github.token }}
        run: sudo docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
      - name: Build, push and sign
        run: |
          sudo --preserve-env=ACTIONS_ID_TOKEN_REQUEST_URL,ACTIONS_ID_TOKEN_REQUEST_TOKEN env "PATH=$PATH" \
            deploy/release.sh "${VERSION#v}" --push "ghcr.io/${GITHUB_REPOSITORY_OWNER,,}" --sign keyless
      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$VERSION" --verify-tag --title "SkeinMQ ${VERSION#v}" --notes-file build/dist/release-notes.md build/dist/*

  manual:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      pages: write
      id-token: write  # the identity that deploys
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: deploy/deps.sh install site
      - run: deploy/site/build.sh "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/"
      - uses: actions/upload-pages-artifact@v3
        with:
          path: build/site
      - id: deploy
        uses: actions/deploy-pages@v4
