import { hash } from "node:crypto";
import { invariant } from "../base/index.js";
import {
  CypherEngine,
  CypherError,
  type Procedure,
  type QueryContext,
  WriteSet,
} from "../cypher/index.js";
import type { Clock, Timers } from "../runtime/index.js";
import type { GraphSnapshots, SchemaDefinition } from "../storage/index.js";
import { parseStoredMap, type ValueMap } from "../values/index.js";
import { APOC } from "./apoc.js";
import { catalogOf } from "./catalog.js";
import { surveyConstraint } from "./constraint-builds.js";
import { IndexWait } from "./index-wait.js";
import { QUERY_LIMITS } from "./limits.js";
import { csvReader } from "./load-csv.js";
import { operationsOfDraft } from "./operations-of-draft.js";
import { PROCEDURES } from "./procedures.js";
import type {
  Answer,
  Batch,
  Begun,
  Draftwork,
  FailedQuery,
  Part,
  PartFailure,
  QueryHost,
  Replayed,
  Shown,
  StatementText,
  TransactionStart,
} from "./protocol.js";
import { NOTHING_SHOWN } from "./row-batches.js";
import { seededNumbers } from "./seeded.js";
import { checkCancelled, type Statement, StatementRun, terminated } from "./statement-run.js";

export interface LocalHostParts {
  readonly snapshots: GraphSnapshots;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Whose files LOAD CSV reads. */
  readonly importDir: string | null;
  /** Beside those that there are. */
  readonly procedures?: readonly Procedure[] | undefined;
}

/** Runs queries in this thread, in slices, so that others and whatever else lives here have turns. */
export class LocalHost implements QueryHost {
  readonly #parts: LocalHostParts;
  readonly #engine: CypherEngine;
  readonly #transactions = new Map<number, Transaction>();

