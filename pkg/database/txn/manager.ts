import { type LogIndex, NO_POSITION, type Position } from "../../base/index.ts";
import { FloorGate } from "../../replication/client/floor-gate.ts";
import {
  type MemberCalls,
  type ReadLevel,
  type ReadOptions,
  type Receipt,
  ReplicationError,
  type ReplicatorClient,
} from "../../replication/index.ts";
import { isProbeRefusal } from "../../replication/stored-texts.ts";
import type { Metrics, Random, RuntimeDeps } from "../../runtime/index.ts";
import type { Operation, SqliteStorage } from "../../storage/index.ts";
import type { SessionClient } from "./activity.ts";
import { operationLocks } from "./coordinator/graph-footprint.ts";
import { TransactionError } from "./errors.ts";
import { TXN_LIMITS } from "./limits.ts";
import { Lease } from "./locks/lease.ts";
import { toLockSet } from "./locks/lock-modes.ts";
import { type LockService, leaderLockService, type Propose } from "./locks/lock-service.ts";
import { type LockWait, NO_SNAPSHOT, UNLOCKED_CLAIM } from "./protocol.ts";
import { Registry } from "./registry.ts";
import { Session, type SessionOptions } from "./session.ts";

export interface TransactionManagerDeps extends RuntimeDeps {
  readonly replicator: Pick<ReplicatorClient, "read" | "order" | "mode" | "isLeader" | "onEvent">;
  readonly storage: Pick<SqliteStorage, "committed" | "format">;
  readonly nodeId: string;
  /** Default: the leader's coordinator. */
  readonly locks?: LockService | undefined;
  /** Extends the registry to the other members. */
  readonly memberCalls?: MemberCalls | undefined;
  /** The server-wide statement timeout in milliseconds; 0 or absent for none. */
  readonly statementTimeoutMs?: number | undefined;
  /** Statements that take at least this long are logged; 0 or absent logs none. */
  readonly slowQueryMs?: number | undefined;
  readonly random: Random;
  readonly metrics: Metrics;
}

export interface QueuedWriteOptions {
  /** The lock timeout in milliseconds. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Listed in the registry while the write waits. Defaults to the embedding application. */
  readonly client?: SessionClient | undefined;
}

/** The transaction layer of one node, shared by all languages and protocols. */
export class TransactionManager {
  readonly registry: Registry;
  readonly #deps: TransactionManagerDeps;
  readonly #leader: LockService;
  readonly #floor: FloorGate;
  readonly #lease: Lease;
  readonly #unsubscribe: () => void;
  readonly #newId = (): string => `${this.#deps.nodeId}-transaction-${++this.#ids}`;
  #ids: number;
  #term = 0;

  constructor(deps: TransactionManagerDeps) {
    const { replicator, clock, timers, random } = deps;
    const isReplicated = replicator.mode() !== "standalone";
    const bytes = Buffer.from(random.bytes(8));
    const id = bytes.toString("base64url");
    this.#deps = deps;
    // TX-10: an id that was listed before a restart must not name a new transaction.
    this.#ids = bytes.readUInt32BE();
    this.#leader = deps.locks ?? leaderLockService(replicator);
    this.#floor = new FloorGate({ ...deps, format: () => deps.storage.format?.() });
    this.#lease = new Lease({ id, service: this.#leader, clock, timers, isReplicated });
    const slowQueryMs = deps.slowQueryMs ?? 0;
    this.registry = new Registry({ ...deps, slowQueryMs, waits: () => this.#waits() });
    this.#unsubscribe = replicator.onEvent((event) => {
      if (event.kind !== "leader" || event.term <= this.#term) return;
      this.#term = event.term;
      this.#lease.onNewTerm(event.term);
    });
  }

  openSession(options: SessionOptions): Session {
    const { clock, timers, statementTimeoutMs = 0 } = this.#deps;
    return new Session(
      {
        id: this.#newId(),
        number: this.#ids,
        newId: this.#newId,
        lease: this.#lease,
        registry: this.registry,
        clock,
        timers,
        statementTimeoutMs,
        lockService: (wait) => this.#lockService(wait),
        readPosition: (level, after, read) => this.#readPosition(level, after, read),
        committed: (at) => this.#deps.storage.committed(at),
        catchUp: (index, read) => this.#catchUp(index, read),
      },
      options,
    );
  }

  /** At an old format level, members of the previous release would not take their locks there. */
  async #lockService(wait: ReadOptions): Promise<LockService> {
    if (!this.#floor.isOpen) await this.#floor.pass(wait);
    return this.#leader;
  }

  #readPosition(level: ReadLevel, index: number, options: ReadOptions): Promise<Position> {
    const { replicator } = this.#deps;
    // The leader has every index that still exists, so its barrier does not wait for a lost one.
    const isReplicated = replicator.mode() !== "standalone";
    const isCurrent = isReplicated && (level === "LEADER" || replicator.isLeader());
    const after = index === 0 || isCurrent ? undefined : positionAt(index);
    return replicator.read(level, { ...options, after });
  }

