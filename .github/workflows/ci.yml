name: CI
on: [push, pull_request]
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-24.04 # has Maven, and JDK 17 and 25 in /usr/lib/jvm
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        parts: # together, all the parts of .ci/run
          - lint alerts tests examples
          - slow compatibility
          - thorough
          - versions
          - redis valkey containers postgres
          - publish consumers jdk25
          - service
          - faults benchmarks
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the releases are built from their commits
      - run: sudo .ci/run machine ${{ matrix.parts }}
