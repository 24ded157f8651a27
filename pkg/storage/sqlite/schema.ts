import { crc32 } from "node:zlib";
import { StateMachineError } from "../../replication/ports/index.ts";
import { LEVEL_FIRST, LEVEL_NEWEST } from "../apply/format-level.ts";
import { type EngineState, type StateRules, toPosition } from "../apply/state-engine.ts";
import { correctBitFlip } from "../integrity/bit-flip.ts";
import { corruptionError } from "../integrity/corruption.ts";
import { USER_KEYSPACE } from "../users/user.ts";
import type { Connection, Statement } from "./connection.ts";
import {
  decodeFormat,
  encodeFormat,
  INTEGER_KEY_LAYOUT,
  type StoreFormat,
} from "./layout-versions.ts";
import type { SqliteModel } from "./model.ts";
import { keyspaceTable, listKeyspaces } from "./tables/table-rows.ts";

/**
 * Key in the `meta` table of the layout and the format level. A release that does not support both
 * refuses to open the file.
 */
const FORMAT_KEY = "format";

/** Tables that every store has, whatever its kind of state machine. */
const COMMON_TABLES = `
CREATE TABLE meta (key TEXT PRIMARY KEY, value) WITHOUT ROWID;
CREATE TABLE applied (
  last_index INTEGER PRIMARY KEY, first_index INTEGER NOT NULL,
  requests TEXT NOT NULL, results TEXT NOT NULL, effects TEXT NOT NULL
);
`;

/** Settings that are fixed when a file is created, and checked on every open. */
export interface StoreIdentity {
  /** The file's model (its kind of state machine), such as `graph` or `region`. */
  readonly model: string;
  readonly clusterId: string | undefined;
  readonly rememberedRequestsMax: number;
}

type Tables = Pick<SqliteModel<StateRules>, "layout" | "tables" | "growsFrom">;

/**
 * Creates the schema in an empty file, or checks that an existing file matches `identity`.
 * @throws StateMachineError `STORAGE_FAILED` naming the stored and the expected value
 */
export function prepareSchema(
  connection: Connection,
  identity: StoreIdentity,
  model: Tables,
): void {
  if (isEmptyFile(connection)) {
    connection.transaction(() => {
      connection.exec(COMMON_TABLES);
      connection.exec(model.tables);
      writeModel(connection, identity.model);
      writeFormat(connection, { layout: model.layout, level: LEVEL_FIRST });
      writeMeta(connection, "remembered_requests_max", identity.rememberedRequestsMax);
      if (identity.clusterId !== undefined) writeClusterId(connection, identity.clusterId);
    })();
    return;
  }
  const { growsFrom } = model;
  const converts = growsFrom !== undefined && storedModel(connection) === growsFrom.name;
  const problem = openProblem(connection, identity, growsFrom?.name);
  if (problem !== undefined) throw new StateMachineError("STORAGE_FAILED", problem);
  connection.transaction(() => {
    if (converts) {
      connection.exec(growsFrom.tables);
      writeModel(connection, identity.model);
    }
    if (identity.clusterId !== undefined) writeClusterId(connection, identity.clusterId);
  })();
}

export function isEmptyFile(connection: Connection): boolean {
  return connection.prepare("SELECT 1 FROM sqlite_schema WHERE type = 'table'").get() === undefined;
}

/** @throws StateMachineError `STORAGE_DAMAGED` if the record is missing: every release stores it */
export function storedFormat(connection: Connection): StoreFormat {
  const format = readMeta(connection, FORMAT_KEY);
  if (!Number.isInteger(format)) throw corruptionError("the store metadata");
  return decodeFormat(format as number);
}

export function writeFormat(connection: Connection, format: StoreFormat): void {
  writeMeta(connection, FORMAT_KEY, encodeFormat(format));
}

/**
 * @param growsFrom - the name of `SqliteModel.growsFrom`
 * @returns the reason why an existing file cannot be opened, if any
 */
