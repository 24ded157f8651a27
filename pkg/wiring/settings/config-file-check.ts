import { readFileSync, statSync } from "node:fs";
import { decodeText } from "../../config/decode-text.ts";
import type { Config } from "../../config/index.ts";
import { isSection, isSettingName } from "../../config/load.ts";
import { readYaml } from "../../config/read-yaml.ts";
import { SETTING_NAMES, type SettingName, settingOf } from "../../config/settings.ts";
import { problem, problemIf } from "../../replication/catalogue.ts";
import type { HealthProblem } from "../../replication/problem.ts";
import type { Clock } from "../../runtime/index.ts";

/** Health reports within this time share one read of the file. */
const FRESH_MS = 1_000;

type FileSettings = Map<SettingName, string>;

/** Reports a configuration file from which the next start would take other settings, or none. */
export class ConfigFileCheck {
  readonly #path: string | undefined;
  readonly #clock: Clock;
  /** The file's values that are in effect. Undefined without a regular file. */
  readonly #inEffect: FileSettings | undefined;
  #text: string | undefined;
  #readMs = Number.NEGATIVE_INFINITY;
  #problems: readonly HealthProblem[] = [];

  constructor({ configFile }: Config, clock: Clock) {
    this.#path = configFile;
    this.#clock = clock;
    this.#text = readRegularFile(configFile);
    this.#inEffect = settingsIn(this.#text);
  }

  readonly problems = (): readonly HealthProblem[] => {
    if (this.#inEffect === undefined || this.#clock.monotonicMs() - this.#readMs < FRESH_MS)
      return this.#problems;
    this.#readMs = this.#clock.monotonicMs();
    const text = readRegularFile(this.#path);
    if (text !== this.#text) this.#problems = compare(this.#inEffect, text);
    this.#text = text;
    return this.#problems;
  };

  /** Records that the file's live settings are now in effect. */
  onReloaded(): void {
    const text = readRegularFile(this.#path);
    const onDisk = settingsIn(text);
    if (this.#inEffect === undefined || onDisk === undefined) return;
    for (const name of SETTING_NAMES.filter((one) => settingOf(one).live)) {
      const value = onDisk.get(name);
      if (value === undefined) this.#inEffect.delete(name);
      else this.#inEffect.set(name, value);
    }
    this.#text = text;
    this.#problems = compare(this.#inEffect, text);
  }
}

/** Health needs no credentials, so a cause names settings but quotes nothing from the file. */
function compare(inEffect: FileSettings, text: string | undefined): HealthProblem[] {
  // Some deployments remove the file after the start, so that is only a warning.
  if (text === undefined)
    return [problem("settings_changed", "the configuration file is missing or unreadable")];
  const onDisk = settingsIn(text);
  const changed = SETTING_NAMES.filter((name) => onDisk?.get(name) !== inEffect.get(name));
  if (onDisk === undefined || changed.some((name) => isInvalid(name, onDisk.get(name)))) {
    const cause = "the configuration file is invalid, so a restart would fail";
    return [problem("settings_changed", cause, { severity: "degraded" })];
  }
  // No restart or failover depends on the log's level and format.
  const names = changed.filter((name) => !name.startsWith("log.")).join(", ");
  return problemIf(
    "settings_changed",
    names !== "" && `the configuration file has changes that are not in effect: ${names}`,
  );
}

function isInvalid(name: SettingName, value: string | undefined): boolean {
  return value !== undefined && settingOf(name).kind.parse(value.trim()) === undefined;
}

/** @returns undefined if the text is not YAML, or names an unknown setting */
function settingsIn(text: string | undefined): FileSettings | undefined {
  if (text === undefined) return undefined;
  const { values, faults } = readYaml(text, isSection);
  const settings: FileSettings = new Map();
  for (const value of values) {
    if (isSettingName(value.path)) settings.set(value.path, value.text);
    else if (value.path !== "$schema") return undefined;
  }
  return faults.length === 0 ? settings : undefined;
}

function readRegularFile(path: string | undefined): string | undefined {
  try {
    // A pipe can be read only once.
    return path && statSync(path).isFile() ? decodeText(readFileSync(path)) : undefined;
  } catch {
    return undefined;
  }
}
