import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { STORED_SQLITE, storedKind } from "../../../../pkg/data-dir/stored-kinds.ts";
import { restorePlainFiles } from "../../../../pkg/wiring/restore/sqlite-file.ts";
import type { ApplicationContent } from "../../../../pkg/wiring/restore/stage-application.ts";
import { EXIT } from "../../../exit-codes.ts";
import { usageError } from "../../failure.ts";
import type { Io } from "../../io.ts";
import { type CommandResult, table } from "../../output.ts";

interface Source extends ApplicationContent {
  readonly model: string;
  readonly details: Readonly<Record<string, string>>;
}

/** Implements `restore --sqlite-file` and `restore --files`. */
export async function restoreToFile(
  source: Source,
  given: Readonly<Record<"sqliteFile" | "files", string | undefined>>,
  io: Io,
): Promise<CommandResult> {
  if (source.model !== STORED_SQLITE.name)
    throw usageError(
      `the backup holds ${storedKind(source.model).description}`,
      given.files === undefined ? "omit --sqlite-file" : "omit --files",
    );
  const file = given.sqliteFile === undefined ? undefined : newSqliteFile(given.sqliteFile);
  const directory = given.files === undefined ? undefined : newSqliteFile(given.files);
  const { files, hasDatabase } = await restorePlainFiles(source, { file, directory }, io.progress);
  const json = {
    ...(file && { file }),
    ...(directory && { directory, files }),
    position: source.position.index,
    ...source.details,
    ...(!directory && files > 0 && { omitted: `${files} files; --files DIRECTORY writes them` }),
    ...(!file && hasDatabase && { omitted: "the named database; --sqlite-file FILE writes it" }),
  };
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
