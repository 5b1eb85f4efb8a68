name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  stages:
    runs-on: ubuntu-latest
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
      - id: list
        shell: bash
        env:
          GROUP: ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && 'nightly' || 'commit' }}
        run: tests/run --list commit "$GROUP" | jq --raw-input --null-input --raw-output '"names=\([inputs])"' >>"$GITHUB_OUTPUT"

  test:
    needs: stages
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.stages.outputs.names) }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: debian:12
      # The tests use io_uring and network namespaces. The stage package boots systemd on overlays in /var/tmp.
      options: --init --privileged --cgroupns=host --volume /var/tmp
    env:
      CCACHE_DIR: /var/cache/ccache
      CCACHE_MAXSIZE: 500M
    steps:
      - run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates git zstd
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The stage upgrade builds the latest release, and the history shows which files are new.
      - uses: actions/cache@v6
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ccache/${{ matrix.stage }}/${{ github.sha }}
          restore-keys: ccache/${{ matrix.stage }}/
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: config/scripts/install-toolchain
      - run: .ci/run ${{ matrix.stage }}

  # These containers have no container engine, so apps/run must build natively.
  ubuntu:
    strategy:
      fail-fast: false
      matrix:
        version: ["24.04", "26.04"]
    runs-on: ubuntu-latest
    timeout-minutes: 45
    container: ubuntu:${{ matrix.version }}
    steps:
      - run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates
      - uses: actions/checkout@v7
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: config/scripts/install-toolchain
      - run: apps/run --version

  build-release:
    if: github.event_name == 'push' && github.ref_type == 'tag'
    strategy:
      matrix:
        system: [debian-12, debian-13]
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - run: .ci/release ${{ matrix.system }} "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.system }}
          path: build/published

  attach-release:
    needs: [test, build-release]
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          path: build/artifacts
      # Both builds may have the same file of sources, and a parallel download into one directory could mix them.
      - run: mkdir build/published && for system in build/artifacts/*; do mv "$system"/* build/published; done
      - run: .ci/release attach "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
