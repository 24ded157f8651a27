/** Checks the file that `nornicctl sqlite import` is given. */

import { existsSync, realpathSync, statSync } from "node:fs";
import { messageOf } from "../../../base/message-of.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import { examinePath } from "../../../sqlite/adoption/guard/guard-file.ts";
import { schemaObjects } from "../../../sqlite/file/catalog.ts";
import { withConnection } from "../../../sqlite/file/connection.ts";
import { isInWalMode, readStart } from "../../../sqlite/file/file-header.ts";
import { dropInternalTables } from "../../../sqlite/file/metadata.ts";
import { copyAndCheck, isBlank } from "../../../sqlite/scan/copy-source.ts";

const MAGIC = "SQLite format 3\0";
const LOAD_DUMP = "load it into a new file with sqlite3 new.db < DUMP, and import that";
const ANOTHER_FILE = "import a complete SQLite database";

/** The tools for compressed files, by their first bytes. */
const DECOMPRESSORS = {
  "1f8b": "gunzip",
  "28b52ffd": "unzstd",
  fd377a58: "unxz",
  "425a68": "bunzip2",
  "504b0304": "unzip",
};

/**
 * Copies the file, and checks it as an adoption does.
 * @returns the number of its tables
 * @throws ReplicationError `INVALID`
 */
export function copyForImport(source: string, copy: string): number {
  checkFormat(source);
  let isEmpty: boolean;
  try {
    isEmpty = isBlank(copyAndCheck(source, copy, "imported"));
  } catch (error) {
    throw new ReplicationError("INVALID", messageOf(error), {
      hint: "correct the file, and run the command again",
    });
  }
  if (isEmpty && isInWalMode(source) && !existsSync(`${realpathSync(source)}-wal`)) {
    throw refusal(
      source,
      "it is empty and in WAL mode, so its data may be in a -wal file that was not copied with it",
      `put that file beside it as ${source}-wal; to empty the database on purpose, import a file from sqlite3 empty.db VACUUM`,
    );
  }
  return withConnection(copy, (connection) => {
    dropInternalTables(connection);
    return schemaObjects(connection).filter(({ type }) => type === "table").length;
  });
}

function checkFormat(source: string): void {
  const found = examinePath(source);
  if (found.kind === "guard") {
    throw refusal(
      source,
      `it is a guard, which holds no data: its database is in ${found.guard.dataDir}`,
      "for a copy of that database, run nornicctl sqlite export FILE, or nornicctl restore --sqlite-file FILE",
    );
  }
  if (statSync(source).isDirectory()) throw refusal(source, "it is a directory", ANOTHER_FILE);
  if (statSync(source).size === 0) throw refusal(source, "it has 0 bytes", ANOTHER_FILE);
  const start = readStart(source, MAGIC.length);
  if (start.toString("latin1") === MAGIC) return;
  const hex = start.toString("hex");
  const [, tool] = Object.entries(DECOMPRESSORS).find(([magic]) => hex.startsWith(magic)) ?? [];
  if (tool !== undefined) {
    const hint = `convert it: decompress it with ${tool}; if it is then an SQL dump, ${LOAD_DUMP}`;
    throw refusal(source, "it is compressed", hint);
  }
  const hint = `convert it: if it is an SQL dump, ${LOAD_DUMP}; if it is encrypted, decrypt it`;
  throw refusal(source, "it is not a SQLite database", hint);
}

function refusal(source: string, cause: string, hint: string): ReplicationError {
  return new ReplicationError("INVALID", `${source} cannot be imported: ${cause}`, { hint });
}
