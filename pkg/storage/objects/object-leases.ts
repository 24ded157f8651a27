import { isSafeCount } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Replicator } from "../../replication/replicator.ts";
import type { Clock } from "../../runtime/index.ts";
import { systemClock } from "../../runtime/node/time.ts";
import { invalid } from "../graph/validate.ts";
import type { ObjectCatalogue, ObjectOperation, StoredObject } from "./catalogue.ts";
import { encodeObjectOperation } from "./commands.ts";
import { Holds } from "./holds.ts";
import { chooseVictims, findCandidates } from "./plan-eviction.ts";

/** Maximum duration of a lease or pin. */
const LEASE_MS_MAX = 60 * 60 * 1_000;

export interface ObjectLeasesOptions {
  readonly replicator: Replicator;
  readonly catalogue: ObjectCatalogue;
  /** Maximum lease duration. Must be the same on every node. */
  readonly leaseMsMax: number;
  /** Defaults to the system's clock. */
  readonly clock?: Clock | undefined;
}

export interface Eviction {
  /** The keys of the evicted objects. */
  readonly evicted: readonly string[];
  /** The space that their copies occupied. */
  readonly bytes: number;
}

/** A proposed `evict` or `remove` that may still take effect. */
interface Removal {
  readonly objects: readonly { readonly key: string; readonly version: number }[];
  readonly term: number;
  /** Undefined once an attempt has ended with an unknown outcome. */
  attempt?: Promise<unknown> | undefined;
}

/**
 * Read leases, which forbid removing an object, and soft pins, which make eviction prefer other
 * objects. Both are held in the leader's memory and timed by its monotonic clock, so a lease costs no
 * write and cannot make replicas diverge. Create one instance per node, and remove objects only
 * through it: a `remove` or `evict` that is passed to the replicator ignores leases.
 */
export class ObjectLeases {
  readonly #replicator: Replicator;
  readonly #catalogue: ObjectCatalogue;
  readonly #clock: Clock;
  readonly #leaseMsMax: number;
  readonly #holds: Holds;
  readonly #removals = new Map<string, Removal>();
  /** The previous leader's leases are unknown, so every object counts as leased until then. */
  #graceUntilMs: number;
  #term: number | undefined;
  #reads = 0;

