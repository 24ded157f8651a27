import { NO_POSITION } from "../../../base/index.ts";
import { type ContentCheck, nameOfKey } from "../../../replication/ports/index.ts";
import type { Logger } from "../../../runtime/index.ts";
import { correctBitFlip } from "../../integrity/bit-flip.ts";
import { CORRUPT_KEYS_MAX, noFindings } from "../../integrity/check-records.ts";
import { isCorruption } from "../../integrity/corruption.ts";
import { hashOf, keyOf } from "../../integrity/stored-record.ts";
import { isValidRow, matchesChecksums, nextRow } from "../applied-rows.ts";
import { expandText } from "../compressed-text.ts";
import { type Connection, withWriteConnection } from "../connection.ts";
import { KeyChangeWriter } from "../graph/key-changes.ts";
import { SqliteStore } from "../graph/sqlite-store.ts";
import { isValidToken, storedTokens } from "../graph/tokens.ts";
import { repairStateRecord } from "../schema.ts";
import { keyspaceTable, listKeyspaces } from "../tables/table-rows.ts";
import { rebuildKeys } from "./rebuild-keys.ts";
import { selfRepairRecord } from "./self-repair-record.ts";
import { SqliteContent } from "./sqlite-content.ts";

const NO_FINDINGS: ContentCheck = { position: NO_POSITION, shards: [], ...noFindings() };

/**
 * Repairs the corruption that an integrity check found, using only local data. A record is repaired
 * only if its stored hash proves the repaired value correct. Must be called outside a transaction.
 * @returns descriptions of the repaired items
 */
export function selfRepairStore(connection: Connection, found: ContentCheck): readonly string[] {
  try {
    return connection.transaction(() => repairFindings(connection, found))();
  } catch (error) {
    // The file structure itself is corrupt, and the transaction has been rolled back.
    if (isCorruption(error)) return [];
    throw error;
  }
}

function repairFindings(connection: Connection, found: ContentCheck): readonly string[] {
  const repaired: string[] = [];
  if (found.other.length > 0) {
    if (repairStateRecord(connection)) repaired.push("the applied-state record");
    repaired.push(...repairAppliedRows(connection));
  }
  const records = found.damaged.filter((key) => selfRepairRecord(connection, key));
  repaired.push(...records.map(nameOfKey));
  const isGraph = connection.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'node_labels'");
  if (isGraph.get() === undefined) return repaired;
  if (found.lookUps > 0) {
    rebuildIndexes(connection);
    repaired.push(`${found.lookUps} secondary index entries`);
  } else if (!storedTokens(connection).every(isValidToken)) {
    rebuildIndexes(connection);
    repaired.push("the dictionary of labels and types");
  } else if (!areFindable(connection, records)) rebuildIndexes(connection);
  if (repaired.length > 0) resetKeyChanges(connection);
  return repaired;
}

/**
 * A conversion or a rebuild may have derived a record's entries while the record was corrupt. A
 * record whose id was corrected is not found under its reported key.
 */
function areFindable(connection: Connection, keys: readonly string[]): boolean {
  const content = new SqliteContent(connection);
  return keys
    .filter((key) => key.startsWith("n:") || key.startsWith("e:"))
    .map((key) => content.record(key))
    .every((record) => record !== undefined && content.isFindable(record));
}

function resetKeyChanges(connection: Connection): void {
  const changes = new KeyChangeWriter(connection);
  changes.reload();
  changes.reset();
  changes.save();
}

/**
 * Rebuilds all secondary indexes. Must be called outside a transaction.
 * @returns descriptions of the repaired items; empty if the tables themselves are corrupt
 */
export function repairIndexes(connection: Connection): readonly string[] {
  return selfRepairStore(connection, { ...NO_FINDINGS, lookUps: 1 }).map(
    () => "all secondary indexes",
  );
}

/**
 * Repairs corruption that prevents a store from opening.
 * @returns descriptions of the repaired items; empty if no repair was possible
 */
