import type { Clock } from "../../../runtime/index.ts";
import { TXN_LIMITS } from "../limits.ts";
import { type LockEvent, LockManager } from "../locks/lock-manager.ts";
import { countLocks, type Lock, listLocks } from "../locks/lock-modes.ts";
import {
  type AcquireRequest,
  type Change,
  type CommitClaim,
  type CoordinatorRequest,
  type CoordinatorResponse,
  type LockClaim,
  NO_SNAPSHOT,
  type OwnerName,
  type Verdict,
} from "../protocol.ts";
import { CommitHistory } from "./commit-history.ts";
import type { WritesSince } from "./write-history.ts";

export interface CoordinatorLog {
  lastIndex(): number;
  appliedIndex(): number;
  writesSince(snapshot: number, keys: Iterable<string>): WritesSince;
  /** Whether every entry after the snapshot is a commit that this coordinator admitted. */
  hasOnlyCommitsSince(snapshot: number): boolean;
  /** Calls `run` once the entry at `index` is applied, or when the term ends. */
  whenApplied(index: number, run: () => void): void;
}

export interface CoordinatorDeps {
  readonly term: number;
  readonly log: CoordinatorLog;
  readonly clock: Pick<Clock, "monotonicMs">;
  /** The commits up to this log index were admitted by an earlier coordinator. */
  readonly floor: number;
  /** Whether an earlier leader may have granted session locks whose leases have not ended. */
  readonly hasPredecessor: boolean;
}

export type Respond = (response: CoordinatorResponse) => void;

/** The decision on a commit. After an admitted one, `finish` must be called with the entry's fate. */
export type Admission =
  | { readonly verdict: Verdict; readonly after: number }
  | { readonly verdict?: undefined; finish(outcome: CommitOutcome): void };

/** `index`: the entry was applied there. `refused`: it had no effect. */
export type CommitOutcome = { readonly index: number } | "refused" | "unknown";

interface Owner {
  readonly id: string;
  readonly lease: string;
  readonly number: number;
  readonly session: string;
  label: string;
  pending: { readonly snapshot: number; readonly respond: Respond } | undefined;
  /** While its commit is in flight, the locks belong to the log entry. */
  isCommitting: boolean;
  /** A release arrived during the commit. */
  isAbandoned: boolean;
}

/**
 * Concurrency control for one term of leadership: grants locks, expires the leases of silent nodes,
 * and decides which commits may be appended. It performs no I/O and sets no timers.
 */
export class Coordinator {
  readonly #deps: CoordinatorDeps;
  readonly #table = new LockManager();
  /** A large commit in flight whose locks are the only ones, and are not in the table yet. */
  #deferred: { readonly owner: Owner; readonly claim: CommitClaim } | undefined;
  readonly #commits: CommitHistory;
  readonly #owners = new Map<string, Owner>();
  /** The end of each remote node's lease, in monotonic milliseconds. */
  readonly #leases = new Map<string, number>();
  readonly #graceEndMs: number;

  constructor(deps: CoordinatorDeps) {
    this.#deps = deps;
    this.#commits = new CommitHistory(deps.floor);
    const graceMs = deps.hasPredecessor ? TXN_LIMITS.leaseGraceMs : 0;
    this.#graceEndMs = deps.clock.monotonicMs() + graceMs;
  }

  get term(): number {
    return this.#deps.term;
  }

  get hasLocks(): boolean {
    return this.#deferred !== undefined || !this.#table.isEmpty;
  }

