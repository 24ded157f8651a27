import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { storedTables } from "../catalog.js";
import { type Connection, selectColumn, withConnection } from "../connection.js";
import { invalid } from "../errors.js";
import { findLocalTable } from "../sql/local-state.js";
import { createClockGuards } from "../writer/clock-guards.js";
import { SchemaInfo } from "../writer/schema-info.js";

const PARTS = ["", "-wal", "-journal"];
/** The header names the SQLite version that last wrote the file, so it is not hashed. */
const HEADER_BYTES = 100;

export interface SourceCopy {
  readonly checksum: string;
  readonly sizeBytes: number;
}

/**
 * Copies a database that is to be adopted, and checks the copy. SQLite never opens the source,
 * because even a read-only connection creates files beside it.
 * @throws ReplicationError `INVALID`
 */
export async function copySource(source: string, target: string): Promise<SourceCopy> {
  try {
    copyParts(fs.realpathSync(source), target);
    withConnection(target, checkSource);
  } catch (error) {
    throw invalid(`${source} cannot be adopted: ${(error as Error).message}`);
  }
  const hash = createHash("sha256");
  for await (const chunk of fs.createReadStream(target, { start: HEADER_BYTES }))
    hash.update(chunk);
  return { checksum: hash.digest("hex"), sizeBytes: fs.statSync(target).size };
}

function copyParts(source: string, target: string): void {
  const stamp = (): string =>
    PARTS.map((part) => fs.statSync(source + part, { throwIfNoEntry: false }))
      .map((stats) => [stats?.size, stats?.mtimeMs])
      .join();
  const before = stamp();
  for (const part of PARTS.filter((one) => fs.existsSync(source + one))) {
    fs.copyFileSync(source + part, target + part, fs.constants.COPYFILE_FICLONE);
    fs.chmodSync(target + part, 0o600);
  }
  if (stamp() !== before)
    throw new Error("it changed during the copy; stop the program that writes it");
}

function checkSource(connection: Connection): void {
  // The first pragma gives an empty file its header.
  connection.exec("PRAGMA journal_mode = WAL; PRAGMA journal_mode = DELETE");
  const [finding] = selectColumn<string>(connection, "PRAGMA integrity_check(1)");
  if (finding !== "ok") throw new Error(`PRAGMA integrity_check reports: ${finding}`);
  const schema = new SchemaInfo(connection);
  for (const { type, name, tokens } of schema.objects) {
    const error = findLocalTable(tokens);
    if (error !== undefined) throw new Error(`${type} ${name}: ${error.message}`);
    // Fails for a virtual table whose module is an extension.
    if (type === "table") connection.prepare("SELECT * FROM pragma_table_info(?)").all(name);
  }
  createClockGuards(connection, schema.objects);
  schema.rowidCheck(storedTables(connection).map(({ name }) => name))();
}
