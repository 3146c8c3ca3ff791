# Builds the archives, the image and the chart (docs/operate/deployment.md#releases). A tag such as v0.1.0 publishes them. A run
# by hand on a branch only builds.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  names:
    runs-on: ubuntu-24.04
    outputs:
      version: ${{ steps.names.outputs.version }}
      image: ${{ steps.names.outputs.image }}
    steps:
      - uses: actions/checkout@v5
      - id: names
        name: Compare the tag with the program's version
        run: |
          version="$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)"
          if [[ "$GITHUB_REF_TYPE" == tag && "$GITHUB_REF_NAME" != "v$version" ]]; then
            echo "the tag is $GITHUB_REF_NAME, but Cargo.toml has version $version" >&2
            exit 1
          fi
          echo "version=$version" >>"$GITHUB_OUTPUT"
          echo "image=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_OUTPUT"

  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      RUSTUP_TOOLCHAIN: "1.95"
    steps:
      - uses: actions/checkout@v5
      - run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
          cargo xtask test quick

  # The archive has the program of the image, so that each architecture compiles once.
  linux:
    needs: names
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, target: x86_64-unknown-linux-gnu }
          - { runner: ubuntu-24.04-arm, target: aarch64-unknown-linux-gnu }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 150
    env:
      TARGET: ${{ matrix.target }}
    steps:
      - uses: actions/checkout@v5
      - name: Build the image
        run: |
          docker build --build-arg BUILD=trained --tag "steadfast:$TARGET" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" .
      - name: Start it
        run: |
          docker run --detach --name server --read-only --cap-drop ALL --volume data:/data \
            --publish 127.0.0.1:7243:7243 "steadfast:$TARGET" start --db-filename steadfast.db --allow-anyone-full-access
          curl --fail --retry 30 --retry-delay 1 --retry-all-errors http://127.0.0.1:7243/readyz ||
            { docker logs server; exit 1; }
          docker stop server
      - name: Pack
        run: |
          docker cp server:/usr/local/bin/steadfast "$RUNNER_TEMP/steadfast"
          deploy/archive "$RUNNER_TEMP/steadfast" "$TARGET" out/dist
          docker save --output "out/image-$TARGET.tar" "steadfast:$TARGET"
      - uses: actions/upload-artifact@v5
        with:
          name: ${{ matrix.target }}
          path: out

  macos:
    needs: names
    strategy:
      matrix:
        include:
          - { runner: macos-15-intel, target: x86_64-apple-darwin }
          - { runner: macos-15, target: aarch64-apple-darwin }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    env:
      TARGET: ${{ matrix.target }}
      RUSTUP_TOOLCHAIN: "1.95"
    steps:
      - uses: actions/checkout@v5
      - name: Build
        run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
          cargo build --locked --profile dist --package steadfast
      - name: Start it
        run: |
          target/dist/steadfast start --db-filename "$RUNNER_TEMP/steadfast.db" &
          curl --fail --retry 30 --retry-delay 1 --retry-all-errors http://127.0.0.1:7243/readyz
          kill $!
      - name: Pack
        run: deploy/archive target/dist/steadfast "$TARGET" out/dist
      - uses: actions/upload-artifact@v5
        with:
          name: ${{ matrix.target }}
          path: out

  # Nothing is public until the tests have passed and all four builds have run.
  publish:
    if: github.ref_type == 'tag'
    needs: [names, test, linux, macos]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      VERSION: ${{ needs.names.outputs.version }}
      IMAGE: ${{ needs.names.outputs.image }}
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v6
        with:
          path: out
          merge-multiple: true
      - name: Pack the chart, and write the checksums
        run: |
          sed -i "s|^  repository: steadfast$|  repository: $IMAGE|" deploy/helm/steadfast/values.yaml
          helm package deploy/helm/steadfast --version "$VERSION" --app-version "$VERSION" --destination out/dist
          cd out/dist
          sha256sum steadfast-* >SHA256SUMS
      - name: Push the image
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          images=()
          for target in x86_64-unknown-linux-gnu aarch64-unknown-linux-gnu; do
            image="$IMAGE:$VERSION-${target%%-*}"
            docker load --input "out/image-$target.tar"
            docker tag "steadfast:$target" "$image"
            docker push "$image"
            images+=("$image")
          done
          docker buildx imagetools create --tag "$IMAGE:$VERSION" "${images[@]}"
      - name: Publish the release
        run: gh release create "v$VERSION" out/dist/* --verify-tag --notes "See CHANGELOG.md. The image is \`$IMAGE:$VERSION\`."
