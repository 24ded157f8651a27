import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { STORED_SQLITE, storedKind } from "../../../../pkg/data-dir/stored-kinds.js";
import { restoreSqliteFile } from "../../../../pkg/wiring/restore/sqlite-file.js";
import type { ApplicationContent } from "../../../../pkg/wiring/restore/stage-application.js";
import { EXIT } from "../../../exit-codes.js";
import { usageError } from "../../failure.js";
import { type CommandResult, table } from "../../output.js";

interface Source extends ApplicationContent {
  readonly model: string;
  readonly details: Readonly<Record<string, string>>;
}

/** Implements `restore --sqlite-file`. */
export async function restoreToFile(source: Source, path: string): Promise<CommandResult> {
  if (source.model !== STORED_SQLITE.name)
    throw usageError(
      `the backup holds ${storedKind(source.model).description}`,
      "omit --sqlite-file",
    );
  const file = newSqliteFile(path);
  await restoreSqliteFile(source, file);
  const json = { file, position: source.position.index, ...source.details };
  return { exit: EXIT.ok, json, text: table(Object.entries(json).map((row) => row.map(String))) };
}

/** @returns the absolute path of a database that can be created without overwriting anything */
export function newSqliteFile(path: string): string {
  const file = resolve(path);
  // SQLite would apply a leftover journal to the new file.
  const existing = ["", "-wal", "-journal"].map((suffix) => file + suffix).find(existsSync);
  if (existing !== undefined) throw usageError(`${existing} exists`, "name a new file");
  if (!existsSync(dirname(file))) throw usageError(`${dirname(file)} does not exist`, "create it");
  return file;
}
