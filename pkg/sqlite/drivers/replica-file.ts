import type { ReadLevel } from "../../replication/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { SqliteError } from "../errors.ts";
import { LocalReads, type NodeView } from "../remote/local-reads.ts";
import { call, type Steps } from "./protocol.ts";

export interface ReplicaFileDeps {
  readonly path: string;
  readonly clock: Clock;
  /** Opens the view of a node in another process. */
  readonly openStatus?: () => NodeView;
  readonly isReading?: Uint8Array;
}

/**
 * Passes the barriers of the drivers' reads. They are numbered as they are requested. One serves
 * every read that was called before its request, unless this thread has written since.
 */
export class ReplicaFile extends LocalReads {
  readonly path: string;
  /** Set while the thread waits for its calls. */
  isBlocking = false;
  /** Counts the statements of this thread that may have written. */
  writes = 0;
  readonly #deps: ReplicaFileDeps;
  /** The node's level, which comes with each barrier. */
  #readLevel: ReadLevel | undefined;
  #isInFile = false;
  #requested = 0;
  #passed = 0;
  /** The last barriers that were requested before a write, and a schema change, of this thread. */
  #beforeWrite = 0;
  #beforeSchemaChange = 0;

  constructor(deps: ReplicaFileDeps) {
    super(deps.isReading);
    this.#deps = deps;
    this.path = deps.path;
  }

  /** Identifies the time of a call whose read runs later. */
  get ticket(): number {
    return this.#requested;
  }

  onWrite(changesSchema: boolean): void {
    this.writes += 1;
    this.#beforeWrite = this.#requested;
    if (changesSchema) this.#beforeSchemaChange = this.#requested;
  }

  /** Like `enter`. @returns false if the read needs a barrier */
  tryEnter(ticket: number = this.#requested): boolean {
    return this.#needsNoBarrier(ticket) && this.hold();
  }

  /** Waits until the file is recent enough, and holds it until `leave`. */
  *enter(ticket?: number): Steps<void> {
    if (!this.tryEnter(ticket)) yield* this.enterAfterBarrier();
  }

  /** Like `enter`, but waits only for the schema changes of this thread. */
  *enterForSchema(): Steps<void> {
    if (this.#passed <= this.#beforeSchemaChange || !this.hold()) yield* this.enter();
  }

  /** Like `enter`, at the level `LEADER`, and without the barrier of an earlier read. */
  *enterAtLeader(): Steps<void> {
    const hasLease = this.isRecent("LEADER", this.#deps.clock.monotonicMs());
    if (!hasLease || !this.hold()) yield* this.enterAfterBarrier("LEADER");
  }

  *enterAfterBarrier(level?: "LEADER"): Steps<void> {
    do yield* this.#passBarrier(level);
    while (!this.hold());
  }

  #needsNoBarrier(ticket: number): boolean {
    if (this.#readLevel === undefined) return false;
    if (this.#passed > this.#beforeWrite && this.#passed > ticket) return true;
    return this.isRecent(this.#readLevel, this.#deps.clock.monotonicMs());
  }

  *#passBarrier(level: "LEADER" | undefined): Steps<void> {
    // The node waits for the outer read, so it would never respond.
    if (this.isRecalled) throw fileReplaced();
    const { clock, openStatus } = this.#deps;
    const sentMs = clock.monotonicMs();
    this.#requested += 1;
    const number = this.#requested;
    const pass = yield* call("barrier", this.needsView, level);
    if (pass.isInFile !== this.#isInFile) this.recall(true);
    this.#isInFile = pass.isInFile;
    this.accept(pass, sentMs, pass.isInFile ? openStatus : undefined);
    this.#readLevel = pass.rule.level;
    this.#passed = Math.max(this.#passed, number);
  }
}

export function fileReplaced(): SqliteError {
  return new SqliteError(
    "SQLITE_ABORT",
    "the read was interrupted, because the node closed or replaced its file: run it again",
  );
}
