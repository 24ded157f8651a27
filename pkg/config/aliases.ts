import { environmentName, type SettingName } from "./settings.js";

/** Variable names from later NornicDB releases, accepted as aliases. */
export const VARIABLE_ALIASES: Readonly<Record<string, SettingName>> = {
  NORNICDB_CLUSTER_REPLICATION_SECRET: "cluster.secret",
};

/** Values from later NornicDB releases, accepted as aliases. */
const VALUE_ALIASES: { readonly [Name in SettingName]?: Readonly<Record<string, string>> } = {
  "cluster.ha.sync_mode": { quorum: "sync" },
  "cluster.cross_region_mode": { quorum: "semi_sync" },
};

/** @returns the canonical value, if `text` is a NornicDB alias */
export function canonicalValue(setting: SettingName, text: string): string | undefined {
  const words = VALUE_ALIASES[setting];
  return words !== undefined && Object.hasOwn(words, text) ? words[text] : undefined;
}

export function aliasNotice(setting: SettingName): string {
  return `is an alias of ${environmentName(setting)}`;
}
