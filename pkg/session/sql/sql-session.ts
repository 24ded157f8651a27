import type { Position } from "../../base/index.js";
import { type Receipt, ReplicationError } from "../../replication/index.js";
import type { Cancel, Clock, Timers } from "../../runtime/index.js";
import { SqlError } from "../../sql/index.js";
import type { RowCommand } from "../../storage/index.js";
import type { KeyLocks } from "../key-locks.js";
import { SQL_LIMITS } from "./limits.js";
import { type NumberSupply, NumbersMissing } from "./numbers.js";
import {
  CANCEL,
  type Drawn,
  type SettingChange,
  type SharedNumbers,
  type SqlAction,
  type SqlAnswer,
  type SqlArguments,
  type SqlBatch,
  type SqlBegun,
  type SqlColumn,
  type SqlEnvironment,
  type SqlStatement,
  type SqlWriting,
} from "./protocol.js";
import { readyRows } from "./ready-rows.js";
import type { WriteRequest } from "./sql-host.js";
import type { SqlPlace } from "./sql-threads.js";
import type { Locked, UnderWay, WrittenRows } from "./written-rows.js";

export interface SqlSessionParts {
  readonly threads: { pick(): SqlPlace };
  readonly clock: Clock;
  readonly timers: Timers;
  /**
   * Makes all that this node has applied readable, if it may answer.
   * @param after - what must be readable, such as the session's own writes; `"latest"`: all that the leader has
   */
  readonly ready: (after: Position | "latest" | undefined) => Promise<void>;
  /** Puts changed rows into the log, all or none. */
  readonly replicate: (command: RowCommand) => Promise<Receipt>;
  readonly supply: Pick<NumberSupply, "of">;
  /** Between the sessions of this node. */
  readonly locks: KeyLocks;
  readonly written: WrittenRows;
  /** Whether this mode keeps tables; they are refused else. */
  readonly hasTables: boolean;
  readonly id: number;
  readonly nextCursor: () => number;
  readonly onClose: () => void;
}

/** Rows of one statement, which its thread reads as they are asked for. */
export interface SqlResult {
  readonly columns: readonly SqlColumn[];
  /** Of a COPY with a header. */
  readonly head: Uint8Array | undefined;
  readonly settingChanges: readonly SettingChange[];
  /** @param rowsMax 0: as many as a batch holds */
  next(rowsMax: number): Promise<SqlBatch>;
  /** Idempotent. */
  close(): void;
}

/** A statement that has written; its rows are those of `RETURNING`. */
export interface SqlWritten extends Pick<SqlResult, "next" | "close"> {
  /** null: it gives no rows. */
  readonly columns: readonly SqlColumn[] | null;
  readonly tag: string;
}

interface Drawing {
  drawn: Drawn;
  numbers: Readonly<Record<string, SharedNumbers>>;
}

/** A statement that writes, over its attempts. */
interface Trial {
  readonly drawing: Drawing;
  /** What the next attempt must see. */
  after: Position | "latest" | undefined;
  /** Rows that it leaves out. */
  busy: readonly string[];
  /** Why the log has refused the last one. */
  why?: ReplicationError;
}

/** What is said of a session with each statement. */
export type SqlAsker = Omit<SqlEnvironment, "nowMs">;

/** One client's statements, one call at a time; `cancel` and `close` may come at any time. */
export class SqlSession {
  readonly #parts: SqlSessionParts;
  readonly #cancel = new Int32Array(new SharedArrayBuffer(4));
  /** Where the open transaction has its view of the data, if it has one already. */
  #view: SqlPlace | undefined;
  #isInTransaction = false;
  #keepsView = false;
  /** The next call takes the snapshot that the transaction keeps. */
  #needsSnapshot = false;
  /** The next call looks at the newest state, behind what the transaction has written. */
  #isRenewed = false;
  /** Why the transaction cannot go on. */
  #lost: SqlError | undefined;
  /** Its transaction has changed rows. */
  #hasWritten = false;
  #hasNotices = false;
  #notified: Position | undefined;
  /** Nothing has been read or written in its transaction yet. */
  #isFresh = false;
  /** Of the last write: what comes after it sees it. */
  #position: Position | undefined;
  #savepoints = 0;
  #startedMs = 0;
  #running: SqlPlace | undefined;
  #cancelIdle: Cancel = () => {};
  /** Of statements whose rows are not read to their end. */
  readonly #open = new Set<Pick<SqlResult, "close">>();
  #isClosed = false;