  constructor(parts: LocalHostParts) {
    this.#parts = parts;
    this.#engine = new CypherEngine({
      procedures: [...PROCEDURES, ...APOC, ...(parts.procedures ?? [])],
    });
  }

  run(id: number, statement: Statement, start?: TransactionStart) {
    if (start !== undefined) {
      this.#transactions.set(id, new Transaction(this.#parts, this.#engine, start));
    }
    return answer(() => this.#of(id).run(statement));
  }

  fetch(id: number, statement: number) {
    return answer(() => this.#of(id).fetch(statement));
  }

  discard(id: number, statement: number) {
    return answer(async () => this.#of(id).discard(statement));
  }

  proceed(id: number, failure?: PartFailure) {
    return answer(() => this.#of(id).proceed(failure));
  }

  changes(id: number) {
    return answer(async () => this.#of(id).changes());
  }

  replay(id: number, shown: readonly Shown[]) {
    return answer(() => this.#of(id).replay(shown));
  }

  survey(constraint: SchemaDefinition) {
    const { snapshots, timers } = this.#parts;
    return answer(async () => {
      const snapshot = snapshots.open();
      try {
        const pause = () => new Promise<void>((resolve) => void timers.soon(resolve));
        return await surveyConstraint(snapshot.source, constraint, pause);
      } finally {
        snapshot.close();
      }
    });
  }

  end(id: number): void {
    this.#transactions.get(id)?.end();
    this.#transactions.delete(id);
  }

  async close(): Promise<void> {
    for (const id of [...this.#transactions.keys()]) this.end(id);
    this.#parts.snapshots.release();
  }

  #of(id: number): Transaction {
    const transaction = this.#transactions.get(id);
    if (transaction === undefined) throw terminated();
    return transaction;
  }
}

async function answer<T>(run: () => Promise<T>): Promise<Answer<T>> {
  try {
    return { value: await run() };
  } catch (error) {
    if (error instanceof CypherError) return { failed: failureOf(error) };
    throw error;
  }
}

function failureOf(error: CypherError): FailedQuery {
  const { kind, detail, code, phase, message, reason, position: place } = error;
  return { kind, detail, code, phase, message, reason, place };
}

/** One draft, and the statements that made it. */
class Transaction {
  readonly #parts: LocalHostParts;
  readonly #engine: CypherEngine;
  readonly #start: TransactionStart;
  #draft: WriteSet | undefined;
  #statements: StatementRun[] = [];
  /** Keys of things that a MERGE passed over. */
  #merged = new Set<string>();

  constructor(parts: LocalHostParts, engine: CypherEngine, start: TransactionStart) {
    this.#parts = parts;
    this.#engine = engine;
    this.#start = start;
  }

  async run(statement: Statement): Promise<Begun> {
    await this.#statements.at(-1)?.keepRest();
    const run = this.#begin(statement);
    this.#statements.push(run);
    await run.start();
    const { columns, type } = run;
    if (run.isPart) return { columns, type, written: [], first: NO_ROWS, part: this.#part() };
    const changes = this.#start.isStatement && type !== "r" ? this.changes() : undefined;
    return { columns, type, written: this.#writtenKeys(), first: await run.first(), changes };
  }

  async proceed(failure: PartFailure | undefined): Promise<Part | undefined> {
    const run = this.#at(this.#statements.length - 1);
    const snapshot = this.#parts.snapshots.open();
    if (failure === undefined) {
      this.#draft?.reset(snapshot.source);
      this.#merged.clear();
    } else this.#draft?.abandonBatch(snapshot.source);
    await run.proceed(snapshot, failure);
    return run.isPart ? this.#part() : undefined;
  }

  fetch(statement: number): Promise<Batch> {
    return this.#at(statement).next();
  }

  discard(statement: number): Batch {
    return this.#at(statement).discard();
  }

  /** Indexes and constraints first: they hold for what the same transaction writes. */
  changes(): Draftwork {
    const operations = this.#statements.flatMap(({ schema }) => schema);
    if (this.#draft !== undefined) operations.push(...operationsOfDraft(this.#draft, this.#merged));
    if (operations.length > QUERY_LIMITS.operationsMax) throw tooManyChanges(operations.length);
    return { operations };
  }

  async replay(shown: readonly Shown[]): Promise<Replayed> {
    const before = this.#statements;
    for (const run of before) run.end();
    this.#draft = undefined;
    this.#merged = new Set();
    this.#statements = [];
    for (const [at, { statement }] of before.entries()) {
      const run = this.#begin(statement);
      this.#statements.push(run);
      await run.start();
      // A replay cannot commit batches, which the first run had no rows for.
      const isSame = !run.isPart && (await run.repeats(shown[at] ?? NOTHING_SHOWN));
      if (!isSame) return { same: false, written: [] };
      await run.keepRest();
    }
    return { same: true, written: this.#writtenKeys(), changes: this.changes() };
  }

  end(): void {
    for (const run of this.#statements) run.end();
  }

  #part(): Part {
    return { ...this.changes(), written: this.#writtenKeys() };
  }

  #at(statement: number): StatementRun {
    const run = this.#statements[statement];
    invariant(run !== undefined, "rows are asked of a statement that has begun");
    return run;
  }

  #begin(statement: Statement): StatementRun {
    checkCancelled(this.#start.cancel);
    const prepared = this.#engine.prepare(statement.text);
    if (prepared.writes && this.#start.readOnly && prepared.mode !== "explain") throw readOnly();
    if (prepared.commitsItself && !this.#start.isStatement) throw notAlone();
    const snapshot = this.#parts.snapshots.open();
    try {
      if (this.#draft === undefined) {
        const { readOnly, isStatement } = this.#start;
        const mayWrite = !readOnly && (prepared.writes || !isStatement);
        this.#draft = new WriteSet(snapshot.source, { tracking: mayWrite });
      } else this.#draft.rebase(snapshot.source);
      const wait = new IndexWait(this.#parts.snapshots, this.#parts.clock);
      const context = this.#context(statement, this.#draft, wait);
      const { cancel } = this.#start;
      const parts = { ...this.#parts, statement, prepared, context, snapshot, cancel, wait };
      const pendingSchema = this.#statements.flatMap(({ schema }) => schema);
      return new StatementRun({ ...parts, pendingSchema });
    } catch (error) {
      snapshot.close();
      throw error;
    }
  }

  #context(statement: Statement, draft: WriteSet, wait: IndexWait): QueryContext {
    const random = seededNumbers(statement.seed);
    const { startedMs } = this.#start;
    // Ids of one statement follow each other: rows that belong together lie together.
    let next: number | undefined;
    return {
      writeSet: draft,
      parameters: parametersOf(statement),
      clock: { statement: nanos(statement.nowMs), transaction: nanos(startedMs) },
      random,
      newId: (kind) => {
        next ??= ID_FIRST + Math.floor(random() * (ID_END - ID_FIRST));
        for (;;) {
          next = next >= ID_END ? ID_FIRST : next + 1;
          if (!draft.isTaken(kind, String(next))) return String(next);
        }
      },
      mergedId: (kind, description, salt) => {
        if (salt > 0) this.#merged.add(keyOf(kind, mergedId(description, salt - 1)));
        return mergedId(description, salt);
      },
      isFilling: (index, secondsMax) => wait.isFilling(index, secondsMax),
      catalog: catalogOf(draft.source),
      checkCancelled: () => checkCancelled(this.#start.cancel),
      readCsv: csvReader(this.#parts.importDir),
    };
  }

  #writtenKeys(): readonly string[] {
    if (this.#draft === undefined || this.#draft.isClean) return [];
    const { nodes, edges } = this.#draft.changes();
    const keys = (kind: "node" | "edge", ids: readonly (string | { readonly id: string })[]) =>
      ids.map((one) => keyOf(kind, typeof one === "string" ? one : one.id));
    return [
      ...keys("node", [...nodes.changed, ...nodes.deleted, ...nodes.touched]),
      ...keys("edge", [...edges.changed, ...edges.deleted, ...edges.touched]),
    ];
  }
}

const NO_ROWS: Batch = { rows: "", ends: [] };

/** Decimal ids of 16 digits below 2^52: text and number have the same order. */
const ID_FIRST = 10 ** 15;
const ID_END = 2 ** 52 - 1;

function mergedId(description: string, salt: number): string {
  const digest = hash("sha256", `${salt}\0${description}`, "hex");
  return String(ID_FIRST + (Number.parseInt(digest.slice(0, 13), 16) % (ID_END - ID_FIRST)));
}

const keyOf = (kind: "node" | "edge", id: string) => `${kind === "node" ? "n" : "e"}:${id}`;
const nanos = (ms: number) => BigInt(Math.trunc(ms)) * 1_000_000n;

function parametersOf(statement: StatementText): ValueMap {
  return parseStoredMap(JSON.stringify(statement.parameters));
}

function readOnly(): CypherError {
  const message = "This transaction may only read: open it with access mode WRITE";
  return new CypherError("ArgumentError", "AccessMode", message, { phase: "runtime" });
}

function notAlone(): CypherError {
  const message =
    "CALL { … } IN TRANSACTIONS commits by itself: run it as a statement of its own, outside a transaction";
  return new CypherError("SemanticError", "InvalidTransaction", message, { phase: "runtime" });
}

function tooManyChanges(count: number): CypherError {
  const { operationsMax } = QUERY_LIMITS;
  const message = `The transaction changes ${count} things, ${operationsMax} are possible at once: use CALL { … } IN TRANSACTIONS`;
  return new CypherError("ArgumentError", "TooLarge", message, { phase: "runtime" });
}
