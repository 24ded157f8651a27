name: Advisories

# Scans the bundled dependencies, which `npm audit` does not see in a user's project.
on:
  schedule:
    - cron: "17 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  scan:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - run: npm run build
      - uses: anchore/scan-action@v6
        with:
          sbom: dist/lib/bom.cdx.json
          severity-cutoff: negligible
          output-format: table
