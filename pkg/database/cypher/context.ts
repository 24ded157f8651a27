import type { QueryMemory } from "../../base/index.ts";
import type { EdgeValue, NodeValue, Value, ValueMap } from "../../storage/values/index.ts";
import type { WriteSet } from "./graph/write-set.ts";
import type { SchemaCommand, Statement } from "./parser/ast.ts";

/** Everything a statement cannot know by itself. The same context and graph give the same result. */
export interface QueryContext {
  readonly writeSet: WriteSet;
  readonly parameters: ValueMap;
  readonly clock: QueryClock;
  /** From a seed, 0 up to but not including 1. */
  random(): number;
  /** An id that nothing has had; decimal ones below 2^52 are also what `id()` gives. */
  newId(kind: "node" | "edge"): string;
  /**
   * A candidate id for an entity that MERGE creates. It depends only on its arguments, so that
   * concurrent MERGEs without a common lock create the same entity. If it is undefined or in use, the
   * next salt is tried. Absent: `newId`.
   */
  readonly mergedId?:
    | ((kind: "node" | "edge", description: string, salt: number) => string | undefined)
    | undefined;
  /** Whether the entries of the write set get their `Annotations`. */
  readonly recordsIntents?: boolean | undefined;
  /** Those of the running statement. The engine sets them. */
  readonly dependencies?: Dependencies | undefined;
  /** Called with each entity that MERGE creates, so that its pattern can be locked. */
  readonly onMerge?: (entity: NodeValue | EdgeValue) => void;
  /** Requests a lock that keeps other transactions from writing the entity. */
  readonly lockShared?: (entity: NodeValue | EdgeValue) => void;
  /** Without it, a statement's memory is not limited. */
  readonly memory?: QueryMemory | undefined;
  /** The most entities that the transaction may change. */
  readonly changesMax?: number | undefined;
  /** Rows of a CSV file. Absent: LOAD CSV is refused. */
  readonly readCsv?: (url: string, options: CsvOptions) => Iterable<Value>;
  /**
   * Whether an index, or any, lacks nodes now, whatever the snapshot says. Asked again after a pause.
   * @throws CypherError for a missing index, and when that has taken longer than so many seconds
   */
  readonly isFilling?: (index: string | undefined, secondsMax: number) => boolean;
  /** Adds an index or constraint command to the transaction, for a procedure of the mode `schema`. */
  readonly changeSchema?: (command: SchemaCommand) => void;
  /** Yields pauses until the time has passed. */
  readonly sleep?: (ms: number) => Iterable<null>;
  readonly monotonicMs?: () => number;
  /** Prepares a statement that a procedure or function runs inside this one. */
  readonly prepare?: (text: string) => NestedStatement;
  /** The statement runs in autocommit mode, so a procedure may commit in batches. */
  readonly commitsBatches?: boolean;
  /** The message for a constraint that the writes since a savepoint of the write set violate. */
  readonly findViolation?: (mark: number) => string | undefined;
  /** What SHOW INDEXES and its relatives list. */
  readonly catalog?: Catalog;
  /**
   * Asked every thousand steps inside a nested query, where nothing can be yielded; throws to cancel.
   */
  readonly checkCancelled?: () => void;
}

/** The part of `PreparedQuery` that a procedure needs. */
export interface NestedStatement {
  readonly mode: Statement["mode"];
  readonly database: Statement["database"];
  readonly userCommand: Statement["userCommand"];
  readonly columns: readonly string[];
  readonly writes: boolean;
  readonly commitsItself: boolean;
  readonly changesSchema: boolean;
  readonly listsTransactions: boolean;
  readonly listsUsers: boolean;
  readonly listsConflicts: boolean;
  readonly describesServer: boolean;
  start(context: QueryContext): {
    readonly row: readonly Value[];
    readonly counters: Readonly<Counters>;
    advance(): "row" | "pause" | "commit" | "end";
    close(): void;
  };
}

export interface CsvOptions {
  /** Rows are maps under the names of the first line, not lists. */
  readonly headers: boolean;
  /** One character, where the query names it. */
  readonly separator: string | undefined;
  /** Called before each row is returned, with its file's path and the line on which it starts. */
  readonly onRecord?: (file: string, line: number) => void;
}

/** Fixed for the whole statement and transaction. */
export interface QueryClock {
  /** Nanoseconds since 1970 in UTC. */
  readonly statement: bigint;
  readonly transaction: bigint;
  /** The wall's, for `realtime()`; the statement's if absent. */
  readonly realtime?: () => bigint;
  /** An offset or a name of the tz database; `Z` if absent. */
  readonly zone?: string;
}

/** What a statement did, under the names that drivers know. */
export interface Counters {
  nodesCreated: number;
  nodesDeleted: number;
  relationshipsCreated: number;
  relationshipsDeleted: number;
  propertiesSet: number;
  labelsAdded: number;
  labelsRemoved: number;
}

export interface CatalogRow {
  readonly [column: string]: Value;
}

export interface Catalog {
  readonly indexes?: () => readonly CatalogRow[];
  readonly constraints?: () => readonly CatalogRow[];
  readonly databases?: () => readonly CatalogRow[];
  /** The row of SHOW CURRENT USER. */
  readonly currentUser?: () => CatalogRow;
  readonly users?: () => readonly CatalogRow[];
  /** @param withUsers - a row for each member of a role */
  readonly roles?: (withUsers: boolean) => readonly CatalogRow[];
  /** The name of the database that the statement runs on. */
  readonly database?: string;
  /** The transactions that the user may see. */
  readonly transactions?: () => readonly CatalogRow[];
  /** Terminates a transaction, and returns its row of `TERMINATE TRANSACTIONS`. */
  readonly terminate?: (id: string) => CatalogRow;
  /** The open conflicts between regions. */
  readonly conflicts?: () => readonly CatalogRow[];
  /** Adds a resolution to the transaction. @returns whether it changes the data */
  readonly resolveConflict?: (id: string, choice: ValueMap) => boolean;
}

export interface ProcedureField {
  readonly name: string;
  /** `INTEGER`, `LIST<STRING>`, `ANY` …; a question mark behind it allows null. */
  readonly type: string;
  /** Makes an argument optional. */
  readonly default?: Value;
}

/** What a statement both depends on and writes. */
export interface Dependencies {
  /** By the offset of a SET or REMOVE item, those of its fields that the statement also reads. */
  readonly tested: ReadonlyMap<number, readonly string[]>;
  /** It deletes several variables, so that each deletion depends on the other entities. */
  readonly deletesJointly: boolean;
}
