name: CI
on: [push, pull_request]
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-24.04 # has Maven, and JDK 17 and 25 in /usr/lib/jvm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the releases are built from their commits
      - run: sudo .ci/run
