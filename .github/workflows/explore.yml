name: Explore
on:
  schedule:
    - cron: '17 3 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  explore:
    runs-on: ubuntu-24.04 # has Maven
    timeout-minutes: 100
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 17
          cache: maven
      - run: .ci/explore
        timeout-minutes: 90 # so that the evidence is still uploaded
      - uses: actions/upload-artifact@v6
        if: ${{ failure() }}
        with:
          name: failures
          retention-days: 30
          path: |
            **/target/surefire-reports
            target/failed
