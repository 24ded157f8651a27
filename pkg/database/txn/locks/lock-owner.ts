import type { Position } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/index.ts";
import type { Clock, Timers } from "../../../runtime/index.ts";
import { TransactionError } from "../errors.ts";
import { TXN_LIMITS } from "../limits.ts";
import type {
  AcquireRequest,
  CommitClaim,
  CoordinatorResponse,
  Grant,
  OwnerName,
} from "../protocol.ts";
import type { Lease, LeaseHolder } from "./lease.ts";
import { type Lock, type LockSet, listLocks, modeBit, toLockSet } from "./lock-modes.ts";
import type { LockService, Propose } from "./lock-service.ts";

export interface LockOwnerDeps {
  readonly service: LockService;
  readonly lease: Lease;
  readonly session: number;
  readonly label: string;
  readonly clock: Clock;
  readonly timers: Timers;
  /** The session's own timeout, which extends the wait for a leader. */
  readonly timeoutMs?: number | undefined;
  /** Set for the owner of a session's own locks, whose client must be disconnected if they are lost. */
  readonly onLost?: (() => void) | undefined;
}

export interface AcquireOptions
  extends Pick<AcquireRequest, "statement" | "snapshot" | "noWait" | "report" | "isAdvisory"> {
  /** The lock timeout in milliseconds; 0 for none. */
  readonly timeoutMs: number;
}

export type Acquired = Grant | Extract<CoordinatorResponse, { readonly kind: "busy" }>;

/** The longest timeout that a peer call accepts. A lock wait is ended by a release instead. */
const UNLIMITED_MS = 2 ** 31 - 1;
const LEADER_POLL_MS = 50;

/** The locks of one transaction or session, as its own node tracks them. One request at a time. */
export class LockOwner implements LeaseHolder {
  readonly #deps: LockOwnerDeps;
  /** Undefined while the coordinator has no record of this owner. */
  #number: number | undefined;
  #term: number | undefined;
  #holds: (Lock & { readonly statement: number })[] = [];
  /** The held modes of each key, as a union of `modeBit` values. */
  readonly #modes = new Map<string, number>();
  #isLost = false;
  #interrupt: ((response: CoordinatorResponse | TransactionError) => void) | undefined;

  constructor(deps: LockOwnerDeps) {
    this.#deps = deps;
  }

  get term(): number | undefined {
    return this.#term;
  }

  get holdsSessionLocks(): boolean {
    return this.#deps.onLost !== undefined && this.#holds.length > 0;
  }

  /** True if locks were lost. Cleared once they have all been released. */
  get isLost(): boolean {
    return this.#isLost;
  }

