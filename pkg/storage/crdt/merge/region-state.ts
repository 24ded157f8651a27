/**
 * The CRDT that merges the writes of several regions.
 *
 * Each field of an entity is a multi-value register whose versions are identified by dots (region
 * and sequence number); increments form a PN-counter on top of it. A change carries the version
 * vector of its writer and is delivered in causal order, so it replaces exactly the versions that
 * its writer had observed. Hybrid logical clocks only rank concurrent versions.
 *
 * Invariants: regions that applied the same changes have the same state and conflicts, in any
 * delivery order; a tombstone is collected only once it is causally stable.
 *
 * A local write goes from `RegionalRules` through `RegionState.write` and `mergeEntity` to
 * `materialize`, which updates the graph tables. A remote change enters at `RegionState.receive`.
 */

import { invariant, type RegionId } from "../../../base/index.ts";
import { ClosedConflicts, type ClosedEntry } from "../conflicts/closed-conflicts.ts";
import {
  type Conflict,
  conflictsOf,
  consumptionConflicts,
  endpointConflict,
} from "../conflicts/conflict.ts";
import { ConflictResolver, type Image, type Strategy } from "../conflicts/conflict-resolver.ts";
import { withRetained } from "../conflicts/retained-conflicts.ts";
import type { Change } from "./change.ts";
import { type Entity, emptyEntity, isDetached, isEdgeKey, isNodeKey } from "./entity.ts";
import { CLOCK_START, type ClockReading, observe } from "./hlc.ts";
import { mergeEntity } from "./merge-change.ts";
import type { RegionRules } from "./rules.ts";
import {
  type GcCriteria,
  isStablyDeleted,
  stableVector,
  withoutStableTombstones,
} from "./tombstone-gc.ts";
import { covers, type Dot, join, type VersionVector } from "./version-vector.ts";
import { type ConflictEnding, type EntityWrite, makeChange } from "./write-change.ts";

/** Entity storage. All calls are synchronous and belong to one transaction. */
export interface EntityStore {
  get(key: string): Entity | undefined;
  set(key: string, entity: Entity | undefined): void;
  /** The edges, also deleted ones, that end at the node in any version. No duplicates. */
  edgesAt(nodeId: string): Iterable<Entity>;
  /** A superset of the entities that contain tombstones. No duplicates. */
  withTombstones(): Iterable<Entity>;
  /** A superset of the entities in conflict and the edges with a deleted end. No duplicates. */
  conflicted(): Iterable<Entity>;
}

export interface RegionOptions {
  readonly self: RegionId;
  /** All regions but this one. */
  readonly others: readonly RegionId[];
  readonly strategy: Strategy;
  /** How far another region's clock may be ahead of the local one, in milliseconds. */
  readonly driftMsMax: number;
  readonly closedConflictsMax: number;
}

/** The outcome of delivering a remote change. */
export type Received =
  | { readonly outcome: "applied"; readonly clockAheadMs: number }
  /** The change was already applied and is ignored. */
  | { readonly outcome: "known" }
  /**
   * The change arrived out of causal order. The changes in `missing` must be applied first: they
   * come from the same region (`gap`) or from a third region (`early`).
   */
  | { readonly outcome: "gap" | "early"; readonly missing: VersionVector }
  /** Not applied: it was made in this region (`echo`) or in an unknown one (`stranger`). */
  | { readonly outcome: "echo" | "stranger" };

const NO_REGIONS: ReadonlySet<RegionId> = new Set();

/** Region-wide state that is committed atomically with the entities. */
export interface RegionMeta {
  readonly clock: ClockReading;
  /** This region's version vector, including its own changes. */
  readonly have: VersionVector;
  /** The latest known version vector of each other region. */
  readonly known: ReadonlyMap<RegionId, VersionVector>;
  readonly lost: ReadonlySet<RegionId>;
  readonly closed: readonly ClosedEntry[];
}

/**
 * One region's replica of the CRDT. Every method depends only on the prior state and its arguments,
 * so all nodes of the region stay identical.
 */
export class RegionState {
  readonly #options: RegionOptions;
  readonly #rules: RegionRules;
  readonly #store: EntityStore;
  readonly #closed: ClosedConflicts;
  readonly conflictResolver: ConflictResolver;
  #clock: ClockReading = CLOCK_START;
  #have: VersionVector = new Map();
  /** Version vectors that no caller has seen, and so can be updated without copying. */
  readonly #unshared = new Set<VersionVector>();
  #known = new Map<RegionId, VersionVector>();
  #lost: ReadonlySet<RegionId> = new Set();

