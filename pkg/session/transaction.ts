import type { JsonObject, Position } from "../base/index.js";
import { type ReadLevel, type Receipt, ReplicationError } from "../replication/index.js";
import type { Cancel, Clock, Random, Timers } from "../runtime/index.js";
import type { Operation } from "../storage/index.js";
import {
  type CachedResult,
  type CachedTransaction,
  checkFingerprint,
  decodeNote,
  encodeNote,
  findNote,
  statementFingerprint,
  toBatch,
  toCachedResult,
} from "./cached-results.js";
import { ConstraintBuilds } from "./constraint-builds.js";
import { QueryError } from "./error.js";
import type { KeyLocks, LockOutcome } from "./key-locks.js";
import { QUERY_LIMITS } from "./limits.js";
import { isNewer, withoutNewer } from "./operations-of-draft.js";
import { afterCommit } from "./outcome.js";
import {
  type Batch,
  type Begun,
  type Draftwork,
  NO_SUMMARY,
  type Part,
  type PartFailure,
  type QueryHost,
  type RowFormat,
  type Summary,
  type TransactionStart,
} from "./protocol.js";
import {
  cannotBeNamed,
  deadlock,
  hasEnded,
  isUntold,
  lockTimeout,
  outdated,
  TERMINATED,
  terminated,
  tookEffect,
  tookTooLong,
  wasIdle,
} from "./refusals.js";
import { ClientRows } from "./row-batches.js";
import { newSeed } from "./seeded.js";
import { settled } from "./settled.js";

export interface QueriesParts {
  readonly host: QueryHost;
  /** Waits until this node may answer at that level, and says from where on. */
  readonly read: (options: PlaceOptions) => Promise<Position>;
  /** Makes everything up to the position readable for the host. */
  readonly committed: (at: Position) => Promise<Position>;
  /** Replicates the operations as one command, all or nothing. */
  readonly write: (operations: readonly Operation[], options: CommitOptions) => Promise<Written>;
  /** Whether every member knows the operations of format level 2. */
  readonly allowsNewer: () => Promise<boolean>;
  readonly onClose?: (() => void) | undefined;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
}

/** `replayed`: the request had taken effect before, with that result; nothing was done now. */
export type Written = Position & Pick<Receipt, "replayed" | "result">;

