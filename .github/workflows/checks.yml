# This workflow passes actionlint, but has never run on GitHub. See docs/contributors/CONTRIBUTING.md.
name: checks

on:
  pull_request:
  push:
    branches: [main]
    tags: ['v*']
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  plan:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      jobs: ${{ steps.plan.outputs.jobs }}
    steps:
      - uses: actions/checkout@v5
      - id: plan
        run: echo "jobs=$(node .ci/jobs.mjs "$GITHUB_EVENT_NAME")" >> "$GITHUB_OUTPUT"

  linux:
    name: ${{ matrix.step || 'gate' }}
    needs: plan
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.plan.outputs.jobs) }}
    env:
      STEP: ${{ matrix.step }}
    steps:
      - uses: actions/checkout@v5
        with:
          # The checks build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: docker build --tag checks - < .ci/Dockerfile
      # The checks mount file systems, and use loop devices and cgroups. Podman needs a /tmp that is not an overlay.
      - run: >-
          docker run --rm --init --privileged --cgroupns host
          --volume /dev:/dev --volume /tmp --volume "$PWD:/odradek" checks .ci/run ${STEP:+"$STEP"}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.step || 'gate' }}
          path: .tools/failed-steps/
          include-hidden-files: true
          retention-days: 14

  test:
    runs-on: ${{ matrix.system }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        system: [macos-latest, windows-latest]
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm test

  release-files:
    if: github.ref_type == 'tag' || github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: actions/setup-go@v6
        with:
          go-version: '1.26'
          cache: false
      - run: npm ci
      - run: npm run release
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: release/
          if-no-files-found: error
