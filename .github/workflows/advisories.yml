# Checks the lock files against RustSec's advisories. It also runs daily, since an advisory can appear while nothing changes here.
name: advisories

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 5 * * *'

permissions:
  contents: read

jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    container:
      image: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: cargo install --locked cargo-deny
      - run: cargo deny --locked check advisories
      - run: cargo deny --locked --manifest-path examples/Cargo.toml check --config deny.toml advisories