  constructor(options: RegionOptions, store: EntityStore, rules: RegionRules) {
    invariant(!options.others.includes(options.self), "a region is not listed in its own others");
    this.#options = options;
    this.#rules = rules;
    this.#store = store;
    this.#closed = new ClosedConflicts(options.closedConflictsMax, rules);
    this.conflictResolver = new ConflictResolver(options.strategy, rules);
    for (const region of options.others) this.#known.set(region, new Map());
  }

  get self(): RegionId {
    return this.#options.self;
  }

  get meta(): RegionMeta {
    this.#unshared.clear();
    return {
      clock: this.#clock,
      have: this.#have,
      known: this.#known,
      lost: this.#lost,
      closed: this.#closed.entries,
    };
  }

  load(meta: RegionMeta): void {
    this.#clock = meta.clock;
    this.#have = meta.have;
    this.#known = new Map(meta.known);
    this.#lost = meta.lost;
    this.#closed.load(meta.closed);
  }

  /**
   * Applies a local write.
   * @param wallMs - the leader's wall clock, from the log entry
   * @returns the change to send to the other regions
   */
  write(
    writes: readonly EntityWrite[],
    wallMs: number,
    ending: ConflictEnding = { how: "overwritten" },
  ): Change {
    const { self } = this.#options;
    this.#clock = this.#rules.nextReading(this.#clock, wallMs);
    this.#unshared.clear();
    const change = makeChange(writes, {
      dot: { origin: self, seq: (this.#have.get(self) ?? 0) + 1 },
      reading: this.#clock,
      seen: this.#have,
      conflictResolver: this.conflictResolver,
      ending,
      conflictsOf: (entity) => this.#fieldConflicts(entity),
      getEntity: (key) => this.#store.get(key),
    });
    this.#apply(change);
    return change;
  }

  /**
   * Applies a remote change. Any outcome other than `applied` leaves the state unchanged.
   * @param wallMs - the local leader's wall clock, from the log entry
   */
  receive(change: Change, wallMs: number): Received {
    const { origin, seq } = change;
    if (this.#rules.isEcho(origin, this.#options.self)) return { outcome: "echo" };
    const known = this.#known.get(origin);
    if (known === undefined) return { outcome: "stranger" };
    const order = this.#rules.order(this.#have.get(origin) ?? 0, seq);
    if (order === "known") return { outcome: "known" };
    if (order === "gap") return { outcome: "gap", missing: new Map([[origin, seq - 1]]) };
    if (!this.#rules.isReady(this.#have, change.seen)) {
      return { outcome: "early", missing: change.seen };
    }
    const { driftMsMax } = this.#options;
    const { clock, aheadMs } = observe(this.#clock, change, { wallMs, driftMsMax });
    this.#clock = clock;
    this.#apply(change);
    this.#known.set(origin, join(this.#withDot(known, change), change.seen));
    return { outcome: "applied", clockAheadMs: aheadMs };
  }

  /**
   * Records the version vector `contains` that region `origin` reported, but only once all changes
   * that the region had made by then are applied here. That condition guarantees that no change
   * still to arrive from the region is concurrent with the changes that the vector covers.
   * @param upTo - the sequence number of the region's latest change when it reported the vector
   * @returns false, recording nothing, if some of those changes are missing
   */
  learn(origin: RegionId, upTo: number, contains: VersionVector): boolean {
    const known = this.#known.get(origin);
    if (known === undefined || (this.#have.get(origin) ?? 0) < upTo) return false;
    this.#known.set(origin, join(known, contains));
    return true;
  }

  /**
   * Declares `region` lost: stops retaining changes for it, and refuses its messages until it is
   * readmitted. Its changes are still accepted when a third region relays them. Tombstone GC keeps
   * waiting for the region until it is removed from the settings.
   */
  giveUp(region: RegionId): void {
    if (this.#known.has(region)) this.#lost = new Set([...this.#lost, region]);
  }

  /** Reverses `giveUp`. */
  readmit(region: RegionId): void {
    this.#lost = new Set([...this.#lost].filter((other) => other !== region));
  }

  isLost(region: RegionId): boolean {
    return this.#lost.has(region);
  }

  /** The changes that every region has, ignoring regions excluded by `giveUp`. */
  stable(): VersionVector {
    return stableVector(this.#have, this.#known, this.#lost);
  }

  /**
   * Collects causally stable tombstones older than `beforeMs`.
   * @returns the number of entities changed
   */
  collectTombstones(beforeMs: number, keepsConflicts = true): number {
    const stable = stableVector(this.#have, this.#known, NO_REGIONS);
    const retention = { stable, beforeMs, rules: this.#rules, keepsConflicts };
    let changed = 0;
    const edgesFirst = [...this.#store.withTombstones()].sort(
      (a, b) => Number(isEdgeKey(b.key)) - Number(isEdgeKey(a.key)),
    );
    for (const entity of edgesFirst) {
      changed += this.#collectDetached(entity, retention);
      const left = withoutStableTombstones(entity, retention, () => this.#isReferenced(entity));
      if (left === entity) continue;
      this.#store.set(entity.key, left);
      changed += 1;
    }
    return changed;
  }

  /** The entity as readers see it. An edge is visible only while both endpoints are. */
  image(key: string): Image | undefined {
    const entity = this.#store.get(key);
    if (entity === undefined || !this.conflictResolver.isAlive(entity)) return undefined;
    const image = this.conflictResolver.image(entity);
    if (!isEdgeKey(key)) return image;
    const { from, to } = image.shape as unknown as { from: string; to: string };
    return this.#isNode(from) && this.#isNode(to) ? image : undefined;
  }

  /** Returns all unresolved conflicts. */
  conflicts(): readonly Conflict[] {
    return [...this.#store.conflicted()].flatMap((entity) => this.conflictsOf(entity));
  }

  /** The entity's unresolved conflicts, including those whose versions are superseded. */
  conflictsOf(entity: Entity): readonly Conflict[] {
    return withRetained(this.liveConflictsOf(entity), entity);
  }

  /** The conflicts between versions that the entity still holds. */
  liveConflictsOf(entity: Entity): readonly Conflict[] {
    const own = this.#fieldConflicts(entity);
    if (!isEdgeKey(entity.key) || !this.conflictResolver.isAlive(entity)) return own;
    const { from, to } = this.conflictResolver.image(entity).shape as unknown as {
      from: string;
      to: string;
    };
    const ends = [...new Set([from, to])].map((id) => {
      const end = this.#store.get(`n:${id}`);
      return end === undefined ? undefined : endpointConflict(entity, end, this.conflictResolver);
    });
    return [...own, ...ends.filter((conflict) => conflict !== undefined)];
  }

  #fieldConflicts(entity: Entity): readonly Conflict[] {
    if (isDetached(entity) && this.image(entity.key) === undefined)
      return consumptionConflicts(entity, this.conflictResolver);
    return conflictsOf(entity, this.conflictResolver);
  }

  /**
   * Collects the edges that were deleted with a node, once no conflict is left whose resolution could
   * revive the node.
   * @returns their number
   */
  #collectDetached(node: Entity, retention: GcCriteria): number {
    if (!isNodeKey(node.key) || !isStablyDeleted(node, retention)) return 0;
    const detached: string[] = [];
    for (const edge of this.#store.edgesAt(node.key.slice(2))) {
      if (!isStablyDeleted(edge, retention)) return 0;
      if (isDetached(edge)) detached.push(edge.key);
    }
    for (const key of detached) this.#store.set(key, undefined);
    return detached.length;
  }

  /**
   * A change that creates a node again deletes the node's detached edges. Any that it had observed and
   * does not name have been collected in its region, and must not return with the node here.
   */
  #dropCollectedEdges(nodeId: string, change: Change): void {
    for (const edge of [...this.#store.edgesAt(nodeId)]) {
      const isObserved = edge.existence.versions.every((one) =>
        this.#rules.knew(change.seen, change, one),
      );
      if (isObserved && isDetached(edge)) this.#store.set(edge.key, undefined);
    }
  }

  #apply(change: Change): void {
    const recreated: string[] = [];
    for (const written of change.entities) {
      const entity = this.#store.get(written.key) ?? emptyEntity(written.key);
      this.#store.set(written.key, mergeEntity(entity, change, written, this.#rules));
      if (written.fresh && entity.existence.versions.length > 0 && isNodeKey(written.key))
        recreated.push(written.key.slice(2));
    }
    for (const nodeId of recreated) this.#dropCollectedEdges(nodeId, change);
    this.#closed.add(change);
    this.#have = this.#withDot(this.#have, change);
  }

  #withDot(vector: VersionVector, dot: Dot): VersionVector {
    if (covers(vector, dot)) return vector;
    const own = this.#unshared.has(vector) ? (vector as Map<RegionId, number>) : new Map(vector);
    this.#unshared.add(own);
    return own.set(dot.origin, dot.seq);
  }

  #isNode(id: string): boolean {
    const node = this.#store.get(`n:${id}`);
    return node !== undefined && this.conflictResolver.isAlive(node);
  }

  /** A node's tombstone must be retained while any edge, even a deleted one, ends at it. */
  #isReferenced(entity: Entity): boolean {
    if (!isNodeKey(entity.key)) return false;
    for (const _edge of this.#store.edgesAt(entity.key.slice(2))) return true;
    return false;
  }
}
