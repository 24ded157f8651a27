import { renderConfig, renderProblems } from "../../../pkg/config/index.ts";
import { withFilesChecked } from "../../check-files.ts";
import { EXIT } from "../../exit-codes.ts";
import type { Io } from "../io.ts";
import type { CommandResult } from "../output.ts";
import { type SettingsOptions, settingsFrom } from "../settings.ts";

/** Prints the effective settings as nornicd would load them, with secrets redacted. */
export function configShow(options: SettingsOptions & { origin?: boolean }, io: Io): CommandResult {
  const loaded = settingsFrom(options, io);
  const origins = Object.fromEntries(loaded.origins);
  return {
    exit: EXIT.ok,
    json: { config: loaded.config, ...(options.origin ? { origins } : {}) },
    text: renderConfig(loaded, { origins: options.origin === true }),
  };
}

/** @throws ConfigError listing every problem */
export function configCheck(options: SettingsOptions, io: Io): CommandResult {
  const { warnings } = withFilesChecked(settingsFrom(options, io));
  const notes = warnings.length === 0 ? "" : `${renderProblems(warnings)}\n`;
  return {
    exit: EXIT.ok,
    json: { ok: true, warnings },
    text: `${notes}configuration ok\n`,
  };
}
