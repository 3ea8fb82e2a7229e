name: CI
on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *' # with the full matrix
  workflow_dispatch: # also with the full matrix
concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-24.04 # has Maven and conda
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
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: | # the last one is the default
            25
            17
      - uses: actions/cache@v5
        with:
          path: ~/.m2/repository
          key: maven-${{ strategy.job-index }}-${{ hashFiles('**/pom.xml') }}
          restore-keys: maven-${{ strategy.job-index }}-
      - name: Let root use the cached repository
        run: |
          mkdir -p ~/.m2/repository
          sudo mkdir -p ~root/.m2
          sudo ln -sT ~/.m2/repository ~root/.m2/repository
      - name: Stop the runner's Docker, because the part "containers" starts an engine of its own
        run: sudo systemctl stop docker.socket docker.service
      - name: Run ${{ matrix.parts }}
        run: >-
          sudo env "PATH=$PATH" "JAVA_HOME=$JAVA_HOME" "JDK25_HOME=$JAVA_HOME_25_X64"
          .ci/run ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && '--full' || '' }}
          machine ${{ matrix.parts }}
      - name: Make what root has written readable
        if: ${{ !cancelled() }}
        run: sudo chown -R "$USER" . ~/.m2
      - uses: actions/upload-artifact@v6
        if: ${{ !cancelled() }}
        with:
          name: reports-${{ strategy.job-index }}
          include-hidden-files: true # those below .ci
          if-no-files-found: ignore
          retention-days: 14
          path: |
            **/target/surefire-reports
            target/failed
            .ci/ordinary-service/target/runs
