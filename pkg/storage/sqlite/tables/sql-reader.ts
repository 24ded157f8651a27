import type { Position } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import type { Change } from "../../graph/graph.ts";
import { type NodeRecord, nodeHash, verifyEdge, verifyNode } from "../../graph/records.ts";
import type { GraphSource } from "../../graph-source.ts";
import { corruptionError, guardRead } from "../../integrity/corruption.ts";
import { STORAGE_LIMITS } from "../../limits.ts";
import { rowHash } from "../../tables/row.ts";
import { changesInSnapshot } from "../applied-rows.ts";
import { type Connection, limitedBy, openConnection, type Statement } from "../connection.ts";
import type { ConnectionMemory } from "../connection-memory.ts";
import { SqliteSource } from "../graph/sqlite-source.ts";
import {
  PROPERTIES,
  propertiesOutline,
  propertiesSql,
  type StoredProperties,
} from "../graph/stored-properties.ts";
import { labelKey } from "../graph/tokens.ts";
import { PreparedStatements } from "./prepared-statements.ts";
import { RowOverlay } from "./row-overlay.ts";

type SqlValue = bigint | number | string | Uint8Array | null;

/** User-defined scalar, aggregate and table-valued functions to register with SQLite. */
export interface SqlExtensions {
  readonly functions: readonly {
    readonly name: string;
    readonly isDeterministic: boolean;
    readonly call: (...args: readonly SqlValue[]) => SqlValue;
  }[];
  readonly aggregates: Readonly<
    Record<
      string,
      {
        start(): unknown;
        step(state: never, ...args: readonly SqlValue[]): unknown;
        /** Makes it a window function too. */
        inverse?(state: never, ...args: readonly SqlValue[]): unknown;
        result(state: never): SqlValue;
      }
    >
  >;
  readonly tables: Readonly<
    Record<
      string,
      {
        readonly columns: readonly string[];
        readonly parameters: readonly string[];
        rows(...args: readonly SqlValue[]): Iterable<readonly SqlValue[]>;
      }
    >
  >;
  /** A cancellation check, called for each scanned row. Throwing cancels the statement. */
  readonly watch: (tableRowChars?: number) => void;
}

/** A cursor over the rows of a statement. */
export interface SqlRows {
  /**
   * Returns the next row, or undefined at the end.
   * @throws ReplicationError `STORAGE_FAILED` for a corrupt row
   */
  next(): readonly SqlValue[] | undefined;
  /** Idempotent. */
  close(): void;
}

/** `temp_store` value that lets large sorts spill to disk. */
const TEMPORARY_FILES = 1;
const CHANGE_CHARS_MAX = 2 * 1024 * 1024;

/**
 * Runs read-only SQL on a file that another thread writes. The connection is read-only, so SQLite
 * itself refuses writes. Every row read is verified against its hash.
 */
export class SqlReader {
  readonly #connection: Connection;
  readonly #memory: ConnectionMemory | undefined;
  readonly #prepared: PreparedStatements;
  readonly #open = new Set<SqlRows>();
  readonly #begin: Statement;
  readonly #commit: Statement;
  readonly #source: SqliteSource;
  /**
   * The rows of the SQL tables, overlaid with the uncommitted changes of this reader's transaction.
   */
  readonly rows: RowOverlay;

