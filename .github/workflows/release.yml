# Builds the packages, the image and the chart (docs/operate/deployment.md#releases). A tag such as v0.1.0 publishes them. A run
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
      RUSTUP_TOOLCHAIN: "1.100"
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
          cargo xtask test core lint

  # The manual as static files, for any web server.
  site:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    env:
      RUSTUP_TOOLCHAIN: "1.100"
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: mamba-org/setup-micromamba@v3
      - run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
          cargo xtask setup site
          cargo xtask docs
      - uses: actions/upload-artifact@v6
        with:
          name: site
          path: target/site

  # The packages have the program of the image, so each architecture compiles once, and the tests run the file that users get.
  linux:
    needs: names
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, target: x86_64-unknown-linux-musl }
          - { runner: ubuntu-24.04-arm, target: aarch64-unknown-linux-musl }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    env:
      TARGET: ${{ matrix.target }}
      RUSTUP_TOOLCHAIN: "1.100"
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      # `cargo xtask setup` installs the official command line with it.
      - uses: mamba-org/setup-micromamba@v3
      - name: Build the image
        run: |
          docker build --build-arg BUILD=trained --tag "steadfast:$TARGET" \
            --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
            --label "org.opencontainers.image.revision=$GITHUB_SHA" .
      - name: Start it
        run: |
          docker run --detach --name server --stop-timeout 75 --read-only --cap-drop ALL --volume data:/data \
            --publish 127.0.0.1:7243:7243 "steadfast:$TARGET" start --db-filename steadfast.db --allow-anyone-full-access
          curl --fail --retry 30 --retry-delay 1 --retry-all-errors http://127.0.0.1:7243/readyz ||
            { docker logs server; exit 1; }
          timeout 60 sh -c 'until docker inspect --format "{{.State.Health.Status}}" server | grep -qx healthy; do sleep 1; done'
          docker stop server
      - name: Pack
        run: |
          docker cp server:/usr/local/bin/steadfast "$RUNNER_TEMP/steadfast"
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
          cargo xtask dist --binary "$RUNNER_TEMP/steadfast" --target "$TARGET"
          docker save --output "$RUNNER_TEMP/image-$TARGET.tar" "steadfast:$TARGET"
      - name: Test the program and its packages
        run: |
          cargo xtask setup release
          cargo xtask test release "$RUNNER_TEMP/steadfast"
      - uses: actions/upload-artifact@v6
        with:
          name: image-${{ matrix.target }}
          path: ${{ runner.temp }}/image-${{ matrix.target }}.tar
      - uses: actions/upload-artifact@v6
        with:
          name: packages-${{ matrix.target }}
          # Only the files of this platform.
          path: |
            target/packages/*.tar.gz
            target/packages/steadfast_server-*.whl
            target/packages/*.deb
            target/packages/steadfast-server-*-*-*.tgz

  macos:
    needs: names
    strategy:
      matrix:
        include:
          - { runner: macos-15-intel, target: x86_64-apple-darwin }
          - { runner: macos-15, target: aarch64-apple-darwin }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    env:
      TARGET: ${{ matrix.target }}
      RUSTUP_TOOLCHAIN: "1.100"
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
      # Each package of the tests has a wheel for this version, also on Intel.
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - name: Build and pack
        run: |
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
          cargo xtask dist --target "$TARGET"
      - name: Test the program and its packages
        run: |
          cargo xtask setup release
          cargo xtask test release "target/$TARGET/dist/steadfast"
      - uses: actions/upload-artifact@v6
        with:
          name: packages-${{ matrix.target }}
          # Only the files of this platform.
          path: |
            target/packages/*.tar.gz
            target/packages/steadfast_server-*.whl
            target/packages/*.deb
            target/packages/steadfast-server-*-*-*.tgz

  windows-build:
    needs: names
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    env:
      TARGET: x86_64-pc-windows-gnu
      RUSTUP_TOOLCHAIN: "1.100"
    steps:
      - uses: actions/checkout@v5
      - name: Build and pack
        run: |
          sudo apt-get update
          sudo apt-get install --yes gcc-mingw-w64-x86-64-win32
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --target "$TARGET"
          cargo xtask dist --target "$TARGET"
      - uses: actions/upload-artifact@v6
        with:
          name: packages-${{ env.TARGET }}
          # Only the files of this platform.
          path: |
            target/packages/*.zip
            target/packages/steadfast_server-*.whl
            target/packages/steadfast-server-*-*-*.tgz
      - uses: actions/upload-artifact@v6
        with:
          name: launcher-${{ env.TARGET }}
          path: target/packages/steadfast-server-${{ needs.names.outputs.version }}.tgz

  windows:
    needs: [names, windows-build]
    runs-on: windows-latest
    timeout-minutes: 30
    env:
      VERSION: ${{ needs.names.outputs.version }}
    steps:
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/download-artifact@v7
        with:
          pattern: "*-x86_64-pc-windows-gnu"
          path: packages
          merge-multiple: true
      - name: Install each package, and ask its program for the version
        run: |
          python -m zipfile --extract packages/*.zip archive
          python -m pip install --no-index packages/*.whl
          echo '{}' >package.json
          npm install --offline --save-optional ./packages/*.tgz
          for program in archive/*/steadfast.exe steadfast-server; do
            test "$("$program" --version)" = "steadfast $VERSION"
          done
          test "$(npx --offline steadfast-server --version)" = "steadfast $VERSION"
      - name: Run a workflow, a job and a function, and their tests
        shell: pwsh
        run: |
          $PSNativeCommandUseErrorActionPreference = $true
          foreach ($language in 'python', 'typescript') {
            foreach ($kind in 'workflow', 'job', 'function') {
              steadfast init "$language-$kind" --language $language --kind $kind
              & ".\$language-$kind\run.cmd"
              & ".\$language-$kind\run.cmd" test
            }
          }

  # Nothing is public until all five programs and their packages have passed the tests.
  publish:
    if: github.ref_type == 'tag'
    needs: [names, test, linux, macos, windows]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      VERSION: ${{ needs.names.outputs.version }}
      IMAGE: ${{ needs.names.outputs.image }}
      GH_TOKEN: ${{ github.token }}
      RUSTUP_TOOLCHAIN: "1.100"
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v7
        with:
          pattern: image-*
          path: out
          merge-multiple: true
      - uses: actions/download-artifact@v7
        with:
          pattern: packages-*
          path: out/dist
          merge-multiple: true
      - name: Pack the chart, and write the files that are for all platforms
        run: |
          sed -i "s|^  repository: steadfast$|  repository: $IMAGE|" deploy/helm/steadfast/values.yaml
          helm package deploy/helm/steadfast --version "$VERSION" --app-version "$VERSION" --destination out/dist
          rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
          cargo xtask dist gather --out out/dist --url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/v$VERSION"
          mv out/dist/registry out/
          mkdir out/clients
          cp out/dist/steadfast-{bullmq,workflows}-*.tgz out/dist/steadfast_bullmq-*.whl out/clients/
      - uses: actions/upload-artifact@v6
        with:
          name: registry
          path: out/registry
      - uses: actions/upload-artifact@v6
        with:
          name: clients
          path: out/clients
      - name: Push the image
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          images=()
          for target in x86_64-unknown-linux-musl aarch64-unknown-linux-musl; do
            image="$IMAGE:$VERSION-${target%%-*}"
            docker load --input "out/image-$target.tar"
            docker tag "steadfast:$target" "$image"
            docker push "$image"
            images+=("$image")
          done
          docker buildx imagetools create --tag "$IMAGE:$VERSION" "${images[@]}"
      - name: Publish the release
        run: gh release create "v$VERSION" out/dist/* --verify-tag --notes "See CHANGELOG.md. The image is \`$IMAGE:$VERSION\`."

  # Set the repository's variable PUBLISH_TO_PYPI to true when PyPI has this workflow as a trusted publisher of both packages.
  pypi:
    if: vars.PUBLISH_TO_PYPI == 'true'
    needs: publish
    runs-on: ubuntu-24.04
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          pattern: packages-*
          path: out
          merge-multiple: true
      - uses: actions/download-artifact@v7
        with:
          name: clients
          path: out
      - run: mkdir dist && mv out/*.whl dist/
      - uses: pypa/gh-action-pypi-publish@release/v1
        with:
          # The client has its own version, which an earlier release may have published.
          skip-existing: true

  # Without the secret NPM_TOKEN, this publishes nothing.
  npm:
    needs: publish
    runs-on: ubuntu-24.04
    env:
      NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
    steps:
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          registry-url: https://registry.npmjs.org
      - uses: actions/download-artifact@v7
        with:
          pattern: packages-*
          path: platforms
          merge-multiple: true
      - uses: actions/download-artifact@v7
        with:
          name: registry
          path: registry
      - uses: actions/download-artifact@v7
        with:
          name: clients
          path: clients
      # The platforms go first. If one of their names belongs to somebody else, the launcher that depends on it is not published.
      - if: env.NODE_AUTH_TOKEN != ''
        run: for package in ./platforms/*.tgz ./registry/*.tgz; do npm publish "$package"; done
      # Each client has its own version, which an earlier release may have published.
      - if: env.NODE_AUTH_TOKEN != ''
        run: |
          for package in ./clients/*.tgz; do
            name="$(tar -xOf "$package" package/package.json | jq -r '.name + "@" + .version')"
            [[ -n "$(npm view "$name" version 2>/dev/null)" ]] || npm publish "$package"
          done
