import { conflictsWith, type Lock, type LockMode, modeBit } from "./lock-modes.ts";

export interface LockRequest {
  /** The transaction that will hold the locks, or the session for session-level locks. */
  readonly owner: string;
  /** Owners of one session never conflict with each other. A session waits for one request at a time. */
  readonly session: string;
  /** The owner's statement number. Locks can be released back to any statement. */
  readonly statement: number;
  readonly locks: readonly Lock[];
}

/** The end of a request. `acquired` omits the locks that the owner already held. */
export type LockEvent =
  | { readonly kind: "granted"; readonly owner: string; readonly acquired: readonly Lock[] }
  | { readonly kind: "deadlock" | "canceled"; readonly owner: string };

interface Hold extends Lock {
  readonly statement: number;
}

interface Owner {
  readonly id: string;
  readonly session: string;
  holds: Hold[];
}

interface Entry {
  /** The modes that each holder has, as a union of `modeBit` values. */
  readonly holders: Map<Owner, number>;
  /** A superset of the holders' modes, which spares a scan of the holders of a busy table. */
  modes: number;
  readonly queue: Waiter[];
}

interface Waiter {
  readonly owner: Owner;
  readonly statement: number;
  /** The locks still to be acquired, in reverse order. The waiter is queued for the last one. */
  remaining: Lock[];
  readonly acquired: Lock[];
  /** Set if waiting in order would deadlock. Reset when the lock is acquired. */
  skipsQueue: boolean;
}

/** An edge of the waits-for graph. `holder` is undefined if `to` is only ahead in the queue. */
interface WaitEdge {
  readonly from: Waiter;
  readonly to: string;
  readonly holder: Owner | undefined;
}

/**
 * A lock table with FIFO queues and deadlock detection. It has no clock and performs no I/O: each
 * call returns the requests that it completed.
 *
 * TX-1: two sessions never hold conflicting locks. TX-2: the waits-for graph has no cycle after any
 * call. A cycle aborts a request only if no client-invisible remedy exists: first a waiter is moved
 * ahead in its queue, then a waiter gives back the locks of its unfinished statement.
 */
export class LockManager {
  readonly #entries = new Map<string, Entry>();
  readonly #owners = new Map<string, Owner>();
  /** By session, oldest request first. */
  readonly #waiters = new Map<string, Waiter>();
  /** Keys whose queue may be able to advance. */
  readonly #changed = new Set<string>();
  /** Waiters that have blocked since the last search for deadlocks. */
  readonly #blocked = new Set<Waiter>();
  #events: LockEvent[] = [];

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  heldBy(owner: string): readonly Lock[] {
    return this.#owners.get(owner)?.holds ?? [];
  }

