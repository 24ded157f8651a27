import { invariant, type JsonObject, type QueryMemory } from "../../../base/index.ts";
import type { Clock } from "../../../runtime/index.ts";
import { LEVEL_FLOOR } from "../../../storage/apply/format-level.ts";
import { edgeKey, nodeKey } from "../../../storage/graph/command-keys.ts";
import type {
  GraphSnapshot,
  GraphSnapshots,
  Operation,
  QuerySource,
  SchemaDefinition,
} from "../../../storage/index.ts";
import { operationsMaxAt } from "../../../storage/limits.ts";
import { ChangeLimitError } from "../../cypher/change-limit.ts";
import {
  type CompiledPlan,
  type CreationColumns,
  CsvReads,
  type CypherEngine,
  CypherError,
  type Entries,
  type Notice,
  type PreparedQuery,
  type QueryContext,
  WriteSet,
} from "../../cypher/index.ts";
import type { LockSet } from "../../txn/index.ts";
import { makeRoomForCommand } from "../measured-room.ts";
import { RetainedMemory } from "../retained-memory.ts";
import { catalogOf } from "./catalog.ts";
import { constrainedEntries, encodeColumns } from "./columnar-writes.ts";
import { conflictCatalog } from "./conflict-catalog.ts";
import { statementConstraints } from "./constrained-entities.ts";
import { type DatabaseName, serverCatalog } from "./databases.ts";
import { derivedIds, freshIds, takenIds } from "./entity-ids.ts";
import { csvReader } from "./load-csv.ts";
import { parametersOf } from "./parameter-tables.ts";
import { findWrongType } from "./property-type-check.ts";
import type {
  Batch,
  BatchFailure,
  Begun,
  Changes,
  Replayed,
  Resumed,
  SavedTransaction,
  Shown,
  Started,
  TransactionStart,
} from "./protocol.ts";
import { ReadRecorder } from "./read-recorder.ts";
import { realtimeOf } from "./realtime.ts";
import { NO_ROWS } from "./row-batches.ts";
import { findViolationSince } from "./savepoint-check.ts";
import { seededNumbers } from "./seeded.ts";
import { type Statement, StatementRun, terminated } from "./statement-run.ts";
import { StatementWait } from "./statement-wait.ts";
import type { Steps } from "./steps.ts";
import { listingNotices, transactionCatalog } from "./transaction-catalog.ts";
import { UniqueCheck } from "./unique-values.ts";
import { toUserRequest, userCatalog } from "./user-statements.ts";
import { WriteLocks } from "./write-locks.ts";
import { toCreationBatch, toOperations } from "./write-set-operations.ts";

export interface HostedTransactionDeps {
  readonly engine: CypherEngine;
  readonly snapshots: GraphSnapshots;
  readonly memory: QueryMemory;
  readonly clock: Clock;
  readonly importDir: string | null;
  checkpoint(): void;
}

export type Plans = readonly (CompiledPlan | undefined)[];

/** What a statement asks the client's thread to do. */
class Requests {
  /** The ids of the sessions to terminate. */
  readonly terminated: string[] = [];
  readonly resolutions: JsonObject[] = [];
}

/** A write set also has its locks, and at the commit its operations, in two threads. */
const WRITE_SET_COPIES = 2;

/** The state of one execution of the transaction. A replay starts with a new one. */
class Attempt {
  readonly resumed: Resumed | undefined;
  /** Those that have run here, which follow the ones in `resumed`. */
  readonly statements: StatementRun[] = [];
  readonly locks: WriteLocks;
  readonly uniqueCheck: UniqueCheck;
  /** The keys of the derived ids that a MERGE tried. */
  readonly skipped: Set<string>;
  writeSet: WriteSet | undefined;
  /** What the latest statement has created, if that is all of the writes and not in `writeSet`. */
  columns: CreationColumns | undefined;
  writtenBytes = 0;
  /** The `statementConstraints` at the latest statement that wrote. */
  constraints: readonly SchemaDefinition[] = [];

