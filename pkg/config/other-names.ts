import { environmentName, type SettingName } from "./settings.js";

/** Variable names from later NornicDB releases, accepted as aliases. */
export const OTHER_NAMES: Readonly<Record<string, SettingName>> = {
  NORNICDB_CLUSTER_REPLICATION_SECRET: "cluster.secret",
};

/** Values from later NornicDB releases, accepted as aliases. */
const OTHER_WORDS: { readonly [Name in SettingName]?: Readonly<Record<string, string>> } = {
  "cluster.ha.sync_mode": { quorum: "sync" },
  "cluster.cross_region_mode": { quorum: "semi_sync" },
};

/** @returns the canonical value, if `text` is a NornicDB alias */
export function ownWord(setting: SettingName, text: string): string | undefined {
  const words = OTHER_WORDS[setting];
  return words !== undefined && Object.hasOwn(words, text) ? words[text] : undefined;
}

export function takenAs(setting: SettingName): string {
  return `is an alias of ${environmentName(setting)}`;
}
