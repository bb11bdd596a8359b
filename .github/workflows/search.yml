# This workflow passes actionlint, but has never run on GitHub. See docs/contributors/CONTRIBUTING.md.
name: search

on:
  schedule:
    - cron: '47 3 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  search:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
        with:
          # The checks build earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - run: docker build --tag checks - < .ci/Dockerfile
      # The checks mount file systems, and use loop devices and cgroups.
      - run: >-
          docker run --rm --init --privileged --cgroupns host
          --volume /dev:/dev --volume /tmp --volume "$PWD:/odradek" checks .ci/run search 240
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-search
          path: .tools/failed-steps/
          include-hidden-files: true
          retention-days: 14
