import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { invalid } from "../errors.ts";
import { describeObject, schemaObjects, storedTables } from "../file/catalog.ts";
import { type Connection, selectColumn, withConnection } from "../file/connection.ts";
import { readStart } from "../file/file-header.ts";
import { findFileTable, findLocalTable } from "../sql/local-state.ts";
import { quoteName, tokenize } from "../sql/tokens.ts";
import { createClockGuards } from "../writer/clock-guards.ts";
import { SchemaInfo } from "../writer/schema-info.ts";

const PARTS = ["", "-wal", "-journal"];
/** The header names the SQLite version that last wrote the file, so it is not hashed. */
const HEADER_BYTES = 100;
const USER_VERSION_OFFSET = 60;
const APPLICATION_ID_OFFSET = 68;
const SMALL_BYTES = 1024 * 1024;

interface SourceState {
  /** True if it has no schema, like the file that SQLite creates for a path that does not exist. */
  readonly isEmpty: boolean;
  /** `user_version` and `application_id`, which the checksum omits. This text is a format. */
  readonly header: string;
}

export interface SourceIdentity extends SourceState {
  readonly checksum: string;
}

/** Whether the file holds nothing that an application has set. */
export function isBlank({ isEmpty, header }: SourceState): boolean {
  return isEmpty && header === "0,0";
}

/**
 * Whether the file may hold something that the adopted one did not.
 * @param adopted - the checksum of that file and, if its release recorded it, `/` and its header
 */
export function differsFromAdopted(identity: SourceIdentity, adopted: string | null): boolean {
  const [id = "", header] = adopted?.split("/") ?? [];
  if (header === undefined ? identity.isEmpty : isBlank(identity)) return false;
  return !id.startsWith(identity.checksum) || (header ?? identity.header) !== identity.header;
}

/**
 * Copies a database, and checks the copy. SQLite never opens the source, because even a read-only
 * connection creates files beside it.
 * @throws ReplicationError `INVALID`
 */
export function copyAndCheck(source: string, target: string, purpose: string): SourceState {
  try {
    const state = copyAndInspect(fs.realpathSync(source), target);
    withConnection(target, checkSource);
    return state;
  } catch (error) {
    throw invalid(`${source} cannot be ${purpose}: ${(error as Error).message}`);
  }
}

export async function copySource(source: string, target: string): Promise<SourceIdentity> {
  return { ...copyAndCheck(source, target, "adopted"), checksum: await fileChecksum(target) };
}

/** Like `copySource` without the checks. A large file is copied only if it has a journal. */
export async function identifySource(source: string, scratch: string): Promise<SourceIdentity> {
  const file = fs.realpathSync(source);
  const [size = 0, ...journals] = PARTS.map(
    (part) => fs.statSync(file + part, { throwIfNoEntry: false })?.size,
  );
  if (size <= SMALL_BYTES || journals.some(Boolean))
    return { ...copyAndInspect(file, scratch), checksum: await fileChecksum(scratch) };
  return { checksum: await fileChecksum(file), isEmpty: false, header: headerOf(file) };
}

export async function fileChecksum(file: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of fs.createReadStream(file, { start: HEADER_BYTES })) hash.update(chunk);
  return hash.digest("hex");
}

function copyAndInspect(source: string, target: string): SourceState {
  copyParts(source, target);
  const isEmpty = withConnection(target, (connection) => {
    // The first pragma gives an empty file its header.
    connection.exec("PRAGMA journal_mode = WAL; PRAGMA journal_mode = DELETE");
    return schemaObjects(connection).length === 0;
  });
  return { isEmpty, header: headerOf(target) };
}

function headerOf(file: string): string {
  const bytes = readStart(file, HEADER_BYTES);
  return [USER_VERSION_OFFSET, APPLICATION_ID_OFFSET].map((at) => bytes.readInt32BE(at)).join();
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

/** Lists the objects that cannot be verified or replicated, such as those that need an extension. */
function findUnusable(connection: Connection): string[] {
  return schemaObjects(connection).flatMap(({ type, name, sql }) => {
    try {
      const tokens = tokenize(sql);
      const error = findFileTable(tokens) ?? findLocalTable(tokens);
      if (error !== undefined) throw error;
      if (type !== "table") return [];
      describeObject(connection, "table_info", name);
      connection.prepare(`PRAGMA integrity_check(${quoteName(name)})`);
      return [];
    } catch (error) {
      return `${type} ${name}: ${(error as Error).message}`;
    }
  });
}

function checkSource(connection: Connection): void {
  const unusable = findUnusable(connection);
  if (unusable.length > 0) {
    throw new Error(
      `${unusable.join("; ")}. Change or drop these with the program that created them`,
    );
  }
  const [finding] = selectColumn<string>(connection, "PRAGMA integrity_check(1)");
  if (finding !== "ok") throw new Error(`PRAGMA integrity_check reports: ${finding}`);
  const schema = new SchemaInfo(connection);
  createClockGuards(connection, schema.objects);
  schema.rowidCheck(storedTables(connection).map(({ name }) => name))();
}