  /** @param memory - released by `close` */
  constructor(path: string, extensions: SqlExtensions, memory?: ConnectionMemory) {
    this.#memory = memory;
    this.#connection = openConnection(path, "read");
    this.#connection.pragma("query_only = 1");
    this.#connection.pragma(`temp_store = ${TEMPORARY_FILES}`);
    this.#prepared = new PreparedStatements(this.#connection);
    this.#begin = this.#connection.prepare("BEGIN");
    this.#commit = this.#connection.prepare("COMMIT");
    this.#source = new SqliteSource(this.#connection);
    this.rows = new RowOverlay(this.#connection);
    this.#extend(extensions);
  }

  get source(): GraphSource {
    return this.#source;
  }

  /** Opens a read snapshot, which lasts until the `rest` or `end` method is called. */
  begin(): Position {
    this.#memory?.sizeCaches(this.#connection);
    this.#begin.run();
    if (this.#source.begin()) this.rows.begin();
    const position = this.#source.state?.position;
    if (position !== undefined) return position;
    this.end();
    throw new ReplicationError("LAGGING", "the storage is not ready yet", { retryAfterMs: 100 });
  }

  /** The log position of the open snapshot. */
  get position(): Position {
    return this.#source.state?.position as Position;
  }

  /** Whether any cursor is open. */
  get isReading(): boolean {
    return this.#open.size > 0;
  }

  /**
   * Closes all cursors and the read snapshot. The transaction's uncommitted row changes are kept,
   * and stay visible under its next snapshot.
   */
  rest(): void {
    for (const rows of [...this.#open]) rows.close();
    this.#prepared.dropLarge();
    if (this.#connection.inTransaction) this.#commit.run();
  }

  /** Closes all cursors and the snapshot, and discards the uncommitted rows. Idempotent. */
  end(): void {
    this.rest();
    this.rows.end();
  }

  /**
   * Starts a statement and returns a cursor over its rows.
   * @param parameters - values of the named parameters
   */
  query(sql: string, parameters: Readonly<Record<string, SqlValue>>): SqlRows {
    return guardRead(() => {
      const statement = this.#prepared.get(sql);
      const iterator = statement.iterate(parameters) as IterableIterator<readonly SqlValue[]>;
      const rows: SqlRows = {
        next: () => guardRead(() => iterator.next().value as readonly SqlValue[] | undefined),
        close: () => {
          this.#open.delete(rows);
          iterator.return?.();
        },
      };
      this.#open.add(rows);
      return rows;
    });
  }

  /** Runs a statement to its end. For a few rows this is much cheaper than a cursor. */
  all(sql: string, parameters: Readonly<Record<string, SqlValue>>): (readonly SqlValue[])[] {
    return guardRead(() => this.#prepared.get(sql).all(parameters) as (readonly SqlValue[])[]);
  }

  /**
   * Returns a sample of the graph nodes with a label, in id order, skipping corrupt ones.
   * @param after - the last id of the previous sample
   * @param key - only nodes that have this property, compared case-insensitively
   * @param reduce - replaces the properties of each node as it is read, so that only one is in memory
   */
  sample(
    { label, after = "", key = "" }: { label: string; after?: string; key?: string },
    max: number,
    reduce: (properties: string) => string = (properties) => properties,
  ): readonly Pick<NodeRecord, "id" | "properties">[] {
    const name = JSON.stringify(key).slice(1, -1).toLowerCase();
    const pattern = key === "" ? "" : `"${name}":`;
    return guardRead(() => {
      const rows = this.#connection
        .prepare(
          `SELECT n.id, n.labels, ${PROPERTIES}, n.version, n.hash FROM nodes n
           WHERE n.id IN (SELECT node_id FROM node_labels WHERE label = ${labelKey("?")} AND node_id > ?)
             AND _watch(n.id) AND (? = '' OR instr(lower(${propertiesSql("n.properties")}), ?))
           ORDER BY n.id ${limitedBy("?")}`,
        )
        .iterate(label, after, pattern, pattern, max) as Iterable<NodeRecord>;
      const nodes: Pick<NodeRecord, "id" | "properties">[] = [];
      for (const row of rows)
        if (nodeHash(row) === row.hash)
          nodes.push({ id: row.id, properties: reduce(row.properties) });
      return nodes;
    });
  }

  /**
   * The id and the properties of each node with a label that has changed after a log index. They
   * show only names and types: they are not verified, and long lists of floats are shortened.
   */
  *outlines(label: string, version: number): Iterable<readonly [id: string, properties: string]> {
    const rows = this.query(
      `SELECT l.node_id, n.properties FROM node_labels l CROSS JOIN nodes n ON n.key = l.node
       WHERE l.label = ${labelKey("@label")} AND (l.node % 16 > 0 OR _watch(l.node))
         AND n.version > @version ORDER BY l.node`,
      { label, version },
    );
    try {
      for (let row = rows.next(); row !== undefined; row = rows.next())
        yield [row[0] as string, propertiesOutline(row[1] as StoredProperties)];
    } finally {
      rows.close();
    }
  }

  /**
   * The next page of the change stream, which ends with this snapshot.
   * @returns undefined if it is no longer retained, corrupt or too large
   */
  changesAfter(after: Position): readonly Change[] | undefined {
    const { rememberedRequestsMax: window, pageMax } = STORAGE_LIMITS;
    try {
      return guardRead(() =>
        changesInSnapshot(this.#connection, window, after, pageMax, CHANGE_CHARS_MAX),
      );
    } catch (error) {
      if (error instanceof ReplicationError) return undefined;
      throw error;
    }
  }

  close(): void {
    this.#memory?.release();
    this.end();
    this.#connection.close();
  }

  #extend({ functions, aggregates, tables, watch }: SqlExtensions): void {
    const connection = this.#connection;
    const options = { safeIntegers: true, varargs: true };
    for (const { name, isDeterministic, call } of functions)
      connection.function(name, { ...options, deterministic: isDeterministic }, call as never);
    for (const [name, { start, step, inverse, result }] of Object.entries(aggregates))
      connection.aggregate(`_${name}`, {
        ...options,
        start: start as () => never,
        step: step as never,
        inverse: inverse as never,
        result: result as never,
      });
    for (const [name, table] of Object.entries(tables))
      connection.table(`_${name}`, {
        columns: [...table.columns],
        parameters: [...table.parameters],
        safeIntegers: true,
        rows: table.rows as never,
      });
    connection.function("_watch", { varargs: true }, () => {
      watch();
      return 1;
    });
    this.#defineVerifiers(watch);
  }

  #defineVerifiers(watch: SqlExtensions["watch"]): void {
    // The columns are untyped until their hash is verified.
    const define = (name: string, verify: (...columns: never[]) => 1) =>
      this.#connection.function(name, { varargs: true }, verify as never);
    define("_sound_row", (space, key, data: string, version, hash) => {
      watch(data?.length);
      if (rowHash({ space, key, data, version }) === hash) return 1;
      throw corruptionError(`table row "${space}.${key}"`);
    });
    define("_sound_node", (id, labels, properties, version, hash) => {
      watch();
      verifyNode({ id, labels, properties, version, hash });
      return 1;
    });
    define("_sound_edge", (id, from, to, type, properties, version, hash) => {
      watch();
      verifyEdge({ id, from, to, type, properties, version, hash });
      return 1;
    });
  }
}