export interface PlaceOptions {
  readonly level?: ReadLevel | undefined;
  readonly after?: Position | undefined;
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface CommitOptions {
  readonly requestId: string | undefined;
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface TransactionOptions extends PlaceOptions {
  readonly readOnly?: boolean | undefined;
  /** It is opened for `runAlone`: only there may a statement commit in parts. */
  readonly isStatement?: boolean | undefined;
  /** The transaction takes effect once under it, however often it is run. */
  readonly requestId?: string | undefined;
  /** Longest that it may be open. A commit under way has its own limit. */
  readonly openMsMax?: number | undefined;
  /** Told once, however it ends. */
  readonly onEnd?: (() => void) | undefined;
}

/** Records of one statement, in parts. */
export interface QueryResult {
  readonly columns: readonly string[];
  readonly type: Begun["type"];
  /** @param rowsMax at most so many; -1: as they come, in parts. The last part has a summary. */
  fetch(rowsMax: number): Promise<Batch>;
  /** Ends the statement without its other records; what it writes happens all the same. */
  discard(): Promise<Summary>;
}

/** Its bookmark says where the statement's effect is. */
export interface CommittedResult extends QueryResult {
  readonly bookmark: Position;
  /** For an error that arises while the result is delivered: adds what was committed. */
  withOutcome(error: unknown): unknown;
}

/** An open transaction. One call at a time; an error ends it, and nothing of it has happened. */
export interface QueryTransaction {
  /** When it ends if nothing is asked of it, in milliseconds since 1970. */
  readonly expiresMs: number;
  run(text: string, parameters: JsonObject, format: RowFormat): Promise<QueryResult>;
  /** As its only statement, committed before the first record is handed out. */
  runAlone(text: string, parameters: JsonObject, format: RowFormat): Promise<CommittedResult>;
  /** @returns the bookmark: reads at or after it see the transaction */
  commit(): Promise<Position>;
  /** Ends whatever it is doing; safe at any time. */
  rollback(): void;
}

/** Changed things from which on a commit that names no time limit is given more than a small one. */
const LARGE_COMMIT = 1_000;
const LARGE_COMMIT_MS = 60_000;

interface OpenParts extends QueriesParts {
  readonly locks: KeyLocks;
  readonly id: number;
  readonly options: TransactionOptions;
  /** It is among them until it ends. */
  readonly open: Set<OpenTransaction>;
  /** By request id, the last one last. */
  readonly retold: Map<string, CachedTransaction>;
}

interface Statement extends Pick<CachedResult, "fingerprint" | "columns" | "type" | "format"> {
  readonly rows: ClientRows;
}

/** The attempts to commit one batch. */
interface PartTries {
  count: number;
  /** A violated constraint is retried once: MERGE may then find the concurrent write. */
  hasViolated: boolean;
}

/** Shown rows that are kept to be told again, in characters or bytes, of one statement. */
const KEPT_MAX = 32_768;

/** Its client's side: what is known, what is held, and how it ends. The statements run in the host. */
export class OpenTransaction implements QueryTransaction {
  readonly #parts: OpenParts;
  readonly #cancel = new Int32Array(new SharedArrayBuffer(4));
  readonly #start: TransactionStart;
  #isInHost = false;
  /** What its reads have seen at least. */
  #position: Position;
  readonly #statements: Statement[] = [];
  /** It took effect already: the client, which did not hear it, is told what it was told then. */
  readonly #retold: CachedTransaction | undefined;
  #hasWrites = false;
  /** What it changes, if that is known already. */
  #changes: Draftwork | undefined;
  /** Parts of a statement that it has committed by itself. */
  #partsWritten = 0;
  #isCommitting = false;
  /** It was one statement, whose records may still be read. */
  #isCommitted = false;
  #hasEnded = false;
  /** Why it has ended, if its client did not ask for it. */
  #why: QueryError | undefined;
  #cancelIdle: Cancel = () => {};
  #expiresMs = 0;
  readonly #cancelLimit: Cancel;
  readonly #abort = () => this.#stop(terminated());

  /** @param position - what it reads at least */
  constructor(parts: OpenParts, position: Position) {
    this.#parts = parts;
    this.#position = position;
    parts.open.add(this);
    this.#retold = parts.retold.get(parts.options.requestId ?? "");
    const { signal, openMsMax, readOnly = false, isStatement = false } = parts.options;
    const startedMs = parts.clock.wallMs();
    this.#start = { readOnly, isStatement, startedMs, cancel: this.#cancel };
    const late = () => this.#stop(tookTooLong(openMsMax ?? 0));
    this.#cancelLimit = openMsMax === undefined ? () => {} : parts.timers.after(openMsMax, late);
    this.#awaitUse();
    signal?.addEventListener("abort", this.#abort, { once: true });
    if (signal?.aborted) this.#abort();
  }

  get expiresMs(): number {
    return this.#expiresMs;
  }

  run(text: string, parameters: JsonObject, format: RowFormat): Promise<QueryResult> {
    return this.#used(() => this.#run(text, parameters, format));
  }

  runAlone(text: string, parameters: JsonObject, format: RowFormat): Promise<CommittedResult> {
    return this.#used(async () => {
      const result = await this.#run(text, parameters, format);
      if (result.type !== "r") await this.#write(true);
      this.#isCommitted = result.type !== "r";
      const withOutcome = (error: unknown) => this.#withOutcome(error);
      return { ...this.#endingWith(result), bookmark: this.#position, withOutcome };
    });
  }

  commit(): Promise<Position> {
    return this.#used(async () => {
      await this.#write(false);
      this.rollback();
      return this.#position;
    });
  }

