import { ReadLease } from "../../replication/driver/read-lease.js";
import type { ReadLevel } from "../../replication/replicator.js";
import type { Clock } from "../../runtime/index.js";
import { SqliteError } from "../errors.js";
import { ReaderPermit } from "../remote/reader-permit.js";
import { DRIVER_LIMITS } from "./limits.js";
import { call, type Steps } from "./protocol.js";

export interface ReplicaFileDeps {
  readonly path: string;
  readonly clock: Clock;
  readonly readLevel: ReadLevel;
  /** The reads of one synchronous run may share a barrier. */
  readonly sharesBarriers: boolean;
}

/**
 * Decides when the application's thread may read the node's file. Barriers are numbered as they are
 * requested. One serves every read that was called before its request, unless this thread has
 * written since.
 */
export class ReplicaFile {
  readonly path: string;
  /** Each closes one connection to the file, and removes itself. */
  readonly connections = new Set<() => void>();
  /** Set while the thread waits for its calls, so that a barrier lies within one synchronous run. */
  isBlocking = false;
  readonly #deps: ReplicaFileDeps;
  #shared: { readonly permit: ReaderPermit; readonly lease: ReadLease } | undefined;
  /** The permit under which the connections were opened. */
  #permit = 0n;
  /** Reads nest if a function of the application uses another handle. */
  #depth = 0;
  #isRecalled = false;
  #requested = 0;
  #passed = 0;
  /** The last barriers that were requested before a write, and a schema change, of this thread. */
  #beforeWrite = 0;
  #beforeSchemaChange = 0;
  /** 0 once the synchronous run that passed the last barrier has ended. */
  #sharedUntilMs = 0;

  constructor(deps: ReplicaFileDeps) {
    this.#deps = deps;
    this.path = deps.path;
  }

  /** Identifies the time of a call whose read runs later. */
  get ticket(): number {
    return this.#requested;
  }

  onWrite(changesSchema: boolean): void {
    this.#beforeWrite = this.#requested;
    if (changesSchema) this.#beforeSchemaChange = this.#requested;
  }

  /** Like `enter`. @returns false if the read needs a barrier */
  tryEnter(ticket: number = this.#requested): boolean {
    return this.#isRecent(ticket) && this.hold();
  }

  /** Waits until the file is recent enough, and holds it until `leave`. */
  *enter(ticket?: number): Steps<void> {
    if (!this.tryEnter(ticket)) yield* this.enterAfterBarrier();
  }

  /** Like `enter`, but waits only for the schema changes of this thread. */
  *enterForSchema(): Steps<void> {
    if (this.#passed <= this.#beforeSchemaChange || !this.hold()) yield* this.enter();
  }

  *enterAfterBarrier(level?: "LEADER"): Steps<void> {
    do yield* this.#passBarrier(level);
    while (!this.hold());
  }

  /** Keeps the node from replacing the file until `leave`. @returns false without a permit */
  hold(): boolean {
    if (this.#depth === 0) {
      const permit = this.#shared?.permit.acquire();
      if (permit === undefined) return false;
      if (permit !== this.#permit) for (const close of this.connections) close();
      this.#permit = permit;
    }
    this.#depth += 1;
    return true;
  }

  leave(): void {
    this.#depth -= 1;
    if (this.#depth > 0) return;
    if (this.#isRecalled) this.recall();
    else this.#shared?.permit.release(this.#permit);
  }

  /** Closes the connections and returns the permit, as soon as no read runs. */
  recall(): void {
    this.#isRecalled = this.#depth > 0;
    if (this.#isRecalled) return;
    for (const close of this.connections) close();
    this.#shared?.permit.release();
  }

  #isRecent(ticket: number): boolean {
    if (this.#shared === undefined) return false;
    const { readLevel, clock } = this.#deps;
    const { permit, lease } = this.#shared;
    const nowMs = clock.monotonicMs();
    if (this.#passed > this.#beforeWrite && (this.#passed > ticket || nowMs < this.#sharedUntilMs))
      return true;
    if (readLevel === "LEADER") return lease.leaderPosition(nowMs, false) !== undefined;
    const mayBeStale = readLevel === "ONE" || readLevel === "LOCAL_ONE";
    return mayBeStale && permit.appliedIndex >= lease.acknowledgedIndex;
  }

  *#passBarrier(level: "LEADER" | undefined): Steps<void> {
    // The node waits for the outer read, so it would never respond.
    if (this.#isRecalled) throw fileReplaced();
    const { clock, sharesBarriers } = this.#deps;
    const sentMs = clock.monotonicMs();
    this.#requested += 1;
    const number = this.#requested;
    const { memory, lent } = yield* call("barrier", this.#shared === undefined, level);
    this.#shared ??= memory && {
      permit: new ReaderPermit(memory.permit),
      lease: new ReadLease(memory.lease),
    };
    if (lent !== undefined) this.#shared?.lease.accept(lent.grant, "LEADER", sentMs, lent.leftMs);
    this.#passed = Math.max(this.#passed, number);
    if (sharesBarriers && this.isBlocking) this.#share();
  }

  #share(): void {
    if (this.#sharedUntilMs === 0) {
      // A test's fake timers can replace `queueMicrotask`.
      void Promise.resolve().then(() => {
        this.#sharedUntilMs = 0;
      });
    }
    this.#sharedUntilMs = this.#deps.clock.monotonicMs() + DRIVER_LIMITS.sharedBarrierMs;
  }
}

export function fileReplaced(): SqliteError {
  return new SqliteError(
    "SQLITE_ABORT",
    "the read was interrupted, because the node closed or replaced its file: run it again",
  );
}
