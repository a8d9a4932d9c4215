name: Soak

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  # A new SQLite must fail here before it reaches an application.
  newest-sqlite:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: node:26-trixie
      options: --init --privileged
    env:
      APSW: apsw
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: .ci/install /opt/tools --only "fusermount3 python3 sqlite3 strace"
      - run: >-
          npx -y deno@2.9.11 task test --bundle tests/mount/sqlite_versions_test.ts tests/mount/attached_test.ts
          tests/mount/modes_test.ts tests/mount/system_calls_test.ts

  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    # .ci/soak installs Debian packages as root. The container test needs privileges to create namespaces.
    container:
      image: node:26-trixie
      options: --init --privileged
    env:
      XDG_CACHE_HOME: /var/cache
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade tests run earlier releases from the Git history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # With the record of earlier runs, unchanged code is not tested again.
      - uses: actions/cache/restore@v6
        with:
          path: /var/cache/walraft-test-records
          key: soak-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: soak-
      - run: .ci/soak --minutes 300
      - uses: actions/cache/save@v6
        if: ${{ !cancelled() }}
        with:
          path: /var/cache/walraft-test-records
          key: soak-${{ github.run_id }}-${{ github.run_attempt }}