  /** The lock table, including the locks of the deferred commit. */
  get #locks(): LockManager {
    if (this.#deferred !== undefined) {
      const { owner, claim } = this.#deferred;
      this.#deferred = undefined;
      this.#lockForCommit(owner, claim.statement, listLocks(claim.locks));
    }
    return this.#table;
  }

  /** Whether a writer that holds no locks would have to wait for these. */
  isLocked(locks: readonly Lock[]): boolean {
    return !this.#locks.isAvailable("", locks);
  }

  /** @param isRemote - false for this process's own transactions, which need no lease */
  handle(request: CoordinatorRequest, isRemote: boolean, respond: Respond): void {
    if (isRemote && request.op !== "waits")
      this.#leases.set(request.lease, this.#deps.clock.monotonicMs() + TXN_LIMITS.leaseMs);
    if (request.op === "acquire") this.#acquire(request, respond);
    else respond(this.#execute(request));
  }

  #execute(request: Exclude<CoordinatorRequest, AcquireRequest>): CoordinatorResponse {
    if (request.op === "waits") return this.#waits();
    if (request.op === "renew") return this.#renew(request);
    const owner = this.#owners.get(ownerId(request));
    const kind = this.#isLost(request) ? "lost" : "done";
    if (owner === undefined) return { kind };
    if (request.op === "release") this.#release(owner, request.fromStatement);
    else this.#dispatch(this.#locks.unlock(owner.id, request.lock));
    return { kind };
  }

  /** TX-3: locks belong to a term and an owner. */
  #isLost(name: OwnerName): boolean {
    if (name.term === undefined) return false;
    return name.term !== this.term || !this.#owners.has(ownerId(name));
  }

  #acquire(request: AcquireRequest, respond: Respond): void {
    const obstacle = this.#obstacleTo(request);
    if (obstacle !== undefined) {
      respond(obstacle);
      return;
    }
    const owner = this.#ownerOf(request);
    owner.label = request.label;
    owner.pending = { snapshot: request.snapshot, respond };
    const { statement, locks } = request;
    const { id, session } = owner;
    this.#dispatch(this.#locks.acquire({ owner: id, session, statement, locks: listLocks(locks) }));
  }

  #obstacleTo(request: AcquireRequest): CoordinatorResponse | undefined {
    const known = this.#owners.get(ownerId(request));
    if (this.#isLost(request) || known?.isCommitting || known?.pending) return { kind: "lost" };
    const retryAfterMs = this.#graceEndMs - this.#deps.clock.monotonicMs();
    if (request.isAdvisory && retryAfterMs > 0) return { kind: "later", retryAfterMs };
    const session = sessionId(request);
    if (!request.noWait || this.#locks.isAvailable(session, listLocks(request.locks))) return;
    const { report } = request;
    const keys = report ? this.#locks.unavailable(session, report.mode, report.prefixes) : [];
    return { kind: "busy", keys };
  }

  #ownerOf(claim: LockClaim): Owner {
    const id = ownerId(claim);
    const owner = this.#owners.get(id) ?? {
      id,
      lease: claim.lease,
      number: claim.owner,
      session: sessionId(claim),
      label: "",
      pending: undefined,
      isCommitting: false,
      isAbandoned: false,
    };
    this.#owners.set(id, owner);
    return owner;
  }

  #dispatch(events: readonly LockEvent[]): void {
    const { log, term } = this.#deps;
    for (const event of events) {
      const owner = this.#owners.get(event.owner);
      if (owner?.pending === undefined) continue;
      const { snapshot, respond } = owner.pending;
      owner.pending = undefined;
      if (event.kind !== "granted") {
        respond({ kind: event.kind });
        continue;
      }
      // TX-5: the grant is sent once every admitted write to its keys is applied.
      const { change, index } = this.#changeSince(snapshot, event.acquired);
      log.whenApplied(index, () =>
        respond({ kind: "granted", term, index: Math.max(index, log.appliedIndex()), change }),
      );
    }
  }

  /** How the keys changed after the snapshot, and the index of the last entry that may have changed them. */
  #changeSince(snapshot: number, locks: readonly Lock[]): { change: Change; index: number } {
    const { log } = this.#deps;
    if (locks.length === 0 || snapshot === NO_SNAPSHOT) return { change: "none", index: 0 };
    const keys = locks.map(({ key }) => key);
    const written = log.writesSince(snapshot, keys);
    const locked = this.#commits.lastConflict(locks, snapshot);
    const isComplete = written.isComplete && snapshot >= this.#commits.floor;
    const index = Math.max(written.index, locked, isComplete ? 0 : log.lastIndex());
    if (written.index > 0) return { change: "written", index };
    if (locked > snapshot) return { change: "locked", index };
    return { change: isComplete ? "none" : "unknown", index };
  }

  /**
   * Whether keys that are available have changed. A commit has locked whatever it writes, so for
   * exclusive locks the history of commits is enough, and their entries need not be decoded.
   */
  #hasChanged(snapshot: number, locks: readonly Lock[]): boolean {
    const isKnown =
      snapshot >= this.#commits.floor &&
      locks.every(({ mode }) => mode === "exclusive") &&
      this.#deps.log.hasOnlyCommitsSince(snapshot);
    if (isKnown) return this.#commits.lastConflict(locks, snapshot) > snapshot;
    return this.#changeSince(snapshot, locks).change !== "none";
  }

  /**
   * Decides whether a commit may be appended. It never waits. The caller must append the entry
   * before it passes anything else to the coordinator (TX-4).
   */
  admit(claim: CommitClaim): Admission {
    const known = this.#owners.get(ownerId(claim));
    if (this.#isLost(claim) || known?.isCommitting || known?.pending)
      return { verdict: "lost", after: 0 };
    const locks = this.#canDefer(claim) ? undefined : listLocks(claim.locks);
    if (locks !== undefined && this.#isContended(claim, locks))
      return { verdict: "contended", after: 0 };
    if (claim.reads !== undefined) {
      const { log } = this.#deps;
      const { index, isComplete } = log.writesSince(claim.reads.snapshot, claim.reads.keys);
      if (!isComplete) return { verdict: "serialization", after: log.lastIndex() };
      if (index > 0) return { verdict: "serialization", after: index };
    }
    const owner = this.#ownerOf(claim);
    owner.isCommitting = true;
    owner.isAbandoned = claim.term === undefined;
    if (locks === undefined) this.#deferred = { owner, claim };
    else this.#lockForCommit(owner, claim.statement, locks);
    return { finish: (outcome) => this.#finish(owner, outcome) };
  }

  /** Whether a commit has many locks, and no lock or log entry exists that could conflict. */
  #canDefer({ snapshot, locks }: CommitClaim): boolean {
    return (
      !this.hasLocks &&
      snapshot === this.#deps.log.lastIndex() &&
      snapshot >= this.#commits.last &&
      countLocks(locks) >= TXN_LIMITS.deferredLocksMin
    );
  }

  #isContended(claim: CommitClaim, locks: readonly Lock[]): boolean {
    const isFree = this.#locks.isAvailable(sessionId(claim), locks);
    return !isFree || this.#hasChanged(claim.snapshot, locks);
  }

  #lockForCommit({ id, session }: Owner, statement: number, locks: readonly Lock[]): void {
    this.#dispatch(this.#locks.acquire({ owner: id, session, statement, locks }));
  }

  /** After a refusal the owner keeps its locks, so that its retry cannot be starved. */
  #finish(owner: Owner, outcome: CommitOutcome): void {
    owner.isCommitting = false;
    if (outcome !== "refused") {
      const index = outcome === "unknown" ? this.#deps.log.lastIndex() : outcome.index;
      if (this.#deferred?.owner === owner) {
        this.#commits.recordDeferred(this.#deferred.claim.locks, index);
        this.#deferred = undefined;
      } else this.#commits.record(this.#locks.heldBy(owner.id), index);
    }
    if (outcome !== "refused" || owner.isAbandoned) this.#release(owner, 0);
  }

  #release(owner: Owner, fromStatement: number): void {
    if (owner.isCommitting) {
      owner.isAbandoned = true;
      return;
    }
    const events = this.#locks.release(owner.id, fromStatement);
    const { pending } = owner;
    owner.pending = undefined;
    if (this.#locks.heldBy(owner.id).length === 0) this.#owners.delete(owner.id);
    pending?.respond({ kind: "canceled" });
    this.#dispatch(events);
  }

  /** Also releases the owners whose release request was lost. */
  #renew(request: Extract<CoordinatorRequest, { op: "renew" }>): CoordinatorResponse {
    const live = new Set(request.owners);
    const owners: number[] = [];
    for (const owner of [...this.#owners.values()]) {
      if (owner.lease !== request.lease || owner.number > request.lastOwner) continue;
      if (live.has(owner.number)) owners.push(owner.number);
      else this.#release(owner, 0);
    }
    return { kind: "renewed", term: this.term, owners };
  }

  /** TX-6: releases the locks of nodes that have not renewed their lease. */
  expireLeases(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const [lease, endMs] of this.#leases) {
      if (endMs > nowMs) continue;
      this.#leases.delete(lease);
      for (const owner of [...this.#owners.values()])
        if (owner.lease === lease) this.#release(owner, 0);
    }
  }

  #waits(): CoordinatorResponse {
    const labels = new Map<string, string>();
    for (const { session, label } of this.#owners.values())
      if (label !== "") labels.set(session, label);
    const waits = [...this.#locks.waits()].map(([session, blockers]) => ({
      label: labels.get(session) ?? "",
      blockers: blockers.flatMap((blocker) => labels.get(blocker) ?? []),
    }));
    return { kind: "waits", waits };
  }

  /** Ends the term: every waiting request fails. */
  close(): void {
    const owners = [...this.#owners.values()];
    this.#owners.clear();
    for (const { pending } of owners) pending?.respond({ kind: "lost" });
  }
}

const ownerId = ({ lease, owner }: OwnerName): string => `${lease}/${owner}`;
const sessionId = ({ lease, session }: LockClaim): string => `${lease}/${session}`;
