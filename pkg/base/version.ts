import manifest from "../../package.json" with { type: "json" };

/** What `--version` says. */
export const VERSION: string = manifest.version;