  /** Those of the locks that are not held. */
  missing(locks: LockSet): Lock[] {
    const all = listLocks(locks);
    if (this.#modes.size === 0) return all;
    return all.filter(({ key, mode }) => ((this.#modes.get(key) ?? 0) & modeBit(mode)) === 0);
  }

  /** @throws TransactionError after giving back the locks of this statement */
  async acquire(locks: readonly Lock[], options: AcquireOptions): Promise<Acquired> {
    const { timeoutMs, statement } = options;
    const timeout = () => this.#interrupt?.(new TransactionError("lock_timeout"));
    const cancelTimeout = timeoutMs > 0 ? this.#deps.timers.after(timeoutMs, timeout) : undefined;
    try {
      const response = await this.#acquire(toLockSet(locks), options);
      if (response.kind === "granted") this.#hold(locks, statement, response.term);
      return response;
    } catch (error) {
      void this.release(statement);
      throw error;
    } finally {
      cancelTimeout?.();
    }
  }

  /** Repeats the request while no leader responds, unless earlier locks depend on that leader. */
  async #acquire(locks: LockSet, { timeoutMs: _, ...options }: AcquireOptions): Promise<Acquired> {
    const { service, session, label, clock } = this.#deps;
    const leaderWaitMs = Math.max(TXN_LIMITS.leaderWaitMs, this.#deps.timeoutMs ?? 0);
    let leaderlessSinceMs: number | undefined;
    for (;;) {
      if (this.#isLost) throw new TransactionError("lock_lost");
      const request = {
        op: "acquire",
        ...this.#name(),
        session,
        label,
        locks,
        ...options,
      } as const;
      const response = await this.#interruptibly(service.request(request, UNLIMITED_MS));
      if (response instanceof ReplicationError && response.code === "NO_LEADER") {
        leaderlessSinceMs ??= clock.monotonicMs();
        if (clock.monotonicMs() - leaderlessSinceMs > leaderWaitMs) throw response;
        await this.#pause(LEADER_POLL_MS);
      } else if (response instanceof ReplicationError) {
        if (response.code !== "COMMIT_UNKNOWN") throw response;
        this.lose();
      } else if (response.kind === "granted" || response.kind === "busy") return response;
      else if (response.kind === "deadlock") throw new TransactionError("deadlock");
      else if (response.kind === "later") await this.#pause(response.retryAfterMs);
      else this.lose();
    }
  }

  async #pause(ms: number): Promise<void> {
    const elapsed = Promise.withResolvers<CoordinatorResponse>();
    const cancel = this.#deps.timers.after(ms, () => elapsed.resolve({ kind: "done" }));
    await this.#interruptibly(elapsed.promise).finally(cancel);
  }

  async #interruptibly(
    response: Promise<CoordinatorResponse>,
  ): Promise<CoordinatorResponse | ReplicationError> {
    try {
      return await new Promise((resolve, reject) => {
        this.#interrupt = (end) => (end instanceof TransactionError ? reject(end) : resolve(end));
        response.then(resolve, (error) =>
          error instanceof ReplicationError ? resolve(error) : reject(error),
        );
      });
    } finally {
      this.#interrupt = undefined;
    }
  }

  /** Ends a lock wait with `canceled`. */
  cancel(): void {
    this.#interrupt?.(new TransactionError("canceled"));
  }

  lose(): void {
    const hadLocks = this.#holds.length > 0;
    this.#isLost ||= hadLocks;
    void this.#retire(undefined);
    this.#interrupt?.({ kind: "lost" });
    if (hadLocks) this.#deps.onLost?.();
  }

  /**
   * Releases the locks of the given statement and later ones. Never rejects.
   * @param isConfirmed - have the leader confirm that the locks were held until now
   * @returns false if that confirmation failed
   */
  async release(fromStatement = 0, isConfirmed = false): Promise<boolean> {
    const [wasLost, term] = [this.#isLost, isConfirmed ? this.#term : undefined];
    this.#forget(({ statement }) => statement >= fromStatement);
    if (this.#holds.length === 0) {
      this.#isLost = false;
      return (await this.#retire(term)) && !wasLost;
    }
    return this.#number !== undefined && this.#sendRelease(this.#number, fromStatement, term);
  }

  /** Releases one lock. Never rejects. */
  async unlock(lock: Lock): Promise<void> {
    this.#forget(({ key, mode }) => key === lock.key && mode === lock.mode);
    if (this.#holds.length === 0) await this.release();
    else if (this.#number !== undefined) {
      const request = { op: "unlock", ...this.#name(), lock } as const;
      await this.#deps.service.request(request, TXN_LIMITS.holderLeaseMs).catch(() => this.lose());
    }
  }

  /**
   * Commits under the held locks and, if they are free, the further ones. Success releases them all.
   * @throws ReplicationError with `details.verdict` if the leader does not admit the commit
   */
  async commit<R extends Position>(
    wanted: LockSet,
    claim: Pick<CommitClaim, "statement" | "snapshot" | "reads">,
    propose: Propose<R>,
  ): Promise<R> {
    const { service, lease, session } = this.#deps;
    const owner = this.#number ?? lease.nextOwner();
    const term = this.#term;
    const locks = this.#modes.size === 0 ? wanted : toLockSet(this.missing(wanted));
    const receipt = await service.commit(
      { lease: lease.id, owner, term, session, ...claim, locks },
      propose,
    );
    this.#forget(() => true);
    this.#isLost = false;
    this.#detach();
    return receipt;
  }

  #name(): OwnerName {
    const { lease } = this.#deps;
    if (this.#number === undefined) {
      this.#number = lease.nextOwner();
      lease.add(this.#number, this);
    }
    return { lease: lease.id, owner: this.#number, term: this.#term };
  }

  #hold(locks: readonly Lock[], statement: number, term: number): void {
    // The lease may have ended between the arrival of the grant and this call.
    if (this.#number === undefined) throw new TransactionError("lock_lost");
    if (locks.length > 0) this.#term = term;
    for (const { key, mode } of locks) {
      const held = this.#modes.get(key) ?? 0;
      if ((held & modeBit(mode)) !== 0) continue;
      this.#modes.set(key, held | modeBit(mode));
      this.#holds.push({ key, mode, statement });
    }
  }

  #forget(isReleased: (hold: Lock & { readonly statement: number }) => boolean): void {
    this.#holds = this.#holds.filter((hold) => !isReleased(hold));
    this.#modes.clear();
    for (const { key, mode } of this.#holds)
      this.#modes.set(key, (this.#modes.get(key) ?? 0) | modeBit(mode));
  }

  /** The next request gets a new owner number, so that no delayed message can affect its locks. */
  #detach(): number | undefined {
    const number = this.#number;
    [this.#number, this.#term] = [undefined, undefined];
    if (number !== undefined) this.#deps.lease.remove(number);
    return number;
  }

  async #retire(term: number | undefined): Promise<boolean> {
    const number = this.#detach();
    return number === undefined || this.#sendRelease(number, 0, term);
  }

  async #sendRelease(owner: number, fromStatement: number, term?: number): Promise<boolean> {
    const { service, lease } = this.#deps;
    const request = { op: "release", lease: lease.id, owner, term, fromStatement } as const;
    const timeoutMs = term === undefined ? TXN_LIMITS.releaseWaitMs : TXN_LIMITS.holderLeaseMs;
    const response = await service.request(request, timeoutMs).catch(() => {});
    return response?.kind === "done";
  }
}
