import { messageOf } from "../../../base/message-of.ts";
import type { Cancel, Clock, FileSystem, Metrics, Timers } from "../../../runtime/index.ts";
import { ArbiterError, type LeaseRecord, type LeaseResponse } from "../../ports/index.ts";
import {
  checkRequest,
  decide,
  type LeaseRequest,
  type LeaseState,
  recordOf,
  type StoredLease,
  sameRecord,
  sameStored,
} from "../lease.ts";
import { ARBITER_LIMITS } from "../limits.ts";
import { RecordFiles } from "./record-files.ts";

export interface LeaseRegisterDeps {
  readonly directory: string;
  readonly fileSystem: FileSystem;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly metrics: Metrics;
  /**
   * Called after a failed write or fsync. The lease store rejects all further requests, and the
   * process must exit.
   */
  readonly onFailed: (reason: Error) => void;
}

interface Slot {
  stored: StoredLease | undefined;
  /** Lease expiry on the monotonic clock. */
  heldUntilMs: number;
  /** The tail of the request queue; settles when the latest request has completed. */
  last: Promise<unknown>;
  queued: number;
  readonly watchers: Set<() => void>;
}

/**
 * The lease store of the witness. It keeps one durable lease record per cluster. A cluster's
 * requests are serialized, and a response never shows state that is not yet durable.
 */
export class LeaseRegister {
  readonly #deps: LeaseRegisterDeps;
  readonly #files: RecordFiles;
  readonly #slots = new Map<string, Slot>();
  readonly #metrics: ReturnType<typeof createMetrics>;
  #waits = 0;
  #testWrite: Promise<void> | undefined;
  #failed: Error | undefined;
  #closed = false;

  private constructor(deps: LeaseRegisterDeps) {
    this.#deps = deps;
    this.#files = new RecordFiles(deps.directory, deps.fileSystem);
    this.#metrics = createMetrics(deps.metrics);
  }

  /**
   * Loads all records. Renewal times are not persisted, so an unreleased lease counts as held for
   * one more full TTL.
   * @throws Error if a record cannot be read
   */
  static async open(deps: LeaseRegisterDeps): Promise<LeaseRegister> {
    const register = new LeaseRegister(deps);
    for (const [cluster, stored] of await register.#files.readAll()) {
      const slot = register.#slot(cluster);
      slot.stored = stored;
      register.#extend(slot);
      register.#metrics.epoch.set(stored.epoch, { cluster });
    }
    return register;
  }

  get clusters(): number {
    return this.#slots.size;
  }

