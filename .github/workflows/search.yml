# Looks for unknown faults with new seeds. No change and no release waits for it.
name: Search

on:
  schedule:
    - cron: "43 4 * * 6"
  workflow_dispatch:

permissions:
  contents: read

concurrency: search

jobs:
  stages:
    runs-on: ubuntu-latest
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v7
      - id: list
        shell: bash
        run: tests/run --list search | jq --raw-input --null-input --raw-output '"names=\([inputs])"' >>"$GITHUB_OUTPUT"

  search:
    needs: stages
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.stages.outputs.names) }}
    runs-on: ubuntu-latest
    timeout-minutes: 355 # A hosted job ends after six hours.
    container:
      image: debian:12
      options: --init --privileged # The tests use io_uring and network namespaces.
    env:
      SYNOD_ROUNDS: 3
    steps:
      - run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates git
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The history shows which files have changed since the previous search.
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: config/scripts/install-toolchain
      - run: SYNOD_SINCE="$(git -c safe.directory="$PWD" rev-list -1 --first-parent --before='8 days ago' HEAD)" .ci/run ${{ matrix.stage }}
