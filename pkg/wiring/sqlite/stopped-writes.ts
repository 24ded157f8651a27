import { existsSync } from "node:fs";
import type { LoadedConfig } from "../../config/index.ts";
import {
  type Diagnosis,
  diagnose,
  isCurrent,
  uncoveredFindings,
} from "../../files/unlisted/findings.ts";
import { writePolicy } from "../../files/unlisted/policy.ts";
import { attempt } from "../../files/unlisted/record.ts";
import { fileSettings } from "./file-settings.ts";

/** The unlisted writes of the last run of a stopped node, under the given settings. */
export function unlistedOfStopped(loaded: LoadedConfig): Diagnosis | undefined {
  const { config } = loaded;
  const settings = fileSettings(loaded, config, config.sqliteFile);
  const policy = writePolicy(settings, { canList: true, mode: config.mode });
  if (!existsSync(policy.journal)) return undefined;
  // The start reports an invalid list.
  return diagnose(policy, attempt(() => uncoveredFindings(policy).filter(isCurrent)) ?? []);
}