export function selfRepairFile(path: string): readonly string[] {
  return withWriteConnection(path, (connection) => {
    const keys = connection.prepare(`SELECT label || char(0) || property FROM indexes`).pluck();
    const damaged = (keys.all() as string[]).map((id) => `i:${id}`);
    const other = ["it cannot be opened"];
    return selfRepairStore(connection, { ...NO_FINDINGS, damaged, other });
  });
}

/**
 * Verifies the hash of every record in a graph store that is not open, and repairs what it can.
 * @returns descriptions of the repaired items
 */
export function selfRepairRecords(path: string): readonly string[] {
  return withWriteConnection(path, (connection) => {
    const damaged: string[] = [];
    for (const slice of new SqliteContent(connection).records())
      for (const record of slice)
        if (hashOf(record) !== record.row.hash && damaged.length < CORRUPT_KEYS_MAX)
          damaged.push(keyOf(record));
    return selfRepairStore(connection, { ...NO_FINDINGS, damaged });
  });
}

export function logRepaired(logger: Logger, repaired: readonly string[]): void {
  if (repaired.length === 0) return;
  const text = "[storage] Repaired corrupt data; check the machine for disk and memory errors";
  logger.log("warn", "storage_mended", text, { what: repaired.join(", ") });
}

/**
 * Maximum number of corrupt rows to try to repair in the `applied` table. Searching for a flipped
 * bit blocks writes, and more corrupt rows suggest a larger fault.
 */
const TRIED_MAX = 4;

/**
 * Repairs single-bit errors in the `applied` table, using each row's checksums.
 * @returns descriptions of the repaired rows
 */
function repairAppliedRows(connection: Connection): readonly string[] {
  const repaired: string[] = [];
  let tried = 0;
  let row = nextRow(connection, -1);
  while (row !== undefined) {
    const { firstIndex, lastIndex } = row;
    if (!isValidRow(row)) {
      tried += 1;
      if (tried > TRIED_MAX) return repaired;
      if (repairAppliedRow(connection, lastIndex)) {
        repaired.push(`the applied row of entries ${firstIndex} to ${lastIndex}`);
      }
    }
    row = nextRow(connection, lastIndex);
  }
  return repaired;
}

const TEXTS = ["requests", "results", "effects"] as const;

/** Searches the columns that are not compressed. The others were too long for the search anyway. */
function repairAppliedRow(connection: Connection, lastIndex: number): boolean {
  const columns = TEXTS.map((name) => {
    const sql = `SELECT ${name}, CAST(${name} AS BLOB) FROM applied WHERE last_index = ?`;
    const [stored, bytes] = connection.prepare(sql).raw().get(lastIndex) as [unknown, Buffer];
    return { name, bytes, expanded: Buffer.isBuffer(stored) ? expandText(stored) : undefined };
  });
  const isRight = () => {
    const [requests, results, effects] = columns.map(
      ({ bytes, expanded }) => expanded ?? bytes.toString("utf8"),
    );
    const row = { requests, results, effects } as Record<(typeof TEXTS)[number], string>;
    return matchesChecksums({ ...row, firstIndex: lastIndex, lastIndex });
  };
  const corrected = columns.find(
    ({ bytes, expanded }) => expanded === undefined && correctBitFlip(bytes, isRight),
  );
  if (corrected === undefined) return false;
  connection
    .prepare(`UPDATE applied SET ${corrected.name} = ? WHERE last_index = ?`)
    .run(corrected.bytes.toString("utf8"), lastIndex);
  return true;
}

/** Rebuilds every structure that is derived from the nodes, edges and table rows. */
function rebuildIndexes(connection: Connection): void {
  connection.exec("REINDEX nodes; REINDEX edges");
  rebuildKeys(connection);
  for (const space of listKeyspaces(connection)) connection.exec(`REINDEX ${keyspaceTable(space)}`);
  new SqliteStore(connection).entries.rebuild();
}
