import type { Awaitable, JsonObject, JsonValue, Position } from "../../../base/index.ts";
import type { CreationBatch } from "../../../storage/graph/creation-batch.ts";
import type { Operation, SchemaDefinition } from "../../../storage/index.ts";
import type { JsonFormat, PackStreamFormat } from "../../../storage/values/index.ts";
import type { Counters, CypherError, Notice, PlanStep, SavedWriteSet } from "../../cypher/index.ts";
import type { Conflict, UserInfo, UserRequest } from "../../service/index.ts";
import type { Listing, LockSet } from "../../txn/index.ts";
import type { DatabaseName, ServerInfo } from "./server-info.ts";
import type { SavedHolders } from "./unique-values.ts";
import type { SavedLocks } from "./write-locks.ts";

/** The progress of a constraint whose index is built first. */
export type Survey = "few-nodes" | "not-begun" | "filling" | "holds" | { readonly broken: string };

/**
 * What crosses between a front end's thread and the one where queries run: plain data only.
 * Parameters are in the stored form (`toStoredMap`), rows are encoded where they are made.
 */
export type RowFormat =
  | { readonly kind: "json"; readonly jsonFormat: JsonFormat }
  | ({ readonly kind: "packstream" } & PackStreamFormat);

/** A parameter that is a list of maps with the same keys. */
export interface ParameterTable {
  readonly name: string;
  readonly keys: readonly string[];
  /** For each map, one value for each key. */
  readonly values: readonly JsonValue[];
}

export interface StatementText {
  readonly text: string;
  readonly parameters: JsonObject;
  /** They replace the parameters of the same names. */
  readonly tables?: readonly ParameterTable[];
  readonly format: RowFormat;
}

/** Fixed when a statement first runs, so that running it again gives the same. */
export interface StatementContext {
  readonly nowMs: number;
  /** Each time that `realtime()` has returned, and the number of the last call that returned it. */
  readings?: { readonly ms: number; lastCall: number }[] | undefined;
  readonly seed: string;
  /** The start of its range of generated ids. Without one, the start derives from the seed. */
  readonly firstId?: number | undefined;
  /** Present once the node has the leader's state, which a statement that writes must see. */
  readonly writeMode?: WriteMode | undefined;
  /** For SHOW TRANSACTIONS and TERMINATE TRANSACTIONS: the sessions that the user may see. */
  readonly activities?: Listing | undefined;
  /** For SHOW DATABASES and SHOW CURRENT USER. */
  readonly server?: ServerInfo | undefined;
  /** For SHOW USERS and SHOW ROLES. */
  readonly users?: readonly UserInfo[] | undefined;
  /** For SHOW CONFLICTS. */
  readonly conflicts?: readonly Conflict[] | undefined;
  /** The resolution that the statement requests, once it is validated. */
  readonly resolution?: { readonly request: JsonObject; readonly changed: boolean } | undefined;
}

/** How far locks reach, which decides how MERGE chooses ids. */
export interface WriteMode {
  /** The commit adds no operation, such as a cached result, so the host may encode it. */
  readonly isFinal?: boolean;
  /** Other regions write without these locks, so operations carry their `WriteIntent`. */
  readonly isMultiRegion: boolean;
}

export interface TransactionStart {
  /** A statement that writes is refused, because of the access mode or of the user's role. */
  readonly readOnly: boolean | "role";
  /** The user may run only user commands, which are authorized one by one. */
  readonly isRestricted?: boolean | undefined;
  /** It is one statement, which may commit parts of its work by itself. */
  readonly isStatement: boolean;
  readonly isolation: "read committed" | "serializable";
  readonly startedMs: number;
  /** The default is `neo4j`. */
  readonly database?: DatabaseName | undefined;
  /** The cancel flag: any value but 0 stops the running statement. */
  readonly cancel: Int32Array;
  /** Present if its first statements have run elsewhere. */
  readonly resumed?: Resumed | undefined;
}

export interface Resumed {
  readonly saved: SavedTransaction;
  /** The store has been replaced since, so the saved keys mean nothing. */
  readonly isRestored: boolean;
}

/** A READ COMMITTED transaction without schema changes, whose statements have all run to their end. */
export interface SavedTransaction {
  readonly statements: readonly (StatementText & StatementContext)[];
  /** The rest is absent if no later statement can write. */
  readonly writeSet?: SavedWriteSet | undefined;
  readonly locks?: SavedLocks;
  readonly holders?: SavedHolders;
  readonly skipped?: readonly string[];
}

export type StatementType = "r" | "rw" | "w" | "s";

export type Begun = Started | Deferred | Delegated;

/** The statement is a command about users, which the caller executes. */
export interface Delegated {
  readonly userRequest: UserRequest;
}

/**
 * The statement has not run. It must be sent again with this field; `access` means that the client
 * may not run it.
 */
export type Deferred =
  | { readonly needs: "writeMode" | "activities" | "server" | "users" | "conflicts" | "access" }
  | { readonly needs: "resolution"; readonly request: JsonObject };

