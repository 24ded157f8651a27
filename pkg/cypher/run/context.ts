import type { Value, ValueMap } from "../../values/index.js";
import type { WriteSet } from "../graph/write-set.js";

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
   * The id of what MERGE creates: always the same for the same description and salt, so that two who
   * merge the same at once make one thing. Absent: `newId`.
   */
  mergedId?(kind: "node" | "edge", description: string, salt: number): string;
  readonly procedures?: ReadonlyMap<string, Procedure>;
  /** Rows of a CSV file. Absent: LOAD CSV is refused. */
  readonly readCsv?: (url: string, options: CsvOptions) => Iterable<Value>;
  /**
   * Whether an index, or any, lacks nodes now, whatever the snapshot says. Asked again after a pause.
   * @throws CypherError when that has taken longer than so many seconds
   */
  readonly isFilling?: (index: string | undefined, secondsMax: number) => boolean;
  /** What SHOW INDEXES and its relatives list. */
  readonly catalog?: Catalog;
  /**
   * Asked every thousand steps inside a nested query, where nothing can be yielded; throws to cancel.
   */
  readonly checkCancelled?: () => void;
}

export interface CsvOptions {
  /** Rows are maps under the names of the first line, not lists. */
  readonly headers: boolean;
  /** One character, where the query names it. */
  readonly separator: string | undefined;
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
  readonly transactions?: () => readonly CatalogRow[];
  readonly settings?: () => readonly CatalogRow[];
  readonly users?: () => readonly CatalogRow[];
}

export interface ProcedureField {
  readonly name: string;
  /** `INTEGER`, `LIST<STRING>`, `ANY` …; a question mark behind it allows null. */
  readonly type: string;
  /** Makes an argument optional. */
  readonly default?: Value;
}

/** A procedure for `CALL name(…) YIELD …`. Names are found without regard to case. */
export interface Procedure {
  readonly name: string;
  readonly arguments: readonly ProcedureField[];
  readonly columns: readonly ProcedureField[];
  readonly description?: string;
  /** Absent means `read`. */
  readonly mode?: "read" | "write" | "schema" | "dbms";
  /**
   * Rows have the order of `columns`; null is a pause.
   * @param counters of the statement that calls; who writes adds to them
   */
  call(
    values: readonly Value[],
    context: QueryContext,
    counters: Counters,
  ): Iterable<readonly Value[] | null>;
}
