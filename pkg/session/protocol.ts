import type { JsonObject } from "../base/index.js";
import type { Counters, CypherError, Notice, PlanStep } from "../cypher/index.js";
import type { Operation, SchemaDefinition } from "../storage/index.js";
import type { JsonFormat, PackStreamFormat } from "../values/index.js";

/** How far a constraint is that is made ready as an index. */
export type Survey = "few-nodes" | "not-begun" | "filling" | "holds" | { readonly broken: string };

/**
 * What crosses between a front end's thread and the one where queries run: plain data only.
 * Parameters are in the stored form (`toStoredMap`), rows are encoded where they are made.
 */
export type RowFormat =
  | { readonly kind: "json"; readonly jsonFormat: JsonFormat }
  | ({ readonly kind: "packstream" } & PackStreamFormat);

export interface StatementText {
  readonly text: string;
  readonly parameters: JsonObject;
  readonly format: RowFormat;
}

/** Fixed when a statement first runs, so that running it again gives the same. */
export interface StatementWorld {
  readonly nowMs: number;
  readonly seed: string;
}

export interface TransactionStart {
  /** A statement that writes is refused. */
  readonly readOnly: boolean;
  /** It is one statement, which may commit parts of its work by itself. */
  readonly isStatement: boolean;
  readonly startedMs: number;
  /** One shared number; anything but 0 ends what runs. */
  readonly cancel: Int32Array;
}

export type StatementType = "r" | "rw" | "w" | "s";

/** What is known of a statement when it has begun: one that writes has run to its end by then. */
export interface Begun {
  readonly columns: readonly string[];
  readonly type: StatementType;
  /** Rows that were ready at once. */
  readonly first: Batch;
  /** Of a transaction that is this statement alone. */
  readonly changes?: Draftwork | undefined;
  /** Keys (`n:` or `e:` and the id) of existing things that it wrote, and of merged ones. */
  readonly written: readonly string[];
  /** The statement waits until this part of its work is committed; then `proceed`. */
  readonly part?: Part | undefined;
}

/** Rows one after the other. `ends` says where each one ends: in bytes, or in characters of JSON. */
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
  readonly counters: Readonly<Counters & Partial<SchemaCounters>>;
  readonly notices: readonly Notice[];
  /** For EXPLAIN and PROFILE. */
  readonly plan?: readonly PlanStep[] | undefined;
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

/** What a transaction has changed, as one command for the log. */
export interface Draftwork {
  readonly operations: readonly Operation[];
}

/** The write set of one batch of `IN TRANSACTIONS`. */
export interface Part extends Draftwork {
  /** See `Begun.written`. */
  readonly written: readonly string[];
}

/** Why a batch was not committed. With `retry` it runs again on a newer snapshot. */
export type PartFailure =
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
  /** False: a client has seen rows that would now differ, and the transaction cannot go on. */
  readonly same: boolean;
  readonly written: readonly string[];
  /** What it changes now. */
  readonly changes?: Draftwork;
}

export type Answer<T> = { readonly value: T } | { readonly failed: FailedQuery };

/** What a client has seen of a statement's rows. */
export interface Shown {
  readonly rows: number;
  readonly checksum: number;
  /** It has seen that there are no more. */
  readonly isWhole: boolean;
}

/** Where queries run: this thread or another. Ids are chosen by the caller. */
export interface QueryHost {
  /**
   * Runs a statement over a snapshot of what is committed now. Rows of an earlier statement of the
   * transaction that were not fetched are kept for it.
   * @param start - with its first statement a transaction begins
   */
  run(
    transaction: number,
    statement: StatementText & StatementWorld,
    start?: TransactionStart,
  ): Promise<Answer<Begun>>;
  /** The next rows of the statement with this number in the transaction, from 0. */
  fetch(transaction: number, statement: number): Promise<Answer<Batch>>;
  /** Forgets rows that were not fetched. */
  discard(transaction: number, statement: number): Promise<Answer<Batch>>;
  /**
   * Goes on with a statement that commits in parts.
   * @param failure why the last part was not committed
   * @returns the next part; undefined when the statement has come to its end
   */
  proceed(transaction: number, failure?: PartFailure): Promise<Answer<Part | undefined>>;
  changes(transaction: number): Promise<Answer<Draftwork>>;
  /**
   * Runs all statements again over what is committed now: a rival was there first. Their next rows
   * are those behind what was shown.
   */
  replay(transaction: number, shown: readonly Shown[]): Promise<Answer<Replayed>>;
  /** See `ConstraintBuilds`; of no transaction. */
  survey(constraint: SchemaDefinition): Promise<Answer<Survey>>;
  /** Once it is said, nothing of the transaction is left. */
  end(transaction: number): void;
  close(): Promise<void>;
}