/** A statement that has started. One that writes has run to its end, or to its first batch. */
export interface Started {
  readonly columns: readonly string[];
  readonly type: StatementType;
  /** Rows that were ready at once. */
  readonly first: Batch;
  /** The statement's locks. In autocommit, a statement that writes also has its operations here. */
  readonly intent: Intent | Changes;
  /** True if `intent` is a batch of `IN TRANSACTIONS`. Commit it, then call `proceed`. */
  readonly isBatch: boolean;
  /** It wrote an entity that has changed since an earlier statement read it: replay. */
  readonly isStale?: boolean | undefined;
  /** The message of a unique or property type constraint that it violates. */
  readonly violation?: string | undefined;
  /** The ids of the sessions that the caller must terminate. */
  readonly terminated?: readonly string[] | undefined;
  /** It has called the procedure that resolves a conflict. */
  readonly resolves?: boolean | undefined;
}

/** The locks that writes need, and the snapshot on which they were computed. */
export interface Intent {
  readonly snapshot: Position;
  readonly locks: LockSet;
}

/** Concatenated rows, with the end offset of each: in bytes, or in characters of JSON. */
export interface Batch {
  readonly rows: Uint8Array | string;
  readonly ends: readonly number[];
  /** With the last row. */
  readonly summary?: Summary | undefined;
}

export interface SchemaCounters {
  readonly indexesAdded: number;
  readonly indexesRemoved: number;
  readonly constraintsAdded: number;
  readonly constraintsRemoved: number;
}

export interface Summary {
  readonly counters: Readonly<Counters & Partial<SchemaCounters> & { systemUpdates?: number }>;
  readonly notices: readonly Notice[];
  /** For EXPLAIN and PROFILE. */
  readonly plan?: PlanStep | undefined;
  readonly mode: "run" | "explain" | "profile";
}

export const NO_SUMMARY: Summary = {
  counters: {
    nodesCreated: 0,
    nodesDeleted: 0,
    relationshipsCreated: 0,
    relationshipsDeleted: 0,
    propertiesSet: 0,
    labelsAdded: 0,
    labelsRemoved: 0,
  },
  notices: [],
  mode: "run",
};

/** A write set as one command for the log. */
export interface Changes extends Intent {
  readonly operations: readonly Operation[];
  /** If present, it holds the whole write set, and `operations` is empty. */
  readonly creations?: CreationBatch | undefined;
  /** `creations` holds only relationships, and no stored relationship has influenced them. */
  readonly isRelationshipLoad?: boolean | undefined;
  /** The read set of a serializable transaction. */
  readonly reads: readonly string[] | undefined;
}

/** Why a batch was not committed. With `retry` it runs again on a newer snapshot. */
export type BatchFailure =
  | { readonly kind: "retry" }
  | { readonly kind: "constraint" | "conflict"; readonly message: string };

/** A `CypherError` as data. */
export interface FailedQuery {
  readonly kind: CypherError["kind"];
  readonly detail: string;
  readonly code: string;
  readonly phase: CypherError["phase"];
  readonly message: string;
  readonly reason: string;
  readonly place?: CypherError["position"];
}

export interface Replayed {
  /** With all the transaction's locks. Undefined if the client has seen a result that now differs. */
  readonly changes: Changes | undefined;
  /** See `Started.violation`. */
  readonly violation?: string | undefined;
}

export type Answer<T> = { readonly value: T } | { readonly failed: FailedQuery };

/** What a client has seen of a statement's rows. */
export interface Shown {
  readonly rows: number;
  readonly checksum: number;
  /** It has seen that there are no more. */
  readonly isWhole: boolean;
}

/** The calls that a transaction makes if it has no batches and changes no schema. */
export type StatementHost = Pick<
  QueryHost,
  "run" | "replay" | "fetch" | "discard" | "changes" | "end"
>;

/** Where queries run: this thread or another. Ids are chosen by the caller. */
export interface QueryHost {
  /**
   * Runs a statement over a snapshot of what is committed now. Rows of an earlier statement of the
   * transaction that were not fetched are kept for it.
   * @param start - with its first statement a transaction begins
   */
  run(
    transaction: number,
    statement: StatementText & StatementContext,
    start?: TransactionStart,
  ): Awaitable<Answer<Begun>>;
  /** The next rows of the statement with this number in the transaction, from 0. */
  fetch(transaction: number, statement: number): Awaitable<Answer<Batch>>;
  /** Discards the rows that were not fetched. */
  discard(transaction: number, statement: number): Awaitable<Answer<Batch>>;
  /**
   * Continues a statement that commits in batches.
   * @param failure why the last batch was not committed
   * @returns the next batch; undefined at the end of the statement
   */
  proceed(transaction: number, failure?: BatchFailure): Awaitable<Answer<Changes | undefined>>;
  changes(transaction: number): Awaitable<Answer<Changes>>;
  /**
   * Runs all statements again on a new snapshot. Their next rows are those after the ones shown.
   * @param shown - one item for each statement that the client knows to have succeeded
   * @param start - begins a transaction that is resumed here
   */
  replay(
    transaction: number,
    shown: readonly Shown[],
    start?: TransactionStart,
  ): Awaitable<Answer<Replayed>>;
  /** See `ConstraintBuilds`; of no transaction. */
  survey(constraint: SchemaDefinition): Awaitable<Answer<Survey>>;
  /** Frees everything that the transaction holds. */
  end(transaction: number): void;
  close(): Promise<void>;
}