  rollback(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    const { host, locks, id, open, options } = this.#parts;
    this.#cancelIdle();
    this.#cancelLimit();
    options.signal?.removeEventListener("abort", this.#abort);
    Atomics.store(this.#cancel, 0, 1);
    locks.release(id);
    open.delete(this);
    if (this.#isInHost) host.end(id);
    options.onEnd?.();
  }

  async #run(text: string, parameters: JsonObject, format: RowFormat): Promise<QueryResult> {
    const { host, clock, random, id, options } = this.#parts;
    const isNamed = options.requestId !== undefined;
    const fingerprint = isNamed
      ? statementFingerprint(text, parameters, this.#statements.at(-1)?.fingerprint ?? 0)
      : 0;
    if (this.#retold !== undefined) return this.#runAgain(this.#retold, fingerprint, format);
    // An autocommit statement follows the barrier of its BEGIN directly.
    if (options.isStatement) await this.#parts.committed(this.#position);
    else await this.#catchUp(options.level);
    const world = { nowMs: clock.wallMs(), seed: newSeed(random) };
    const statement = this.#statements.length;
    if (this.#hasEnded) throw terminated();
    const start = this.#isInHost ? undefined : this.#start;
    this.#isInHost = true;
    const begun = settled(await host.run(id, { text, parameters, format, ...world }, start));
    const next = async () => settled(await host.fetch(id, statement));
    const { columns, type } = begun;
    const rows = new ClientRows(begun.first, next, isNamed ? KEPT_MAX : 0);
    this.#statements.push({ fingerprint, columns, type, format, rows });
    this.#hasWrites ||= begun.type !== "r";
    this.#changes = begun.changes;
    if (begun.part !== undefined) await this.#writeParts(begun.part);
    await this.#lock(begun.written);
    return {
      columns,
      type,
      fetch: (rowsMax) => this.#used(() => rows.fetch(rowsMax)),
      discard: () =>
        this.#used(async () => settled(await host.discard(id, statement)).summary as Summary),
    };
  }

  /** @throws ReplicationError `KEY_REUSED` for another statement than it was then */
  #runAgain({ results }: CachedTransaction, fingerprint: number, format: RowFormat): QueryResult {
    const before = results[this.#statements.length];
    checkFingerprint(before?.fingerprint, fingerprint);
    if (before === undefined || JSON.stringify(before.format) !== JSON.stringify(format))
      throw isUntold();
    const { columns, type, summary } = before;
    const end: Batch = { rows: "", ends: [], summary: summary ?? NO_SUMMARY };
    const rows = new ClientRows(toBatch(before), async () => end, 0);
    this.#statements.push({ fingerprint, columns, type, format, rows });
    return {
      columns,
      type,
      fetch: (rowsMax) => this.#used(() => rows.fetch(rowsMax)),
      discard: () => this.#used(async () => end.summary as Summary),
    };
  }

  /** The same result, which ends the transaction with its last record. */
  #endingWith(result: QueryResult): QueryResult {
    return {
      ...result,
      fetch: async (rowsMax) => {
        const batch = await result.fetch(rowsMax);
        if (batch.summary !== undefined) this.rollback();
        return batch;
      },
      discard: async () => {
        const summary = await result.discard();
        this.rollback();
        return summary;
      },
    };
  }

  /** Whatever fails ends the transaction, so that its locks are free. */
  async #used<T>(use: () => Promise<T>): Promise<T> {
    if (this.#hasEnded) throw this.#withOutcome(this.#why ?? hasEnded());
    this.#cancelIdle();
    try {
      return await use();
    } catch (error) {
      this.rollback();
      const isStopped = error instanceof QueryError && error.code === TERMINATED;
      throw this.#withOutcome((isStopped && this.#why) || error);
    } finally {
      if (!this.#hasEnded) this.#awaitUse();
    }
  }

  #withOutcome(error: unknown): unknown {
    if (this.#isCommitted) return afterCommit(error, "applied", "What it wrote");
    if (this.#partsWritten === 0) return error;
    return afterCommit(error, "partial", `What its first ${this.#partsWritten} parts wrote`);
  }

  #awaitUse(): void {
    const { timers, clock, options } = this.#parts;
    const { idleMs } = QUERY_LIMITS;
    const startedMs = this.#start.startedMs;
    this.#expiresMs = Math.min(
      clock.wallMs() + idleMs,
      startedMs + (options.openMsMax ?? Infinity),
    );
    this.#cancelIdle = timers.after(idleMs, () => this.#stop(wasIdle()));
  }

  #stop(why: QueryError): void {
    if (this.#isCommitting || this.#hasEnded) return;
    this.#why = why;
    this.rollback();
  }

  /** Puts what it changed into the log; its records can be fetched still. */
  async #write(isAlone: boolean): Promise<void> {
    const { host, locks, id } = this.#parts;
    if (this.#retold !== undefined) {
      this.#position = this.#retold.position;
      return;
    }
    this.#isCommitting = true;
    const builds = this.#constraintBuilds();
    try {
      for (let attempt = 0; this.#hasWrites; attempt += 1) {
        const changes = this.#changes ?? settled(await host.changes(id));
        const operations = await builds.build(changes.operations);
        const note = await this.#note(isAlone);
        const all =
          note === undefined ? operations : [...operations, { op: "note", text: note } as const];
        if (all.length === 0) return;
        try {
          const written = await this.#replicate(all);
          this.#position = { index: written.index, term: written.term };
          if (written.replayed && note !== undefined) this.#compare(written, note, isAlone);
          return;
        } catch (error) {
          if (!mayPassAgain(error, attempt)) throw error;
          if (attempt >= QUERY_LIMITS.replaysMax || this.#partsWritten > 0) throw outdated(error);
          await this.#replay(error);
        }
      }
    } catch (error) {
      await builds.undo();
      throw error;
    } finally {
      this.#isCommitting = false;
      locks.release(id);
    }
  }

  #constraintBuilds(): ConstraintBuilds {
    const { timeoutMs } = this.#parts.options;
    const write = (operations: readonly Operation[]) =>
      this.#parts.write(operations, { requestId: undefined, timeoutMs });
    return new ConstraintBuilds({ ...this.#parts, write });
  }

  /** Of a transaction with a request id: what its client was, or is about to be, told. */
  async #note(isAlone: boolean): Promise<string | undefined> {
    if (this.#parts.options.requestId === undefined) return undefined;
    const results: CachedResult[] = [];
    for (const { rows, ...statement } of this.#statements) {
      const batch = isAlone ? await rows.ready() : rows.kept;
      const isKnown = batch !== undefined && (!isAlone || batch.summary !== undefined);
      if (isKnown) results.push(toCachedResult(statement, batch));
    }
    const isWhole = results.length === this.#statements.length;
    return encodeNote(this.#statements[0]?.fingerprint ?? 0, isWhole ? results : undefined);
  }

  /**
   * The request had taken effect, and its answer was lost. What this run has found is not what happened:
   * the client is told what was found then, at once or when it runs the transaction again.
   */
  #compare({ index, term, result }: Written, note: string, isAlone: boolean): void {
    const before = findNote(result);
    const [first] = this.#statements;
    if (before === note || first === undefined) return;
    const results = before && decodeNote(before, first.fingerprint);
    if (this.#statements.every(({ columns }) => columns.length === 0)) return;
    if (!results) throw isUntold();
    if (isAlone && results[0] !== undefined) {
      first.rows.replaceBy(toBatch(results[0]));
      return;
    }
    const { retold, options } = this.#parts;
    const [oldest] = retold.keys();
    if (retold.size >= QUERY_LIMITS.retoldMax && oldest !== undefined) retold.delete(oldest);
    retold.set(options.requestId ?? "", { position: { index, term }, results });
    throw tookEffect();
  }

  /** Commits the batches of `IN TRANSACTIONS`. Each stays, whatever happens to the later ones. */
  async #writeParts(first: Part): Promise<void> {
    const { host, id, locks, options } = this.#parts;
    if (options.requestId !== undefined) throw cannotBeNamed();
    let tries: PartTries = { count: 0, hasViolated: false };
    for (let part: Part | undefined = first; part !== undefined; ) {
      const failure = await this.#writePart(part, tries);
      if (failure?.kind === "retry") await this.#catchUp("LEADER");
      else {
        locks.release(id);
        tries = { count: 0, hasViolated: false };
        await this.#parts.committed(this.#position);
      }
      part = settled(await host.proceed(id, failure));
    }
  }

  /** A batch keeps its locks while it is retried, so that a steady writer cannot starve it. */
  async #writePart(part: Part, tries: PartTries): Promise<PartFailure | undefined> {
    if (part.operations.length === 0) return undefined;
    tries.count += 1;
    const conflict = (message: string): PartFailure =>
      tries.count > QUERY_LIMITS.batchRetriesMax
        ? { kind: "conflict", message }
        : { kind: "retry" };
    const outcome = await this.#acquire(part.written);
    if (outcome === "timeout") return { kind: "conflict", message: lockTimeout().message };
    if (outcome === "deadlock") this.#parts.locks.release(this.#parts.id);
    if (outcome !== "free") return conflict(outdated(undefined).message);
    try {
      this.#position = await this.#replicate(part.operations);
      this.#partsWritten += 1;
      return undefined;
    } catch (error) {
      if (!mayPassAgain(error, 0)) throw error;
      if (error.code !== "CONSTRAINT_VIOLATED") return conflict(outdated(error).message);
      if (tries.hasViolated) return { kind: "constraint", message: error.message };
      tries.hasViolated = true;
      return { kind: "retry" };
    }
  }

  async #replicate(operations: readonly Operation[]): Promise<Written> {
    const { requestId, signal } = this.#parts.options;
    const large = operations.length > LARGE_COMMIT ? LARGE_COMMIT_MS : undefined;
    const timeoutMs = this.#parts.options.timeoutMs ?? large;
    const needsOther = operations.some(isNewer) && !(await this.#parts.allowsNewer());
    const understood = needsOther ? withoutNewer(operations) : operations;
    if (understood.length === 0) return { ...this.#position, replayed: false, result: [] };
    return this.#parts.write(understood, { requestId, timeoutMs, signal });
  }

  /** Waits for others that write the same things; if there were any, looks again at what they left. */
  async #lock(keys: readonly string[]): Promise<void> {
    for (let wanted = keys; wanted.length > 0; ) {
      const outcome = await this.#acquire(wanted);
      if (outcome === "free") return;
      if (outcome === "deadlock") throw deadlock();
      if (outcome === "timeout") throw lockTimeout();
      wanted = await this.#replay();
    }
  }

  async #acquire(keys: readonly string[]): Promise<LockOutcome> {
    const { locks, id } = this.#parts;
    const outcome = await locks.acquire(id, keys, QUERY_LIMITS.lockWaitMs);
    if (!this.#hasEnded) return outcome;
    locks.release(id);
    throw terminated();
  }

  /** A read barrier: the next snapshot has every write that a read at this level must see. */
  async #catchUp(level: ReadLevel | undefined): Promise<void> {
    const { timeoutMs, signal } = this.#parts.options;
    this.#position = await this.#parts.read({ level, timeoutMs, signal });
    await this.#parts.committed(this.#position);
  }

  async #replay(refusal?: ReplicationError): Promise<readonly string[]> {
    const { host, id } = this.#parts;
    await this.#catchUp("LEADER");
    const shown = this.#statements.map(({ rows }) => rows.shown);
    const { same, written, changes } = settled(await host.replay(id, shown));
    for (const { rows } of this.#statements) rows.forget();
    this.#changes = changes;
    if (!same) throw outdated(refusal);
    return written;
  }
}

/**
 * What a rival's write leads to: the guards of the command did not hold. A constraint that does not
 * hold may be one, too: MERGE finds what the rival has made when it looks again.
 */
function mayPassAgain(error: unknown, attempt: number): error is ReplicationError {
  if (!(error instanceof ReplicationError)) return false;
  if (error.code === "CONSTRAINT_VIOLATED") return attempt === 0;
  return ["VERSION_MISMATCH", "NOT_FOUND", "CONFLICT"].includes(error.code);
}