  /** Whether a request for these locks would be granted without waiting. */
  isAvailable(session: string, locks: readonly Lock[]): boolean {
    return locks.every((lock) => this.#isGrantable(session, lock, undefined));
  }

  /** The keys with one of the prefixes that the session could not lock in this mode at once. */
  unavailable(session: string, mode: LockMode, prefixes: readonly string[]): string[] {
    return [...this.#entries.keys()].filter(
      (key) =>
        prefixes.some((prefix) => key.startsWith(prefix)) &&
        !this.#isGrantable(session, { key, mode }, undefined),
    );
  }

  /** For each waiting session, the sessions that it waits for. */
  waits(): Map<string, string[]> {
    const blockers = (waiter: Waiter) => [...new Set(this.#edges(waiter).map(({ to }) => to))];
    return new Map([...this.#waiters].map(([session, waiter]) => [session, blockers(waiter)]));
  }

  /** Starts a request. It ends with exactly one event, from this call or a later one. */
  acquire({ owner: id, session, statement, locks }: LockRequest): readonly LockEvent[] {
    const earlier = this.#waiters.get(session);
    if (earlier !== undefined) this.#abort(earlier, "canceled");
    const owner = this.#owners.get(id) ?? { id, session, holds: [] };
    this.#owners.set(id, owner);
    const remaining = locks.toReversed();
    this.#advance({ owner, statement, remaining, acquired: [], skipsQueue: false });
    return this.#settle();
  }

  /** Releases the locks of the given statement and later ones, and cancels the owner's request. */
  release(id: string, fromStatement = 0): readonly LockEvent[] {
    const owner = this.#owners.get(id);
    if (owner === undefined) return [];
    const waiter = this.#waiters.get(owner.session);
    if (waiter?.owner === owner) this.#abort(waiter, "canceled");
    this.#drop(owner, ({ statement }) => statement >= fromStatement);
    if (owner.holds.length === 0) this.#owners.delete(id);
    return this.#settle();
  }

  unlock(id: string, { key, mode }: Lock): readonly LockEvent[] {
    const owner = this.#owners.get(id);
    if (owner === undefined) return [];
    this.#drop(owner, (hold) => hold.key === key && hold.mode === mode);
    return this.#settle();
  }

  /** Acquires the waiter's locks in order, and queues it for the first one that is not free. */
  #advance(waiter: Waiter): void {
    const { owner, remaining } = waiter;
    for (let lock = remaining.at(-1); lock !== undefined; lock = remaining.at(-1)) {
      if (!this.#isGrantable(owner.session, lock, undefined)) {
        this.#entry(lock.key).queue.push(waiter);
        this.#waiters.set(owner.session, waiter);
        this.#blocked.add(waiter);
        return;
      }
      this.#take(waiter);
    }
    this.#waiters.delete(owner.session);
    this.#events.push({ kind: "granted", owner: owner.id, acquired: waiter.acquired });
  }

  #take(waiter: Waiter): void {
    const { owner, statement } = waiter;
    const lock = waiter.remaining.pop() as Lock;
    const entry = this.#entry(lock.key);
    const [held, bit] = [entry.holders.get(owner) ?? 0, modeBit(lock.mode)];
    waiter.skipsQueue = false;
    if ((held & bit) !== 0) return;
    entry.holders.set(owner, held | bit);
    entry.modes |= bit;
    owner.holds.push({ key: lock.key, mode: lock.mode, statement });
    waiter.acquired.push(lock);
  }

  /** @param waiter - set if the request is already in this key's queue */
  #isGrantable(session: string, { key, mode }: Lock, waiter: Waiter | undefined): boolean {
    const entry = this.#entries.get(key);
    if (entry === undefined) return true;
    if (conflictingHolders(entry, session, mode).length > 0) return false;
    return conflictingWaiters(entry, session, mode, waiter).length === 0;
  }

  #entry(key: string): Entry {
    let entry = this.#entries.get(key);
    if (entry === undefined) {
      entry = { holders: new Map(), modes: 0, queue: [] };
      this.#entries.set(key, entry);
    }
    return entry;
  }

  #drop(owner: Owner, isDropped: (hold: Hold) => boolean): Hold[] {
    const dropped = owner.holds.filter(isDropped);
    owner.holds = owner.holds.filter((hold) => !isDropped(hold));
    for (const { key, mode } of dropped) {
      const { holders } = this.#entry(key);
      const left = (holders.get(owner) ?? 0) & ~modeBit(mode);
      if (left === 0) holders.delete(owner);
      else holders.set(owner, left);
      this.#changed.add(key);
    }
    return dropped;
  }