  /**
   * Applies a request to the cluster's lease, and resolves with the outcome once any change is
   * durable.
   * @throws ArbiterError `INVALID`, `REFUSED` (no effect), `UNREACHABLE` (unknown outcome)
   */
  async ask(cluster: string, request: LeaseRequest): Promise<LeaseResponse> {
    checkRequest(request);
    return this.#serialized(cluster, async (slot) => {
      const response = await this.#execute(cluster, slot, request);
      this.#metrics.requests.add(1, {
        request: request.kind,
        result: response.ok ? "ok" : "refused",
      });
      return response;
    });
  }

  /** Returns the cluster's lease record. A change becomes visible only after its fsync. */
  read(cluster: string): LeaseRecord {
    if (this.#failed !== undefined) throw this.#failed;
    return recordOf(this.#state(this.#slot(cluster)));
  }

  /**
   * Tests that the cluster's record could be read and replaced. No lease request waits for this.
   * @throws ArbiterError `REFUSED` with the cause
   */
  async rehearse(cluster: string): Promise<void> {
    try {
      this.#checkSpace();
      if (this.#slot(cluster).stored !== undefined) this.#files.verify(cluster);
      this.#testWrite ??= this.#files.testWrite().finally(() => {
        this.#testWrite = undefined;
      });
      await this.#testWrite;
    } catch (cause) {
      throw new ArbiterError("REFUSED", messageOf(cause), { cause });
    }
  }

  /**
   * Long poll.
   * @returns the record as soon as it differs from `known`, or after `waitMs`
   */
  async changed(cluster: string, known: LeaseRecord, waitMs: number): Promise<LeaseRecord> {
    if (this.#waits >= ARBITER_LIMITS.waitsMax) {
      throw new ArbiterError("REFUSED", "the witness holds too many watches; poll instead");
    }
    this.#waits += 1;
    try {
      const endMs = this.#now() + Math.min(waitMs, ARBITER_LIMITS.waitMsMax);
      for (;;) {
        const record = this.read(cluster);
        const leftMs = endMs - this.#now();
        if (!sameRecord(record, known) || leftMs <= 0 || this.#closed) return record;
        await this.#untilChange(cluster, leftMs);
      }
    } finally {
      this.#waits -= 1;
    }
  }

  /** Completes all open watches and waits for pending writes. Idempotent. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const { watchers } of this.#slots.values()) for (const wake of [...watchers]) wake();
    await Promise.all([...this.#slots.values()].map(({ last }) => last));
    await this.#testWrite?.catch(() => {});
  }

  #now(): number {
    return this.#deps.clock.monotonicMs();
  }

  #slot(cluster: string): Slot {
    const known = this.#slots.get(cluster);
    if (known !== undefined) return known;
    if (this.#slots.size >= ARBITER_LIMITS.clustersMax) {
      const text = `the witness has reached its limit of ${ARBITER_LIMITS.clustersMax} clusters`;
      throw new ArbiterError("REFUSED", text);
    }
    const slot: Slot = {
      stored: undefined,
      heldUntilMs: Number.NEGATIVE_INFINITY,
      last: Promise.resolve(),
      queued: 0,
      watchers: new Set(),
    };
    this.#slots.set(cluster, slot);
    this.#metrics.clusters.set(this.#slots.size);
    return slot;
  }

  async #serialized<T>(cluster: string, run: (slot: Slot) => Promise<T>): Promise<T> {
    const slot = this.#slot(cluster);
    if (slot.queued >= ARBITER_LIMITS.requestsMax) {
      throw new ArbiterError("REFUSED", "too many requests of this cluster wait for the disk");
    }
    slot.queued += 1;
    const turn = slot.last.then(() => {
      if (this.#failed !== undefined) throw this.#failed;
      return run(slot);
    });
    slot.last = turn.catch(() => {}).finally(() => (slot.queued -= 1));
    return turn;
  }

  async #execute(cluster: string, slot: Slot, request: LeaseRequest): Promise<LeaseResponse> {
    const next = decide(this.#state(slot), request);
    if (next === undefined) return { ok: false, record: recordOf(this.#state(slot)) };
    if (!sameStored(slot.stored, next)) await this.#persist(cluster, next);
    const before = recordOf(this.#state(slot));
    slot.stored = next;
    if (request.kind === "release") slot.heldUntilMs = Number.NEGATIVE_INFINITY;
    else if (request.kind !== "in_sync") this.#extend(slot);
    const record = recordOf(this.#state(slot));
    this.#metrics.epoch.set(record.epoch, { cluster });
    if (!sameRecord(before, record)) for (const wake of [...slot.watchers]) wake();
    return { ok: true, record };
  }

  #checkSpace(): void {
    const { fileSystem, directory } = this.#deps;
    if (fileSystem.freeBytes(directory) >= ARBITER_LIMITS.recordBytesMax) return;
    throw new ArbiterError(
      "REFUSED",
      "the disk of the witness is full; only renewals are possible",
    );
  }

  async #persist(cluster: string, next: StoredLease): Promise<void> {
    const { clock, onFailed } = this.#deps;
    this.#checkSpace();
    const startMs = clock.monotonicMs();
    try {
      await this.#files.write(cluster, next);
    } catch (cause) {
      const reason = messageOf(cause);
      const text = `the record of ${cluster} could not be made durable: ${reason}`;
      this.#failed = new ArbiterError("UNREACHABLE", text, { cause });
      onFailed(this.#failed);
      throw this.#failed;
    }
    this.#metrics.writing.observe((clock.monotonicMs() - startMs) / 1000);
  }

  #extend(slot: Slot): void {
    if (slot.stored === undefined || slot.stored.released) return;
    slot.heldUntilMs = this.#now() + slot.stored.ttlMs;
  }

  #state({ stored, heldUntilMs }: Slot): LeaseState {
    return { stored, held: this.#now() < heldUntilMs };
  }

  /** Resolves at the next change, when the lease expires, or after `leftMs`. */
  #untilChange(cluster: string, leftMs: number): Promise<void> {
    const slot = this.#slot(cluster);
    const heldMs = slot.heldUntilMs - this.#now();
    return new Promise((resolve) => {
      let cancel: Cancel = () => {};
      const wake = () => {
        cancel();
        slot.watchers.delete(wake);
        resolve();
      };
      slot.watchers.add(wake);
      cancel = this.#deps.timers.after(heldMs > 0 ? Math.min(heldMs, leftMs) : leftMs, wake);
    });
  }
}

const WRITE_SECONDS = [0.001, 0.005, 0.025, 0.1, 0.5, 2.5];

function createMetrics(metrics: Metrics) {
  return {
    clusters: metrics.gauge("nornicdb_witness_clusters", "Clusters that have a record."),
    epoch: metrics.gauge("nornicdb_witness_epoch", "Newest epoch granted.", ["cluster"]),
    requests: metrics.counter(
      "nornicdb_witness_requests_total",
      "Requests for a lease, by kind and result.",
      ["request", "result"],
    ),
    writing: metrics.histogram(
      "nornicdb_witness_write_duration_seconds",
      "Time to make a changed record durable.",
      WRITE_SECONDS,
    ),
  };
}
