import type { SettingName } from "./settings.ts";

/** Environment variable names accepted as aliases. They come from later releases of NornicDB. */
export const VARIABLE_ALIASES: Readonly<Record<string, SettingName>> = {
  NORNICDB_CLUSTER_REPLICATION_SECRET: "cluster.secret",
};

/** Setting values from later NornicDB releases, mapped to this project's equivalents. */
const VALUE_ALIASES: { readonly [Name in SettingName]?: Readonly<Record<string, string>> } = {
  "cluster.ha.sync_mode": { quorum: "sync" },
  "cluster.cross_region_mode": { quorum: "semi_sync" },
};

/**
 * @returns this project's equivalent of a NornicDB setting value; undefined if `text` is not an
 * alias
 */
export function canonicalValue(setting: SettingName, text: string): string | undefined {
  const words = VALUE_ALIASES[setting];
  return words !== undefined && Object.hasOwn(words, text) ? words[text] : undefined;
}
