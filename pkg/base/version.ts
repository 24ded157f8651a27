import manifest from "../../package.json" with { type: "json" };

/** The package version, as printed by `--version`. */
export const VERSION: string = manifest.version;