export function openProblem(
  connection: Connection,
  identity: StoreIdentity,
  growsFrom: string | undefined,
): string | undefined {
  if (storedModel(connection) !== growsFrom) return identityProblem(connection, identity);
  return (
    identityProblem(connection, { ...identity, model: growsFrom as string }) ??
    conversionProblem(connection)
  );
}

/** @returns the reason why a graph store cannot be converted for multi-region mode, if any */
function conversionProblem(connection: Connection): string | undefined {
  const hasRows = (space: string) =>
    connection.prepare(`SELECT 1 FROM ${keyspaceTable(space)} LIMIT 1`).get() !== undefined;
  const tables = listKeyspaces(connection).filter((space) => space !== USER_KEYSPACE);
  if (!tables.some(hasRows)) return undefined;
  return "the store has SQL tables, which multi_region mode does not support; start in the previous mode and drop them";
}

/** Files from the first release record no model, and hold a graph. */
export function storedModel(connection: Connection): unknown {
  return readMeta(connection, "model") ?? "graph";
}

/** @returns the reason why the file does not match `identity`, if any */
function identityProblem(connection: Connection, identity: StoreIdentity): string | undefined {
  const { layout, level } = storedFormat(connection);
  if (layout > INTEGER_KEY_LAYOUT) {
    return `the store has layout ${layout}, this program reads up to ${INTEGER_KEY_LAYOUT}; start the newer version`;
  }
  if (level < LEVEL_FIRST || level > LEVEL_NEWEST) {
    return `the state has format ${level}, this program reads ${LEVEL_FIRST} to ${LEVEL_NEWEST}`;
  }
  const model = storedModel(connection);
  if (model !== identity.model) {
    return otherModel(String(model), identity.model);
  }
  const window = readMeta(connection, "remembered_requests_max");
  // Every release stores the idempotency window as an integer, so anything else is corruption.
  if (!Number.isInteger(window)) throw corruptionError("the store metadata");
  if (window !== identity.rememberedRequestsMax) {
    return `the store's idempotency window is ${String(window)} entries and cannot be changed to ${identity.rememberedRequestsMax}`;
  }
  const clusterId = readMeta(connection, "cluster_id");
  if (clusterId !== undefined && identity.clusterId !== undefined) {
    if (clusterId !== identity.clusterId) {
      return `the store belongs to cluster "${String(clusterId)}", this node to "${identity.clusterId}"; correct NORNICDB_CLUSTER_RAFT_CLUSTER_ID, or use another data directory`;
    }
  }
  return undefined;
}

const otherModel = (stored: string, wanted: string) => `the file holds ${stored}, not ${wanted}`;

/** Whether a region's file or snapshot was refused because it was opened as a plain graph. */
export function isRegionFileError(error: unknown): boolean {
  return error instanceof StateMachineError && error.message === otherModel("region", "graph");
}

/** The file's `rememberedRequestsMax`. */
export function idempotencyWindow(connection: Connection): number {
  return readMeta(connection, "remembered_requests_max") as number;
}

export function writeClusterId(connection: Connection, clusterId: string): void {
  if (storedClusterId(connection) !== clusterId) writeMeta(connection, "cluster_id", clusterId);
}

export function storedClusterId(connection: Connection): string | undefined {
  return readMeta(connection, "cluster_id") as string | undefined;
}

export function writeModel(connection: Connection, model: string): void {
  writeMeta(connection, "model", model);
}

function writeMeta(connection: Connection, key: string, value: unknown): void {
  connection.prepare("INSERT OR REPLACE INTO meta VALUES (?, ?)").run(key, value);
}

/** Cached per connection, because every commit and every query reads `meta`. */
const metaReaders = new WeakMap<Connection, Statement>();

function readMeta(connection: Connection, key: string): unknown {
  let statement = metaReaders.get(connection);
  if (statement === undefined) {
    statement = connection.prepare("SELECT value FROM meta WHERE key = ?").pluck();
    metaReaders.set(connection, statement);
  }
  return statement.get(key);
}

