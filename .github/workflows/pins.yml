# Fails if a pinned release has a successor, or if a release or a key is about to expire.
name: pins
on:
  schedule:
    - cron: "17 6 * * 1"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  report:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache: false
      - run: cargo run --locked -p kubewright-lab -- pins
