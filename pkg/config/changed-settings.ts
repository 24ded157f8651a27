import type { LoadedConfig } from "./load.ts";
import { Secret } from "./secret.ts";
import { SETTING_NAMES, type SettingName, settingOf } from "./settings.ts";

/** The settings that a configuration reload changes, in the order of `SETTINGS`. */
export interface ChangedSettings {
  /** The changed settings that are applied to the running node. */
  readonly live: readonly SettingName[];
  /** The changed settings that take effect only after a restart. */
  readonly needsRestart: readonly SettingName[];
}

/**
 * @param started - the settings at startup, the baseline for those that need a restart
 * @param last - the settings of the last reload, the baseline for reloadable ones
 */
export function changedSettings(
  { started, last }: { readonly started: LoadedConfig; readonly last: LoadedConfig },
  now: LoadedConfig,
): ChangedSettings {
  const differs = (before: LoadedConfig) => (name: SettingName) =>
    plain(before.values[name]) !== plain(now.values[name]);
  const isLive = (name: SettingName) => settingOf(name).live === true;
  return {
    live: SETTING_NAMES.filter(isLive).filter(differs(last)),
    needsRestart: SETTING_NAMES.filter((name) => !isLive(name)).filter(differs(started)),
  };
}

/** For comparison only. Never print the result: it contains secrets in cleartext. */
function plain(value: unknown): string {
  return JSON.stringify([value], function (this: Record<string, unknown>, key, shown) {
    const held = this[key];
    return held instanceof Secret ? held.reveal() : shown;
  });
}