const STATE_KEY = "state";
const DIGEST_KEY = "digest";

/** Must run in the same transaction as the changes that `state` describes. */
export function writeState(connection: Connection, state: EngineState): void {
  const { digest, ...rest } = state;
  const { level = LEVEL_FIRST } = state;
  const format = storedFormat(connection);
  if (format.level !== level) writeFormat(connection, { ...format, level });
  const text = JSON.stringify(rest);
  const bytes = Buffer.from(digest);
  writeMeta(connection, STATE_KEY, `${text.slice(0, -1)},"sum":${crc32(bytes, crc32(text))}}`);
  writeMeta(connection, DIGEST_KEY, bytes);
}

const stateReaders = new WeakMap<Connection, Statement>();

/** One statement, so that state and digest are of the same commit outside a transaction too. */
function readStateRows(connection: Connection): readonly unknown[] {
  let statement = stateReaders.get(connection);
  if (statement === undefined) {
    const value = "(SELECT value FROM meta WHERE key = ?)";
    statement = connection.prepare(`SELECT ${value}, ${value}`).raw();
    stateReaders.set(connection, statement);
  }
  return statement.get(STATE_KEY, DIGEST_KEY) as unknown[];
}

/** The checksum is the state's last JSON field, which releases without checksums ignore. */
const SUM = /,"sum":(\d+)\}$/;

/**
 * Reads and verifies the engine state.
 * @returns undefined if the store has never been written
 * @throws StateMachineError `STORAGE_DAMAGED`
 */
export function readState(connection: Connection): EngineState | undefined {
  const [text, digest] = readStateRows(connection);
  if (typeof text !== "string" || !Buffer.isBuffer(digest)) return undefined;
  const sum = SUM.exec(text);
  const summed = sum === null ? text : `${text.slice(0, sum.index)}}`;
  if (sum !== null && Number(sum[1]) !== crc32(digest, crc32(summed))) throw corruptStateError();
  const state = parse(summed);
  return { ...state, position: toPosition(state.position.index, state.position.term), digest };
}

/**
 * Checks that a store without an engine state record is empty. The record is written right after
 * the schema, so data without it means that the record was lost.
 * @throws StateMachineError `STORAGE_DAMAGED` if the store has data
 */
export function assertNothingStored(connection: Connection): void {
  const sql = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name <> 'meta'";
  const tables = connection.prepare(sql).pluck().all() as string[];
  const isEmpty = (table: string) =>
    connection.prepare(`SELECT 1 FROM "${table}" LIMIT 1`).get() === undefined;
  if (!tables.every(isEmpty)) throw corruptStateError();
}

/**
 * Repairs a single-bit error in the state record or the digest, which `readState` would refuse.
 * @returns whether a bit was corrected
 */
export function repairStateRecord(connection: Connection): boolean {
  const raw = "SELECT CAST(value AS BLOB) FROM meta WHERE key = ?";
  const read = (key: string) => connection.prepare(raw).pluck().get(key) as Buffer | undefined;
  const [text, digest] = [read(STATE_KEY), read(DIGEST_KEY)];
  if (text === undefined || digest === undefined) return false;
  const isRight = () => {
    const now = text.toString("utf8");
    const sum = SUM.exec(now);
    if (sum === null) return false;
    return Number(sum[1]) === crc32(digest, crc32(`${now.slice(0, sum.index)}}`));
  };
  if (isRight() || !SUM.test(text.toString("utf8"))) return false;
  if (!correctBitFlip(text, isRight) && !correctBitFlip(digest, isRight)) return false;
  writeMeta(connection, STATE_KEY, text.toString("utf8"));
  writeMeta(connection, DIGEST_KEY, digest);
  return true;
}

function parse(text: string) {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw corruptStateError(cause);
  }
}

function corruptStateError(cause?: unknown) {
  return corruptionError("the applied-state record", cause);
}
