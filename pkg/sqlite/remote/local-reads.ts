import { invariant } from "../../base/index.ts";
import { type LentGrant, ReadLease } from "../../replication/driver/read-lease.ts";
import type { ReadLevel } from "../../replication/replicator.ts";
import { ReaderPermit, type ReadPass } from "../node/reader-permit.ts";

/** What a thread can learn about its node without a message. */
export interface NodeView {
  /** Records the response to a barrier that was sent at `sentMs`. */
  accept(lent: LentGrant | undefined, sentMs: number): void;
  /** The node leads, and has applied every committed entry. */
  hasLease(nowMs: number): boolean;
  /** The node serves, and has applied the writes that it has acknowledged. */
  hasAppliedWrites(nowMs: number): boolean;
  /** @returns the number of the permit, which changes with the file; undefined if it is revoked */
  acquire(): bigint | undefined;
  /** Whether an acquired permit still holds. */
  isValid(permit: bigint): boolean;
  /** Without a number, it returns the permit to the node. */
  release(permit?: bigint): void;
  close(): void;
}

/** The view of a node in the same process. */
export function memoryView(memory: NonNullable<ReadPass["memory"]>): NodeView {
  const permit = new ReaderPermit(memory.permit);
  const lease = new ReadLease(memory.lease);
  return {
    accept: (lent, sentMs) => lent && lease.accept(lent.grant, "LEADER", sentMs, lent.leftMs),
    hasLease: (nowMs) => lease.leaderPosition(nowMs, false) !== undefined,
    hasAppliedWrites: () => permit.appliedIndex >= lease.acknowledgedIndex,
    acquire: () => permit.acquire(),
    isValid: () => true,
    release: (number) => permit.release(number),
    close: () => {},
  };
}

/** The values of the byte that shows another thread this one's reads. */
const READS = { none: 0, running: 1, ended: 2 };

/** Whether a read has run since the last call. A sample of one instant would miss short ones. */
export function takeHasRead(isReading: Uint8Array): boolean {
  return Atomics.compareExchange(isReading, 0, READS.ended, READS.none) !== READS.none;
}

/** Decides whether a thread other than the node's may read the replica without a barrier. */
export class LocalReads {
  /** Each closes one connection to the file, and removes itself. */
  readonly connections = new Set<() => void>();
  readonly #isReading: Uint8Array;
  #view: NodeView | undefined;
  /** The permit under which the connections were opened. */
  #permit = 0n;
  /** Reads nest if a function of the application uses another handle. */
  #depth = 0;
  #pending: "nothing" | "recall" | "disconnect" = "nothing";

  /** @param isReading - one byte, for `takeHasRead` in another thread */
  constructor(isReading: Uint8Array = new Uint8Array(1)) {
    this.#isReading = isReading;
  }

  /** The next barrier must ask for what `accept` needs to create the view. */
  get needsView(): boolean {
    return this.#view === undefined;
  }

  get isHeld(): boolean {
    return this.#depth > 0;
  }

  /** The node waits for the end of a running read. */
  get isRecalled(): boolean {
    return this.#pending !== "nothing";
  }

  accept({ memory, lent }: ReadPass, sentMs: number, otherView?: () => NodeView): void {
    this.#view ??= memory ? memoryView(memory) : otherView?.();
    this.#view?.accept(lent, sentMs);
  }

  /** If this is true, call `hold` at once. */
  isRecent(level: ReadLevel, nowMs: number): boolean {
    if (this.#view === undefined) return false;
    if (level === "LEADER") return this.#view.hasLease(nowMs);
    return (level === "ONE" || level === "LOCAL_ONE") && this.#view.hasAppliedWrites(nowMs);
  }

  /** Permits reads of the current file until `leave`. @returns false without a permit */
  hold(): boolean {
    // The count encloses the use of the permit, so that it shows any read that was terminated.
    this.#depth += 1;
    if (this.#depth > 1) return true;
    const permit = this.#view?.acquire();
    if (permit === undefined) {
      this.#depth = 0;
      return false;
    }
    if (permit !== this.#permit) this.#closeConnections();
    this.#permit = permit;
    this.#isReading[0] = READS.running;
    return true;
  }

  /** Call after opening a connection: a node does not wait for a reader in another process. */
  get isReplaced(): boolean {
    return this.#view?.isValid(this.#permit) !== true;
  }

  leave(): void {
    invariant(this.#depth > 0, "only a held file is left");
    if (this.#depth === 1) {
      this.#isReading[0] = READS.ended;
      if (!this.isRecalled) this.#view?.release(this.#permit);
    }
    this.#depth -= 1;
    if (this.#depth === 0 && this.isRecalled) this.recall();
  }

  /** Ends the reads that will never `leave`. */
  abandonReads(): void {
    this.#isReading[0] = READS.ended;
    this.#depth = 0;
    this.recall();
  }

  /**
   * Closes the connections and returns the permit, as soon as no read runs.
   * @param isDisconnected - the next barrier may come from another node
   */
  recall(isDisconnected = false): void {
    this.#pending = isDisconnected || this.#pending === "disconnect" ? "disconnect" : "recall";
    if (this.#depth > 0) return;
    this.#closeConnections();
    this.#view?.release();
    if (this.#pending === "disconnect") {
      this.#view?.close();
      this.#view = undefined;
    }
    this.#pending = "nothing";
  }

  #closeConnections(): void {
    for (const close of this.connections) close();
  }
}