  constructor(resumed?: Resumed) {
    this.resumed = resumed;
    this.locks = new WriteLocks(resumed?.saved.locks);
    this.uniqueCheck = new UniqueCheck(resumed?.saved.holders);
    this.skipped = new Set(resumed?.saved.skipped);
  }

  /** The statements that ran elsewhere. */
  get earlier(): readonly Statement[] {
    return this.resumed?.saved.statements ?? [];
  }

  get all(): readonly Statement[] {
    return this.earlier.concat(this.statements.map(({ statement }) => statement));
  }

  get schema(): Operation[] {
    return this.statements.flatMap(({ schema }) => schema);
  }

  /** The written entities, as far as locks and constraints need them. */
  entries(writeSet: WriteSet): Entries {
    return this.columns ? constrainedEntries(this.columns, this.constraints) : writeSet.entries;
  }

  /** Moves the columns to the write set, where statements can read and change them. */
  materialize(): void {
    this.columns?.copyTo(this.writeSet as WriteSet);
    this.columns = undefined;
  }

  withoutDropped(definitions: readonly SchemaDefinition[]): readonly SchemaDefinition[] {
    const { schema } = this;
    return definitions.filter(
      ({ name }) => !schema.some((one) => one.op === "drop_schema" && one.name === name),
    );
  }
}

/** The half of a transaction that lives where statements run: its snapshot, write set and results. */
export class HostedTransaction {
  /** Stops the running statement at its next checkpoint. */
  hasEnded = false;
  readonly #deps: HostedTransactionDeps;
  readonly #start: TransactionStart;
  readonly #recordsReads: boolean;
  readonly #memory: RetainedMemory;
  #attempt: Attempt;
  /** The latest snapshot, which may be closed already. */
  #snapshot: GraphSnapshot | undefined;
  #allowsCreationBatches = false;
  #reads: ReadRecorder | undefined;

  /** @param recordsReads - provide `readKeys` under READ COMMITTED too */
  constructor(deps: HostedTransactionDeps, start: TransactionStart, recordsReads = false) {
    this.#deps = deps;
    this.#start = start;
    this.#memory = new RetainedMemory(deps.memory.writeSets);
    this.#recordsReads = recordsReads || start.isolation !== "read committed";
    this.#attempt = new Attempt(start.resumed);
  }

  /** The read set on the latest snapshot, if it is recorded. */
  get readKeys(): readonly string[] | undefined {
    return this.#reads?.keys;
  }

  /** Those of the statements that have run here. */
  get plans(): Plans {
    return this.#attempt.statements.map(({ plan }) => plan);
  }