  constructor({ replicator, catalogue, leaseMsMax, clock = systemClock }: ObjectLeasesOptions) {
    if (!replicator) throw invalid("replicator", "is required");
    if (!catalogue) throw invalid("catalogue", "is required");
    if (!(leaseMsMax > 0 && leaseMsMax <= LEASE_MS_MAX)) {
      throw invalid("leaseMsMax", `must be above 0, up to ${LEASE_MS_MAX}`);
    }
    this.#replicator = replicator;
    this.#catalogue = catalogue;
    this.#clock = clock;
    this.#leaseMsMax = leaseMsMax;
    this.#holds = new Holds(clock);
    this.#graceUntilMs = clock.monotonicMs() + leaseMsMax;
    replicator.onEvent((event) => {
      if (event.kind !== "leader") return;
      this.#graceUntilMs = clock.monotonicMs() + leaseMsMax;
      // A removal is fenced by its term, so a read in a later term sees its outcome.
      if (event.term !== this.#term) this.#removals.clear();
      this.#term = event.term;
    });
  }

  /**
   * Looks up an object, and protects it from removal and eviction for `forMs` from this call. Never
   * shortens an existing lease.
   * @returns undefined if the object does not exist
   * @throws ReplicationError `NOT_LEADER` | `INVALID` | `OVERLOADED` | `LAGGING`: no lease was granted
   */
  async get(key: string, forMs: number): Promise<StoredObject | undefined> {
    const untilMs = this.#deadline(forMs);
    const term = await this.#leadingTerm();
    for (let removal = this.#removals.get(key); removal; removal = this.#removals.get(key))
      await this.#settle(removal);
    // OC-13: every removal of the key has either ended before the read below, or sees this reader.
    const hold = this.#holds.use(key);
    hold.readers += 1;
    try {
      const at = await this.#replicator.read("LEADER");
      this.#checkLeads(term);
      const found = await this.#catalogue.getObject(key, at);
      if (found === undefined) return undefined;
      this.#reads += 1;
      hold.leasedUntilMs = Math.max(hold.leasedUntilMs, untilMs);
      hold.readIndex = at.index;
      hold.readNumber = this.#reads;
      return found;
    } finally {
      hold.readers -= 1;
      if (hold.readNumber === 0) this.#holds.release(key);
    }
  }

  /**
   * Makes eviction on this node prefer other objects for `forMs`. Never shortens an existing pin.
   * @throws ReplicationError `INVALID` | `OVERLOADED`
   */
  pin(key: string, forMs: number): void {
    const untilMs = this.#deadline(forMs);
    const hold = this.#holds.use(key);
    hold.pinnedUntilMs = Math.max(hold.pinnedUntilMs, untilMs);
  }

  /**
   * Evicts objects that no reader has leased, until they free `bytes` or none is left. With 0, it
   * evicts only objects that have no copy on a mounted segment. One call evicts at most 10,000.
   * @throws ReplicationError `NOT_LEADER` | `INVALID`, or an error of `Replicator.apply`
   */
  async evict(bytes: number): Promise<Eviction> {
    if (!isSafeCount(bytes)) throw invalid("bytes", "must be a whole number from 0 to 2^53 - 1");
    const term = await this.#leadingTerm();
    for (const removal of new Set(this.#removals.values())) await this.#settle(removal);
    const at = await this.#replicator.read("LEADER");
    const candidates = await findCandidates(this.#catalogue, this.#holds, bytes, at);
    this.#checkLeads(term);
    const free = candidates.filter(
      (one) => !this.#removals.has(one.key) && (one.bytes === 0 || !this.#isLeased(one.key)),
    );
    const victims = chooseVictims(free, this.#holds, bytes);
    if (victims.length === 0) return { evicted: [], bytes: 0 };
    const objects = victims.map(({ key, version }) => ({ key, version }));
    const result = await this.#propose({ objects, term }, { op: "evict", objects });
    const { evicted } = result as Pick<Eviction, "evicted">;
    const keys = new Set(evicted);
    return {
      evicted,
      bytes: victims.reduce((sum, one) => (keys.has(one.key) ? sum + one.bytes : sum), 0),
    };
  }

  /**
   * Removes an object that no reader has leased.
   * @throws ReplicationError `CONFLICT` while it may be leased; `NOT_FOUND` | `NOT_LEADER`, or an
   * error of `Replicator.apply`
   */
  async remove(key: string): Promise<void> {
    const term = await this.#leadingTerm();
    const found = await this.#catalogue.getObject(key, await this.#replicator.read("LEADER"));
    for (let removal = this.#removals.get(key); removal; removal = this.#removals.get(key))
      await this.#settle(removal);
    this.#checkLeads(term);
    if (found === undefined)
      throw new ReplicationError("NOT_FOUND", `object "${key}" does not exist`);
    if (this.#isLeased(key)) {
      const untilMs = Math.max(this.#graceUntilMs, this.#holds.get(key)?.leasedUntilMs ?? 0);
      throw new ReplicationError("CONFLICT", `object "${key}" may be leased, and was not removed`, {
        retryAfterMs: Math.max(1, Math.ceil(untilMs - this.#clock.monotonicMs())),
        hint: "repeat the call when the lease has expired",
      });
    }
    const { version } = found;
    await this.#propose({ objects: [{ key, version }], term }, { op: "remove", key, version });
  }

  #isLeased(key: string): boolean {
    return this.#clock.monotonicMs() < this.#graceUntilMs || this.#holds.isLeased(key);
  }

  #deadline(forMs: number): number {
    if (forMs > 0 && forMs <= this.#leaseMsMax) return this.#clock.monotonicMs() + forMs;
    throw invalid("forMs", `must be above 0, up to ${this.#leaseMsMax}`);
  }

  async #leadingTerm(): Promise<number> {
    if (this.#term === undefined) {
      const { term } = await this.#replicator.health();
      this.#term ??= term;
    }
    this.#checkLeads(this.#term);
    return this.#term;
  }

  #checkLeads(term: number): void {
    if (this.#replicator.isLeader() && this.#term === term) return;
    const message = "only the leader grants leases and removes objects; nothing was changed";
    const leaderId = this.#replicator.leaderId();
    const hint = `send the request to the leader${leaderId === null ? "" : `, ${leaderId}`}`;
    throw new ReplicationError("NOT_LEADER", message, { hint });
  }

  /** Blocks the objects' leases from this call until the removal can no longer take effect. */
  #propose(removal: Removal, operation: ObjectOperation, isRepeated = false): Promise<unknown> {
    const command = encodeObjectOperation(operation);
    for (const { key } of removal.objects) this.#removals.set(key, removal);
    removal.attempt = this.#replicator.apply(command, { term: removal.term }).then(
      ({ result }) => {
        this.#end(removal);
        return result;
      },
      (error: unknown) => {
        removal.attempt = undefined;
        if (!isRepeated && error instanceof ReplicationError && error.outcome === "not_applied")
          this.#end(removal);
        throw error;
      },
    );
    return removal.attempt;
  }

  #end(removal: Removal): void {
    for (const { key } of removal.objects) {
      if (this.#removals.get(key) !== removal) continue;
      this.#removals.delete(key);
      this.#holds.release(key);
    }
  }

  /** Waits for a removal. One with an unknown outcome is repeated, which its versions make harmless. */
  async #settle(removal: Removal): Promise<void> {
    const { objects } = removal;
    const isOpen = (): boolean => objects.some(({ key }) => this.#removals.get(key) === removal);
    try {
      if (isOpen())
        await (removal.attempt ?? this.#propose(removal, { op: "evict", objects }, true));
    } catch (cause) {
      if (!isOpen()) return;
      const message = "an earlier removal of objects has not been committed; this call did nothing";
      const details = { retryAfterMs: 1_000, hint: "repeat the call when writes succeed again" };
      throw new ReplicationError("LAGGING", message, details, { cause });
    }
  }
}
