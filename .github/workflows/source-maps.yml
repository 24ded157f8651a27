name: Source maps

# Attaches the bundles' source maps to each release. The package omits them for their size.
on:
  release:
    types: [published]

permissions:
  contents: write

jobs:
  attach:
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
      - run: find dist/cmd dist/lib -name '*.map' | tar --create --gzip --file source-maps.tar.gz --files-from -
      - run: gh release upload "$GITHUB_REF_NAME" source-maps.tar.gz --clobber
        env:
          GH_TOKEN: ${{ github.token }}
