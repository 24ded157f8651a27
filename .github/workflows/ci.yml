name: CI

on:
  push:
    branches: [main]
  pull_request:
  # The release check: every guarantee, and the chaos tests.
  schedule:
    - cron: "43 2 * * 6"
  workflow_dispatch:
    inputs:
      release:
        description: Run the release check
        type: boolean
        default: false

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}-${{ github.event_name }}-${{ inputs.release }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ (inputs.release || github.event_name == 'schedule') && 240 || 60 }}
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    # .ci/run installs Debian packages, and its tests create namespaces and mount file systems.
    container:
      image: node:26-bookworm
      # The tests keep their data on tmpfs only if it has 6 GiB free.
      options: --init --privileged --shm-size=8g
    steps:
      - uses: actions/checkout@v5
        with:
          # The compatibility tests build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --system --add safe.directory '*'
      # Docker mounts it with noexec, and the tests run programs from their data directories.
      - run: mount -o remount,exec /dev/shm
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - uses: actions/cache@v4
        if: ${{ !(inputs.release || github.event_name == 'schedule') }}
        with:
          path: dist/released
          key: builds-${{ hashFiles('package-lock.json', 'test/harness/released*.ts') }}-${{ matrix.shard }}
      - run: .ci/run ${{ (inputs.release || github.event_name == 'schedule') && '--release' || '' }} --shard ${{ matrix.shard }}/${{ strategy.job-total }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: results-${{ matrix.shard }}
          path: |
            dist/check
            dist/release-check