  #abort(waiter: Waiter, kind: "deadlock" | "canceled"): void {
    this.#dequeue(waiter);
    this.#waiters.delete(waiter.owner.session);
    this.#events.push({ kind, owner: waiter.owner.id });
  }

  #dequeue(waiter: Waiter): void {
    const { key } = awaited(waiter);
    const { queue } = this.#entry(key);
    queue.splice(queue.indexOf(waiter), 1);
    this.#blocked.delete(waiter);
    this.#changed.add(key);
  }

  /** Advances the queues and resolves deadlocks until nothing changes. */
  #settle(): readonly LockEvent[] {
    for (;;) {
      for (const key of this.#changed) {
        this.#changed.delete(key);
        this.#serve(key);
      }
      const [waiter] = this.#blocked;
      if (waiter === undefined) break;
      const cycle = this.#findCycle(waiter);
      if (cycle === undefined) this.#blocked.delete(waiter);
      else this.#breakCycle(waiter, cycle);
    }
    const events = this.#events;
    this.#events = [];
    return events;
  }

  #serve(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    const next = entry.queue.find((one) => this.#isGrantable(one.owner.session, awaited(one), one));
    if (next !== undefined) {
      this.#dequeue(next);
      this.#take(next);
      this.#advance(next);
    } else if (entry.holders.size + entry.queue.length === 0) this.#entries.delete(key);
  }

  #edges(from: Waiter): WaitEdge[] {
    const { key, mode } = awaited(from);
    const [entry, { session }] = [this.#entry(key), from.owner];
    const held = conflictingHolders(entry, session, mode);
    const ahead = conflictingWaiters(entry, session, mode, from);
    return [
      ...held.map((holder) => ({ from, to: holder.session, holder })),
      ...ahead.map(({ owner }) => ({ from, to: owner.session, holder: undefined })),
    ];
  }

  /** Breadth-first search for a shortest cycle through the waiter's session. */
  #findCycle(start: Waiter): WaitEdge[] | undefined {
    if (!this.#mayBlockOthers(start)) return undefined;
    const { session } = start.owner;
    const reachedBy = new Map<string, WaitEdge>();
    const frontier = [start];
    for (const waiter of frontier) {
      for (const edge of this.#edges(waiter)) {
        if (reachedBy.has(edge.to)) continue;
        reachedBy.set(edge.to, edge);
        if (edge.to === session) return pathTo(session, reachedBy);
        const next = this.#waiters.get(edge.to);
        if (next !== undefined) frontier.push(next);
      }
    }
    return undefined;
  }

  /** A cheap test that spares the search for the common waiter at the end of a long queue. */
  #mayBlockOthers(waiter: Waiter): boolean {
    const own = this.#entry(awaited(waiter).key);
    if (own.queue.at(-1) !== waiter) return true;
    const contended = new Set([...this.#waiters.values()].map((one) => awaited(one).key));
    return [...contended].some((key) => isHeldBy(this.#entry(key), waiter.owner.session));
  }

  #breakCycle(requester: Waiter, cycle: readonly WaitEdge[]): void {
    const queued = cycle.find(({ holder }) => holder === undefined)?.from;
    if (queued !== undefined) {
      queued.skipsQueue = true;
      this.#changed.add(awaited(queued).key);
      return;
    }
    const yielding = new Set(cycle.filter((edge) => this.#canYield(edge)).map(({ to }) => to));
    // The youngest request yields, so that the oldest one always makes progress.
    const victim = [...this.#waiters.values()].findLast(({ owner }) => yielding.has(owner.session));
    if (victim === undefined) {
      this.#abort(requester, "deadlock");
      return;
    }
    const dropped = this.#drop(victim.owner, ({ statement }) => statement === victim.statement);
    victim.remaining = [...dropped.reverse(), ...victim.remaining];
  }

  /** Whether the edge exists only because of locks that the holder's unfinished statement took. */
  #canYield({ from, to, holder }: WaitEdge): boolean {
    const waiter = this.#waiters.get(to);
    if (waiter === undefined || waiter.owner !== holder) return false;
    const { key, mode } = awaited(from);
    return holder.holds.every(
      (hold) =>
        hold.key !== key ||
        hold.statement === waiter.statement ||
        !conflictsWith(mode, modeBit(hold.mode)),
    );
  }
}

const awaited = ({ remaining }: Waiter): Lock => remaining.at(-1) as Lock;

function isHeldBy({ holders }: Entry, session: string): boolean {
  for (const owner of holders.keys()) if (owner.session === session) return true;
  return false;
}

function conflictingHolders(entry: Entry, session: string, mode: LockMode): Owner[] {
  const found: Owner[] = [];
  if (!conflictsWith(mode, entry.modes)) return found;
  for (const [owner, modes] of entry.holders)
    if (owner.session !== session && conflictsWith(mode, modes)) found.push(owner);
  return found;
}

/** The conflicting requests ahead in the queue. A session that already holds the key goes first. */
function conflictingWaiters(
  entry: Entry,
  session: string,
  mode: LockMode,
  waiter: Waiter | undefined,
): Waiter[] {
  const { queue } = entry;
  if (queue.length === 0 || waiter?.skipsQueue || isHeldBy(entry, session)) return [];
  return queue
    .slice(0, waiter === undefined ? queue.length : queue.indexOf(waiter))
    .filter((one) => conflictsWith(mode, modeBit(awaited(one).mode)));
}

function pathTo(session: string, reachedBy: ReadonlyMap<string, WaitEdge>): WaitEdge[] {
  const path: WaitEdge[] = [];
  let at = session;
  do {
    const edge = reachedBy.get(at) as WaitEdge;
    path.push(edge);
    at = edge.from.owner.session;
  } while (at !== session);
  return path;
}