  save(): SavedTransaction {
    const { all: statements, writeSet, locks, uniqueCheck, skipped } = this.#attempt;
    if (this.#start.isStatement || this.#start.readOnly) return { statements };
    this.#attempt.materialize();
    return {
      statements,
      writeSet: writeSet?.save(),
      locks: locks.save(),
      holders: uniqueCheck.save(),
      skipped: [...skipped],
    };
  }

  *run(statement: Statement): Steps<Begun> {
    const prepared = this.#prepare(statement.text);
    if (prepared.userCommand !== undefined)
      return { userRequest: toUserRequest(prepared.userCommand, statement.parameters) };
    if (this.#start.isRestricted) return { needs: "access" };
    if (prepared.listsUsers && statement.users === undefined) return { needs: "users" };
    const writes = prepared.writes && prepared.mode !== "explain";
    if (writes && statement.writeMode === undefined) return { needs: "writeMode" };
    if (prepared.listsTransactions && statement.activities === undefined)
      return { needs: "activities" };
    if (prepared.describesServer && statement.server === undefined) return { needs: "server" };
    if (prepared.listsConflicts && statement.conflicts === undefined) return { needs: "conflicts" };
    const previous = this.#attempt.statements.at(-1);
    if (previous !== undefined) yield* previous.keepRest();
    const requests = new Requests();
    const run = yield* this.#execute(statement, prepared, requests);
    const { terminated, resolutions } = requests;
    const request = resolutions[0];
    if (request !== undefined && statement.resolution === undefined) {
      this.#attempt.statements.pop()?.end();
      return { needs: "resolution", request };
    }
    const { columns, type, isBatch } = run;
    const checked = this.#check(run);
    const first = isBatch ? NO_ROWS : yield* run.first();
    return {
      columns,
      type,
      isBatch,
      first,
      terminated,
      resolves: request !== undefined,
      ...checked,
    };
  }

  *proceed(failure: BatchFailure | undefined): Steps<Changes | undefined> {
    const { writeSet, locks, skipped, statements } = this.#attempt;
    const run = this.#at(statements.length - 1);
    const source = this.#openSnapshot();
    locks.endBatch();
    if (failure === undefined) {
      writeSet?.reset(source);
      skipped.clear();
    } else writeSet?.abandonBatch(source);
    this.#attempt.constraints = statementConstraints(source);
    yield* run.proceed(failure);
    if (run.isBatch) return this.changes();
    this.#releaseSnapshot();
    return undefined;
  }

  fetch(statement: number): Steps<Batch> {
    return this.#at(statement).next();
  }

  discard(statement: number): Batch {
    return this.#at(statement).discard();
  }

  /** @param withLocks - false if the statements have taken their locks already */
  changes(withLocks = this.#start.isStatement): Changes {
    if (this.#memory.isReserved) makeRoomForCommand(this.#attempt.writtenBytes);
    const { operations, creations } = this.#writes();
    const { writeSet, columns, constraints, all } = this.#attempt;
    const locks = withLocks && writeSet ? this.#locksOf(this.#attempt.entries(writeSet)) : {};
    const reads = this.#start.isolation === "serializable" ? this.#reads?.keys : undefined;
    const snapshot = this.#latestSnapshot().position;
    if (creations === undefined) return { snapshot, locks, operations, creations, reads };
    const isRelationshipLoad =
      (columns?.nodes.ids.length ?? writeSet?.entries.nodes.size) === 0 &&
      constraints.every(({ entity }) => entity === undefined) &&
      all.every(({ text }) => !this.#deps.engine.prepare(text).mayReadRelationships);
    return { snapshot, locks, operations, creations, reads, isRelationshipLoad };
  }

  #writes(): Pick<Changes, "operations" | "creations"> {
    const { writeSet, columns, skipped, schema, all } = this.#attempt;
    const isAlone = columns !== undefined && schema.length + skipped.size === 0;
    const encoded = isAlone ? encodeColumns(columns, LEVEL_FLOOR) : undefined;
    if (encoded !== undefined) return { operations: [], creations: encoded };
    this.#attempt.materialize();
    const mode = all.find(({ writeMode }) => writeMode)?.writeMode;
    // Indexes and constraints come first, so that they apply to the transaction's own writes.
    const operations = schema.concat(writeSet ? toOperations(writeSet, skipped, mode) : []);
    const changesMax = CHANGES_MAX;
    if (operations.length > changesMax) throw new ChangeLimitError(changesMax, "write");
    const creations =
      mode?.isFinal && this.#allowsCreationBatches ? toCreationBatch(operations) : undefined;
    return { operations: creations === undefined ? operations : [], creations };
  }

  /** @param earlierPlans - those of the statements that ran elsewhere, if that was in this thread */
  *replay(shown: readonly Shown[], earlierPlans: Plans = []): Steps<Replayed> {
    const { all, earlier } = this.#attempt;
    const plans = [...earlier.map((_, at) => earlierPlans[at]), ...this.plans];
    this.#endAttempt();
    this.#attempt = new Attempt();
    this.#reads = undefined;
    let violation: string | undefined;
    for (const [at, statement] of all.entries()) {
      const seen = shown[at];
      if (seen === undefined && statement.readings) statement.readings = undefined;
      try {
        const run = yield* this.#execute(
          statement,
          this.#prepare(statement.text),
          new Requests(),
          plans[at],
        );
        // A replay cannot commit batches, for which the first execution had no rows.
        if (run.isBatch) return DIFFERENT;
        violation = this.#start.isStatement ? undefined : this.#check(run).violation;
        if (seen !== undefined && (violation || !(yield* run.repeats(seen)))) return DIFFERENT;
        yield* run.keepRest();
      } catch (error) {
        // The client was told that this statement succeeded.
        const isFailure = error instanceof CypherError && error.detail !== "Terminated";
        if (isFailure && seen !== undefined) return DIFFERENT;
        throw error;
      }
    }
    const changes = this.changes(true);
    this.#releaseSnapshot();
    return { changes, violation };
  }

  free(): void {
    this.#memory.release();
    this.#endAttempt();
  }

  #endAttempt(): void {
    for (const run of this.#attempt.statements) run.end();
    this.#snapshot?.close();
  }

  #at(statement: number): StatementRun {
    const run = this.#attempt.statements[statement - this.#attempt.earlier.length];
    invariant(run !== undefined, "rows are fetched from a statement that has started");
    return run;
  }

  #prepare(text: string): PreparedQuery {
    this.#checkCanceled();
    const prepared = this.#deps.engine.prepare(text);
    if (this.#start.isRestricted) return prepared;
    if (this.#databaseOf(prepared) === "system" && !prepared.worksOnSystem) throw noGraph();
    if (prepared.writes && this.#start.readOnly && prepared.mode !== "explain")
      throw readOnly(this.#start.readOnly);
    if (prepared.writes && prepared.resolvesConflict) throw resolutionWithWrite();
    if (prepared.commitsItself && !this.#start.isStatement) throw needsAutocommit();
    return prepared;
  }

  #databaseOf({ database }: PreparedQuery): DatabaseName {
    return database ?? this.#start.database ?? "neo4j";
  }

  *#execute(
    statement: Statement,
    prepared: PreparedQuery,
    requests: Requests,
    plan?: CompiledPlan,
  ): Steps<StatementRun> {
    const { snapshots, clock } = this.#deps;
    const { readOnly, isStatement } = this.#start;
    const attempt = this.#attempt;
    const source = this.#openSnapshot();
    const tracking = !readOnly && !isStatement;
    attempt.materialize();
    attempt.writeSet?.rebase(source);
    if (attempt.writeSet === undefined) {
      const { resumed } = attempt;
      attempt.writeSet = new WriteSet(source, { tracking });
      if (resumed?.saved.writeSet)
        attempt.writeSet.load(resumed.saved.writeSet, resumed.isRestored);
    }
    const { writeSet, schema: pendingSchema } = attempt;
    if (prepared.writes) {
      attempt.constraints = statementConstraints(source);
      // An empty store has no format level yet.
      this.#allowsCreationBatches = source.keyed.version > 0;
    }
    const wait = new StatementWait(snapshots, clock);
    const database = this.#databaseOf(prepared);
    const csv = new CsvReads();
    const context = this.#context(statement, database, writeSet, wait, { requests, csv });
    const onFinish = (columns: CreationColumns | undefined): readonly Notice[] => {
      if (columns !== undefined) attempt.columns = columns;
      // The lookups for warnings are not part of the read set.
      const notices = prepared.notices(
        { isClean: writeSet.isClean && columns === undefined, ...this.#latestSnapshot() },
        csv,
      );
      // The snapshot of a write stays open for its constraint check.
      if (!prepared.writes) this.#releaseSnapshot();
      return statement.activities ? [...notices, ...listingNotices(statement.activities)] : notices;
    };
    const deps = {
      statement,
      prepared,
      context,
      clock,
      wait,
      pendingSchema,
      plan,
      onFinish,
      allowsColumns: this.#allowsCreationBatches && statement.writeMode?.isFinal === true,
      snapshots: this.#keepsSnapshot ? undefined : snapshots,
    };
    const run = new StatementRun(deps);
    attempt.statements.push(run);
    yield* run.start();
    // A statement that commits in batches is still running, and counts its own writes.
    if (!run.isBatch) this.#retainWrites(run.writtenBytes);
    return run;
  }

  #retainWrites(bytes: number): void {
    const bytesMax = this.#deps.memory.writeSets?.bytesMax ?? Infinity;
    const attempt = this.#attempt;
    attempt.writtenBytes += bytes;
    // A single statement has its own limit, which may be set higher.
    const limit = Math.max(2 * bytesMax, this.#deps.memory.queryBytesMax);
    if (attempt.writtenBytes > limit) throw writeSetTooLarge(limit);
    this.#memory.growTo(WRITE_SET_COPIES * attempt.writtenBytes);
  }

  /** Derives the locks of the statement that has just run, and checks its writes. */
  #check(run: StatementRun): Pick<Started, "intent" | "isStale" | "violation"> {
    const { position: snapshot, source } = this.#latestSnapshot();
    if (run.type === "r") return { intent: { snapshot, locks: {} } };
    try {
      if (this.#start.isStatement) return { intent: this.changes() };
      const { uniqueCheck, constraints, columns } = this.#attempt;
      const writeSet = this.#attempt.writeSet as WriteSet;
      const all = this.#attempt.entries(writeSet);
      const latest = columns === undefined ? writeSet.latestEntries() : all;
      const inForce = this.#attempt.withoutDropped(constraints);
      return {
        intent: { snapshot, locks: this.#locksOf(latest) },
        isStale: hasStaleWrite(writeSet, latest),
        violation:
          findWrongType(inForce, latest) ?? uniqueCheck.findViolation(inForce, latest, all, source),
      };
    } finally {
      if (!run.isBatch) this.#releaseSnapshot();
    }
  }

  #locksOf(written: Entries): LockSet {
    const { locks, writeSet, constraints, columns } = this.#attempt;
    return locks.of(written, writeSet?.entries ?? written, constraints, columns?.storedEnds());
  }

  /** Under READ COMMITTED each statement has its own snapshot, and so has each batch. */
  get #keepsSnapshot(): boolean {
    return this.#start.isolation !== "read committed" && !this.#start.isStatement;
  }

  #openSnapshot(): QuerySource {
    if (this.#keepsSnapshot && this.#reads !== undefined) return this.#reads;
    this.#snapshot?.close();
    this.#snapshot = this.#deps.snapshots.open(this.#keepsSnapshot);
    const { source } = this.#snapshot;
    if (this.#recordsReads) this.#reads = new ReadRecorder(source);
    return this.#reads ?? source;
  }

  #releaseSnapshot(): void {
    if (!this.#keepsSnapshot) this.#snapshot?.close();
  }

  #latestSnapshot(): GraphSnapshot {
    invariant(this.#snapshot !== undefined, "a statement has run");
    return this.#snapshot;
  }

  #context(
    statement: Statement,
    database: DatabaseName,
    writeSet: WriteSet,
    wait: StatementWait,
    { requests, csv }: { readonly requests: Requests; readonly csv: CsvReads },
  ): QueryContext {
    const { seed, nowMs, writeMode, activities, server, users } = statement;
    const { locks, skipped } = this.#attempt;
    const isMultiRegion = writeMode?.isMultiRegion;
    const random = seededNumbers(seed);
    const realtimeMs = realtimeOf(statement, this.#deps.clock);
    const listing = activities && transactionCatalog(activities, nowMs, requests.terminated);
    const described = server && { ...serverCatalog(server), database };
    return {
      writeSet,
      parameters: parametersOf(statement),
      clock: {
        statement: nanos(nowMs),
        transaction: nanos(this.#start.startedMs),
        realtime: () => nanos(realtimeMs()),
      },
      random,
      memory: this.#deps.memory,
      changesMax: CHANGES_MAX,
      newId: freshIds(
        takenIds(writeSet, () => this.#latestSnapshot().source),
        random,
        statement.firstId,
      ),
      mergedId: isMultiRegion
        ? derivedIds(() => this.#latestSnapshot().source, skipped)
        : undefined,
      recordsIntents: isMultiRegion,
      onMerge: (entity) => locks.onMerge(entity),
      lockShared: (entity) => locks.lockShared(entity),
      isFilling: (index, secondsMax) => wait.isFilling(index, secondsMax),
      sleep: (ms) => wait.sleep(ms),
      monotonicMs: () => this.#deps.clock.monotonicMs(),
      prepare: (text) => this.#deps.engine.prepare(text),
      commitsBatches: this.#start.isStatement,
      findViolation: (mark) =>
        findViolationSince(
          mark,
          writeSet,
          this.#attempt.withoutDropped(writeSet.source.definitions()),
        ),
      catalog: Object.assign(
        catalogOf(writeSet.source),
        listing,
        described,
        users && userCatalog(users),
        (server || statement.conflicts) && conflictCatalog(statement, requests.resolutions),
      ),
      checkCancelled: () => {
        this.#deps.checkpoint();
        this.#checkCanceled();
      },
      readCsv: csvReader(this.#deps.importDir, csv),
    };
  }

  #checkCanceled(): void {
    if (this.hasEnded || Atomics.load(this.#start.cancel, 0) !== 0) throw terminated();
  }
}

/** Whether an entity was written at a later version than an earlier statement read. */
function hasStaleWrite({ readSet }: WriteSet, { nodes, edges }: Entries): boolean {
  const isStale = (key: string, version: number | undefined): boolean =>
    version !== undefined && readSet.get(key)?.version !== version;
  for (const [id, { base }] of nodes) if (isStale(nodeKey(id), base?.version)) return true;
  for (const [id, { base }] of edges) if (isStale(edgeKey(id), base?.version)) return true;
  return false;
}

const DIFFERENT: Replayed = { changes: undefined };
const CHANGES_MAX = operationsMaxAt(LEVEL_FLOOR);

const nanos = (ms: number): bigint => BigInt(Math.trunc(ms)) * 1_000_000n;

function readOnly(cause: true | "role"): CypherError {
  const message =
    cause === "role"
      ? "The role read does not permit writes: sign in with the role write"
      : "This transaction may only read: open it with access mode WRITE";
  return new CypherError("ArgumentError", "AccessMode", message, { phase: "runtime" });
}

function resolutionWithWrite(): CypherError {
  const message =
    "A statement that resolves a conflict cannot also write: run them in separate transactions";
  return new CypherError("SemanticError", "InvalidClauseComposition", message);
}

function noGraph(): CypherError {
  const message = "The database system holds no graph: run this statement on the database neo4j";
  return new CypherError("SemanticError", "SystemDatabase", message);
}

function needsAutocommit(): CypherError {
  const message =
    "CALL { … } IN TRANSACTIONS can only be executed in an implicit transaction, but tried to execute in an explicit transaction: run it in autocommit mode";
  return new CypherError("SemanticError", "NeedsAutocommit", message, { phase: "runtime" });
}

function writeSetTooLarge(bytesMax: number): CypherError {
  const message = `The transaction was rolled back, because its writes need more than ${bytesMax} bytes of memory: split it, or raise NORNICDB_MEMORY_BYTES`;
  return new CypherError("ArgumentError", "MemoryLimit", message, { phase: "runtime" });
}