  /** The leader has applied a grant's index before it sends the grant, so it needs no barrier. */
  #catchUp(index: number, options: ReadOptions): Promise<unknown> {
    const { replicator, storage } = this.#deps;
    if (replicator.isLeader()) return storage.committed(positionAt(index));
    return this.#readPosition("ONE", index, {
      ...options,
      maxLagEntries: Number.MAX_SAFE_INTEGER,
    }).then((at) => storage.committed(at));
  }

  /**
   * Proposes graph operations that belong to no transaction. If a transaction has locked one of
   * their entities, they wait their turn; otherwise they take no lock.
   * @throws ReplicationError `KEY_BLOCKED` if the wait ends first
   */
  async write(
    operations: readonly Operation[],
    propose: Propose,
    options: QueuedWriteOptions,
  ): Promise<Receipt> {
    try {
      return await propose(UNLOCKED_CLAIM);
    } catch (error) {
      if (!(error instanceof ReplicationError)) throw error;
      if (error.details.verdict === undefined && !isProbeRefusal(error)) throw error;
      return this.#writeUnderLocks(operations, propose, options);
    }
  }

  async #writeUnderLocks(
    operations: readonly Operation[],
    propose: Propose,
    { timeoutMs = TXN_LIMITS.writeLockWaitMs, signal, client = EMBEDDER }: QueuedWriteOptions,
  ): Promise<Receipt> {
    const cancel = () => session.cancel("user");
    const session = this.openSession({ ...client, onTerminate: cancel });
    const locks = toLockSet(operationLocks(operations));
    signal?.addEventListener("abort", cancel, { once: true });
    session.startStatement(`(${operations.length} graph operations)`);
    try {
      if (signal?.aborted) cancel();
      const { receipt } = await session.begin().execute({
        retry: "transaction",
        lockTimeoutMs: timeoutMs,
        run: async () => ({ snapshot: NO_SNAPSHOT, locks, commit: { propose } }),
        isConflict: isProbeRefusal,
      });
      session.endStatement(false);
      return receipt as Receipt;
    } catch (error) {
      throw error instanceof TransactionError ? blocked(error) : error;
    } finally {
      signal?.removeEventListener("abort", cancel);
      await session.close();
    }
  }

  async #waits(): Promise<readonly LockWait[]> {
    const response = await this.#leader
      .request({ op: "waits" }, TXN_LIMITS.releaseWaitMs)
      .catch(() => {});
    return response?.kind === "waits" ? response.waits : [];
  }

  close(): void {
    this.#unsubscribe();
    this.#lease.close();
  }
}

const EMBEDDER: SessionClient = { protocol: "library", user: "" };

const positionAt = (index: number): Position => ({ ...NO_POSITION, index: index as LogIndex });

function blocked(cause: TransactionError): ReplicationError {
  const message = `a transaction has locked an entity of this write, and ${cause.message}`;
  return new ReplicationError("KEY_BLOCKED", message, {
    retryAfterMs: 1_000,
    hint: "find the transaction: nornicctl transactions list",
  });
}