  constructor(parts: SqlSessionParts) {
    this.#parts = parts;
  }

  /** Of the last write that sent notices. */
  get notified(): Position | undefined {
    return this.#notified;
  }

  /** A thread is at work for it. */
  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Says what the statements of a text are. @throws SqlError for one that cannot run */
  async parse(text: string): Promise<readonly SqlStatement[]> {
    return this.#call(this.#parts.threads.pick(), "parse", text);
  }

  /** Says what a statement takes and gives. @throws SqlError for what it names and is not there */
  async describe(
    statement: SqlStatement,
    types: readonly number[],
    asker: SqlAsker,
  ): Promise<SqlStatement> {
    const thread = await this.#thread();
    return this.#call(thread, "describe", {
      ...this.#place(asker),
      statement: { ...statement, types },
    });
  }

  async open(statement: SqlStatement, given: SqlArguments, asker: SqlAsker): Promise<SqlResult> {
    const thread = await this.#thread();
    const request = this.#request(statement, given, asker);
    const { whole, ...begun } = await this.#call<SqlBegun>(thread, "open", request);
    this.#isFresh = false;
    const rows = whole === undefined ? this.#cursor(thread, request.cursor) : readyRows(whole);
    return { ...begun, ...rows };
  }

  /**
   * Runs a statement that writes. Outside of a transaction it is committed on return. If others have changed its
   * rows meanwhile, it was run again on what they have left, unless its transaction keeps one view of the data.
   */
  async write(statement: SqlStatement, given: SqlArguments, asker: SqlAsker): Promise<SqlWritten> {
    const { action } = statement;
    if (!this.#parts.hasTables && action.kind === "write") checkRegions(action.what);
    const { written } = this.#parts;
    const trial: Trial = {
      after: written.position,
      busy: [],
      drawing: { drawn: {}, numbers: {} },
    };
    try {
      for (let attempt = 0; attempt <= SQL_LIMITS.attemptsMax; attempt += 1) {
        const underWay = written.begin();
        const isAgain = attempt > 0;
        try {
          const request = () => ({ ...this.#request(statement, given, asker), isAgain });
          const result = await this.#tryToWrite(request, trial, underWay);
          if (result !== undefined) return result;
        } finally {
          written.end(underWay);
        }
      }
      throw overtaken(trial.why);
    } finally {
      if (!this.#isInTransaction) this.#unlock();
    }
  }

  /** @returns undefined: others were faster, and the statement must look again */
  async #tryToWrite(
    request: () => Omit<WriteRequest, "busy" | keyof Drawing>,
    trial: Trial,
    underWay: UnderWay,
  ): Promise<SqlWritten | undefined> {
    const thread = await this.#thread(trial.after);
    const asked = { ...request(), busy: trial.busy };
    const writing = await this.#draw(trial.drawing, () =>
      this.#call<SqlWriting>(thread, "write", { ...asked, ...trial.drawing }),
    );
    const { columns, tag } = writing;
    const written = { columns, tag, ...this.#cursor(thread, asked.cursor) };
    let isDone = false;
    try {
      isDone = await this.#settle(writing, trial, underWay);
      return isDone ? written : undefined;
    } finally {
      if (!isDone) written.close();
    }
  }

  /** Runs it again with more numbers until they are enough. What was drawn in vain is drawn again. */
  async #draw(drawing: Drawing, run: () => Promise<SqlWriting>): Promise<SqlWriting> {
    for (;;) {
      try {
        const writing = await run();
        drawing.drawn = writing.drawn;
        return writing;
      } catch (error) {
        if (!(error instanceof NumbersMissing)) throw error;
        const { sequence, drawn, from } = error;
        const own = drawn[sequence] ?? [];
        const numbers = await this.#parts.supply.of(sequence, own.length, from);
        // The next run sees that the sequence has gone on there.
        drawing.drawn = from === undefined ? drawn : { ...drawn, [sequence]: [...own, from] };
        drawing.numbers = { ...drawing.numbers, [sequence]: numbers };
      }
    }
  }

  async #settle(writing: SqlWriting, trial: Trial, underWay: UnderWay): Promise<boolean> {
    const { written } = this.#parts;
    const { locked, hurried } = writing;
    if (this.#meetsOthers(hurried, trial)) return false;
    const isHeld = (await this.#lock(hurried)) && (await this.#lock(locked));
    trial.after = written.position;
    const isOld = !isHeld || [hurried, locked].some((one) => written.areNewer(one, underWay));
    if (this.#isInTransaction) {
      const mayLookAgain = isOld && (!this.#keepsView || this.#isFresh);
      if (mayLookAgain && this.#keepsView) this.#letGo();
      if (mayLookAgain) return false;
      this.#hasWritten ||= locked.keys.length + hurried.keys.length > 0 || writing.hasNotices;
      this.#hasNotices ||= writing.hasNotices;
      this.#isFresh = false;
      return true;
    }
    if (isOld) return false;
    try {
      if (writing.command !== null) await this.#replicate(writing.command);
      if (writing.hasNotices) this.#notified = this.#position;
      return true;
    } catch (error) {
      if (!isOvertaken(error)) throw error;
      trial.why = error;
      trial.after = "latest";
      return false;
    }
  }

  /** Puts rows into the log while they are still locked. */
  async #replicate(command: RowCommand): Promise<void> {
    const { replicate, written, locks, id } = this.#parts;
    this.#position = await replicate(command);
    written.note(locks.heldBy(id), this.#position);
  }

  /**
   * Whether the statement has found rows that others have locked. It is to leave them out; finding them again, it
   * was to end there.
   */
  #meetsOthers({ keys, shared }: Locked, trial: Trial): boolean {
    const wanted = new Set([...keys, ...shared]);
    if (wanted.size === 0) return false;
    const spaces = new Set([...wanted].map(spaceOf));
    const others = [...this.#parts.locks.heldByOthers(this.#parts.id, keys.length === 0)];
    const isMet = others.some((key) => wanted.has(key));
    const known = new Set(trial.busy);
    if (others.some((key) => wanted.has(key) && known.has(key)))
      throw new SqlError("55P03", "could not obtain lock on row");
    trial.busy = others.filter((key) => spaces.has(spaceOf(key)));
    return isMet;
  }

  /** Waits for others of this node that write the same rows. @returns false: it holds nothing, and must begin anew */
  async #lock({ keys, shared }: Locked): Promise<boolean> {
    const { locks, id } = this.#parts;
    if (keys.length + shared.length === 0) return true;
    const outcome = await locks.acquire(id, keys, SQL_LIMITS.lockWaitMs, shared);
    if (this.#isClosed) this.#unlock();
    if (outcome === "free" || outcome === "waited") return true;
    if (outcome === "deadlock" && !this.#isInTransaction) {
      // It holds nothing that its client has seen.
      this.#unlock();
      return false;
    }
    if (outcome === "deadlock") throw new SqlError("40P01", "deadlock detected");
    if (outcome === "released")
      throw new SqlError("57014", "canceling statement due to user request");
    throw new SqlError("55P03", "canceling statement due to lock timeout");
  }

  #unlock(): void {
    this.#parts.locks.release(this.#parts.id);
  }

  #request(statement: SqlStatement, given: SqlArguments, asker: SqlAsker) {
    return { ...this.#place(asker), cursor: this.#parts.nextCursor(), statement, given };
  }

  #place(asker: SqlAsker) {
    return {
      session: this.#parts.id,
      isInView: this.#view !== undefined,
      isRenewed: this.#isRenewed,
      environment: this.#environment(asker),
      cancel: this.#cancel,
    };
  }

  /** Rows that the thread has ready, or reads. */
  #cursor(thread: SqlPlace, cursor: number): Pick<SqlResult, "next" | "close"> {
    thread.held += 1;
    const end = () => {
      if (this.#open.delete(result)) thread.held -= 1;
    };
    const result = {
      next: async (rowsMax: number) => {
        const batch = await this.#call<SqlBatch>(thread, "next", cursor, rowsMax);
        if (batch.isLast) end();
        return batch;
      },
      close: () => {
        if (this.#open.has(result)) thread.tell("close", cursor);
        end();
      },
    };
    this.#open.add(result);
    // The client may have gone meanwhile.
    if (this.#isClosed) result.close();
    return result;
  }

  /** Begins a READ COMMITTED transaction; see `keepSnapshot`. */
  begin(): void {
    this.#isInTransaction = true;
    this.#isFresh = true;
    this.#keepsView = false;
    this.#startedMs = this.#parts.clock.wallMs();
  }

  /** Snapshot isolation: the rest of the transaction reads the state that its next statement sees. */
  keepSnapshot(): void {
    this.#keepsView = true;
    this.#needsSnapshot = true;
  }

  /** @throws SqlError `40001`: another node has changed its rows, and nothing of it has happened */
  async commit(): Promise<void> {
    try {
      if (this.#view?.isLost) this.#lose(threadLost());
      if (this.#lost !== undefined && this.#hasWritten) throw this.#lost;
      if (!this.#hasWritten || this.#view === undefined) return;
      const command = await this.#call<RowCommand | null>(this.#view, "changes", this.#parts.id);
      if (command !== null) await this.#replicate(command);
      if (this.#hasNotices) this.#notified = this.#position;
    } catch (error) {
      throw isOvertaken(error) ? overtaken(error) : error;
    } finally {
      this.rollBack();
    }
  }

  rollBack(): void {
    this.#isInTransaction = false;
    this.#lost = undefined;
    this.#hasWritten = false;
    this.#hasNotices = false;
    this.#unlock();
    this.#letGo();
  }

  /** @returns its number, by which `rollBackTo` knows it */
  async savepoint(): Promise<number> {
    this.#savepoints += 1;
    const number = this.#savepoints;
    await this.#call(await this.#thread(), "savepoint", this.#parts.id, number);
    this.#isFresh = false;
    return number;
  }

  /** What was written since counts as written since the savepoint before it. */
  releaseSavepoint(number: number): void {
    this.#view?.tell("releaseSavepoint", this.#parts.id, number);
  }

  async rollBackTo(number: number): Promise<void> {
    await this.#call(await this.#thread(), "rollBackTo", this.#parts.id, number);
  }

  /** Ends the statement under way. */
  cancel(reason: keyof typeof CANCEL): void {
    const thread = this.#running;
    // It may wait for a row.
    if (thread === undefined) this.#parts.locks.interrupt(this.#parts.id);
    // Between two parts of its rows the next part ends it.
    Atomics.store(this.#cancel, 0, CANCEL[reason]);
    if (thread === undefined) return;
    this.#parts.timers.after(SQL_LIMITS.cancelMs, () => {
      if (this.#running === thread && Atomics.load(this.#cancel, 0) !== 0) void thread.end();
    });
  }

  /** No statement is under way: a `cancel` that came too late does not end the next one. */
  rest(): void {
    Atomics.store(this.#cancel, 0, 0);
  }

  /** Lets go of all that it holds, also of what is still under way. */
  close(): void {
    this.#isClosed = true;
    this.cancel("closing");
    for (const result of [...this.#open]) result.close();
    this.rollBack();
    this.#parts.onClose();
  }

  #environment(asker: SqlAsker): SqlEnvironment {
    return {
      ...asker,
      nowMs: this.#isInTransaction ? this.#startedMs : this.#parts.clock.wallMs(),
    };
  }

  /**
   * Where the next call goes. The first one of a transaction decides that, and what is seen if it keeps its view.
   * @param after - what must be seen at least; see `SqlSessionParts.ready`
   */
  async #thread(after: Position | "latest" | undefined = this.#position): Promise<SqlPlace> {
    const { threads, ready, id } = this.#parts;
    if (this.#view?.isLost) this.#lose(threadLost());
    if (this.#lost !== undefined) throw this.#lost;
    const isKept = this.#keepsView && !this.#needsSnapshot;
    this.#isRenewed = this.#view !== undefined && !isKept;
    if (this.#view !== undefined && isKept) return this.#view;
    await ready(after);
    this.#needsSnapshot = false;
    if (this.#view !== undefined) return this.#view;
    const thread = threads.pick();
    if (!this.#isInTransaction) return thread;
    await this.#call(thread, "begin", id);
    thread.held += 1;
    this.#view = thread;
    // The client may have gone meanwhile.
    if (this.#isClosed) this.#letGo();
    return thread;
  }

  /** The transaction's view has gone: what only reads looks at newer data, if it may. */
  #lose(why: SqlError): void {
    if (this.#keepsView || this.#hasWritten) this.#lost = why;
    this.#letGo();
  }

  async #call<T>(thread: SqlPlace, method: string, ...args: readonly unknown[]): Promise<T> {
    this.#cancelIdle();
    this.#running = thread;
    try {
      const answer = await (thread.call as (...call: unknown[]) => Promise<SqlAnswer<T>>)(
        method,
        ...args,
      );
      if ("value" in answer) return answer.value;
      if ("missing" in answer)
        throw new NumbersMissing(
          answer.missing.sequence,
          answer.missing.drawn,
          answer.missing.from,
        );
      const { code, message, details } = answer.failed;
      throw new SqlError(code, message, details);
    } catch (error) {
      // What looks at no rows, such as one long match of a pattern, ends with its thread.
      const isEnded = thread.isLost && Atomics.load(this.#cancel, 0) !== 0;
      if (!isEnded) throw error;
      throw new SqlError("57014", "canceling statement: its thread was ended");
    } finally {
      this.#running = undefined;
      this.#awaitUse();
    }
  }

  /** A view that nobody uses keeps SQLite's files from shrinking. */
  #awaitUse(): void {
    if (this.#view === undefined) return;
    this.#cancelIdle = this.#parts.timers.after(SQL_LIMITS.idleViewMs, () => {
      if (this.#keepsView) this.#lose(viewLost());
      else this.#view?.tell("rest", this.#parts.id);
    });
  }

  #letGo(): void {
    this.#cancelIdle();
    const thread = this.#view;
    this.#view = undefined;
    if (thread === undefined) return;
    thread.held -= 1;
    thread.tell("end", this.#parts.id);
  }
}

function viewLost(): SqlError {
  const seconds = SQL_LIMITS.idleViewMs / 1000;
  return new SqlError(
    "25P03",
    `the transaction was idle for ${seconds} s: its view of the data is gone`,
    {
      hint: "roll back and begin again",
    },
  );
}

function threadLost(): SqlError {
  return new SqlError("40001", "the transaction's thread has ended: nothing of it has happened", {
    hint: "run the transaction again",
  });
}

const spaceOf = (key: string) => key.slice(0, key.indexOf("\0"));

const isOvertaken = (error: unknown): error is ReplicationError =>
  error instanceof ReplicationError && error.code === "VERSION_MISMATCH";

function overtaken(error: ReplicationError | undefined): SqlError {
  return new SqlError("40001", "could not serialize access due to concurrent update", {
    ...(error && { detail: error.message }),
    hint: "run the transaction again",
  });
}

/** @throws SqlError `0A000` for what regions cannot have */
function checkRegions(what: Extract<SqlAction, { readonly kind: "write" }>["what"]): void {
  if (what === "notify" || what === "call")
    throw new SqlError("0A000", "NOTIFY: not supported with several regions", {
      hint: "follow /changes, which has what other regions write",
    });
  if (what !== "create-table" && what !== "create-schema") return;
  throw new SqlError("0A000", "CREATE TABLE: not supported with several regions", {
    detail:
      "Regions merge what they write at the same time part by part, which can break a table's constraints.",
    hint: "use another mode, or nodes of the graph, which are written with openCypher",
  });
}
