import type {
  ContentQuery,
  ContentRecord,
  ContentResults,
  ContentSums,
  Entry,
  RegionLog,
} from "../../replication/ports/index.ts";
import type { Counts, StateRules } from "../apply/state-engine.ts";
import type { Findings, IndexCheck } from "../integrity/check-records.ts";
import type { Pause } from "../integrity/inspect-content.ts";
import type { Connection } from "./connection.ts";

/**
 * A model is a kind of state machine that a SQLite file can hold, such as the graph. It defines the
 * schema, the rules for applying commands, and the integrity checks.
 */
export interface SqliteModel<Rules extends StateRules> {
  /** Stored in the file. A file of another model is refused. */
  readonly name: string;
  /** The version of the layout that `tables` defines. A file in an older one is converted. */
  readonly layout: number;
  /** DDL for a new file. The tables `meta` and `applied` already exist. */
  readonly tables: string;
  /**
   * A model whose files are converted to this model on open, by running the DDL in
   * `growsFrom.tables`. The data and the applied position are kept.
   */
  readonly growsFrom?: Pick<SqliteModel<StateRules>, "name" | "tables" | "check"> | undefined;
  /** Set if most commands hold hundreds of changes. The writer then gets a larger heap. */
  readonly hasLargeCommands?: true;
  open(connection: Connection): ModelStore<Rules>;
  /** Runs `inspectContent` on the connection's snapshot. */
  inspect(
    connection: Connection,
    query: ContentQuery,
    pause: Pause,
  ): Promise<ContentResults[keyof ContentResults]>;
  /** Runs `checkRecords` on the connection's snapshot. */
  check(
    connection: Connection,
    found: Findings,
    pause: Pause,
    indexCheck?: IndexCheck,
  ): Promise<readonly number[]>;
}

/** The write side of a model. Its caller, which holds the connection, manages the transactions. */
export interface ModelStore<Rules extends StateRules> {
  readonly rules: Rules;
  /** See `StateMachine.regions`. */
  readonly regions?: RegionLog | undefined;
  /** Reloads cached state from the database after a rollback. */
  reload(): void;
  /** Returns and clears the list of records that were repaired while commands were applied. */
  takeRepaired?(): readonly string[];
  /** Writes cached state to the database before a commit. */
  flush?(): void;
  /** Called when a bulk load begins and ends. */
  setLoading?(isLoading: boolean): void;
  readonly work?: BackgroundWork;
  /** Whether applying the entries may take long for a reason that their commands do not show. */
  isExpensive?(entries: readonly Entry[]): boolean;
  /**
   * Overwrites the given records and recomputes every stored hash. Runs in the transaction that
   * also stores the new digest.
   * @throws Error for a malformed record
   */
  repair(records: readonly ContentRecord[]): Repaired;
}

/** Deferrable maintenance, done in small transactional steps between applied entries. */
export interface BackgroundWork {
  readonly isPending: boolean;
  step(): void;
}

/** The digest and record counts, recomputed from the data. */
export interface Repaired {
  readonly content: ContentSums;
  readonly counts: Counts;
}
