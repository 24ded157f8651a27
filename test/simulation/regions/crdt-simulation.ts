import { type JsonValue, parseRegionId, type RegionId } from "../../../pkg/base/index.ts";
import { canonicalText } from "../../../pkg/storage/canonical.ts";
import { encodeChange, parseChange } from "../../../pkg/storage/crdt/codec/change-codec.ts";
import { closedName } from "../../../pkg/storage/crdt/conflicts/closed-conflicts.ts";
import type { Image, Strategy } from "../../../pkg/storage/crdt/conflicts/conflict-resolver.ts";
import {
  type Choice,
  resolveConflict,
} from "../../../pkg/storage/crdt/conflicts/resolve-conflict.ts";
import type { Change } from "../../../pkg/storage/crdt/merge/change.ts";
import { RegionState } from "../../../pkg/storage/crdt/merge/region-state.ts";
import { REGION_RULES, type RegionRules } from "../../../pkg/storage/crdt/merge/rules.ts";
import { diffImages, type EntityWrite } from "../../../pkg/storage/crdt/merge/write-change.ts";
import { type SeededRandom, seededRandom } from "../../support/index.ts";
import { MemoryEntityStore } from "../../support/memory-entity-store.ts";

export interface CrdtSimulationOptions {
  readonly seed: string;
  readonly regions: number;
  readonly strategy: Strategy;
  readonly steps: number;
  /** Closed conflicts that stay listed. */
  readonly closedMax?: number | undefined;
  readonly rules?: Partial<RegionRules> | undefined;
  /** Injects a link fault that skips a change. */
  readonly dropsBatches?: boolean | undefined;
}

/** One acknowledged command: its writes and the resulting change. */
export interface Event {
  readonly change: Change;
  readonly text: string;
  readonly writes: readonly EntityWrite[];
}

interface Region {
  readonly id: RegionId;
  readonly state: RegionState;
  readonly entities: MemoryEntityStore;
  /** Wall clock offset. It can jump, as it does when the leader changes. */
  skewMs: number;
}

const NODES = ["a", "b"];
const EDGES = ["e", "f"];
const LABELS = ["A", "B"];
const PROPERTIES = ["x", "y"];
const NAMES = ["eu", "us", "ap", "sa"];
export const DRIFT_MS_MAX = 10_000;

/** The observable state as a canonical string, without replication metadata. */
export function outcomeOf(state: RegionState): string {
  const images = KEYS.map((key) => [key, state.image(key) ?? null] as const);
  const conflicts = [...state.conflicts()].sort((a, b) => (a.id < b.id ? -1 : 1));
  const closed = state.meta.closed.map((entry) => [closedName(entry), entry.conflict]);
  return canonicalText({ images, conflicts, closed } as unknown as JsonValue);
}

export const KEYS: readonly string[] = [
  ...NODES.map((id) => `n:${id}`),
  ...EDGES.map((id) => `e:${id}`),
];

/**
 * Seeded simulation of regions that write, exchange changes and collect tombstones under clock
 * skew.
 */
export class CrdtSimulation {
  readonly random: SeededRandom;
  readonly regions: readonly Region[];
  readonly events: Event[] = [];
  /** Entities changed by tombstone GC. */
  collected = 0;
  /** Refused deliveries, by outcome. */
  readonly refused = new Map<string, number>();
  /** Timestamps that exceeded the drift bound. */
  alarms = 0;
  readonly rules: RegionRules;
  readonly options: CrdtSimulationOptions;
  #nowMs = 1_700_000_000_000;

  constructor(options: CrdtSimulationOptions) {
    this.options = options;
    this.random = seededRandom(options.seed);
    this.rules = { ...REGION_RULES, ...options.rules };
    const names = NAMES.slice(0, options.regions).map((name) => parseRegionId(name) as RegionId);
    this.regions = names.map((id) => this.#region(id, names, this.rules));
  }

  run(): void {
    for (let step = 0; step < this.options.steps; step += 1) this.#step();
    this.settle();
  }

  /** Delivers all changes to all regions. */
  settle(): void {
    for (let round = 0; round < 2 * this.events.length + 2; round += 1) {
      let moved = false;
      for (const to of this.regions) {
        for (const from of this.regions) if (to !== from && this.#deliver(from, to)) moved = true;
      }
      if (!moved) return;
    }
  }

  /** A read-only region that receives all changes in its own random order. */
  observer(random: SeededRandom): RegionState {
    const self = parseRegionId("zz") as RegionId;
    const names = [...this.regions.map(({ id }) => id), self];
    const { state } = this.#region(self, names, this.rules);
    const waiting = this.regions.map(({ id }) => this.#eventsOf(id));
    const sent = waiting.map(() => 0);
    for (let left = 20 * this.events.length; left > 0; left -= 1) {
      const at = random.below(waiting.length);
      const next = waiting[at]?.[Math.max(0, (sent[at] as number) - random.below(2))];
      if (next === undefined) continue;
      const { outcome } = state.receive(parseChange(JSON.parse(next.text)), this.#nowMs);
      if (outcome === "applied") sent[at] = next.change.seq;
      else if (outcome === "known") sent[at] = Math.max(sent[at] as number, next.change.seq);
    }
    for (const [at, events] of waiting.entries()) {
      for (const { text } of events.slice(sent[at])) {
        state.receive(parseChange(JSON.parse(text)), this.#nowMs);
      }
    }
    for (let round = 0; round < waiting.length; round += 1) {
      for (const { text } of this.events) {
        state.receive(parseChange(JSON.parse(text)), this.#nowMs);
      }
    }
    return state;
  }

  #region(id: RegionId, all: readonly RegionId[], rules: RegionRules): Region {
    const entities = new MemoryEntityStore();
    const options = {
      self: id,
      others: all.filter((other) => other !== id),
      strategy: this.options.strategy,
      driftMsMax: DRIFT_MS_MAX,
      closedConflictsMax: this.options.closedMax ?? 4,
    };
    return { id, entities, state: new RegionState(options, entities, rules), skewMs: 0 };
  }

  #step(): void {
    const { random } = this;
    this.#nowMs += random.pick([0, 0, 1, 500]);
    const region = random.pick(this.regions);
    const kind = random.below(30);
    if (kind < 8) this.#write(region);
    else if (kind < 21) this.#deliver(random.pick(this.regions), region);
    else if (kind < 24) this.#sync(random.pick(this.regions), region);
    else if (kind < 27) this.collected += region.state.collectTombstones(this.#nowMs + 3_600_000);
    else if (kind < 28) this.#resolve(region);
    else if (kind < 29 && random.chance(1, 2)) this.#quiesced();
    else region.skewMs = random.pick([0, 0, -700, 900, -3_600_000, 3_600_000]);
  }

  /** Delivers all changes and version vectors, then runs tombstone GC in some regions. */
  #quiesced(): void {
    this.settle();
    for (const to of this.regions) for (const from of this.regions) this.#sync(from, to);
    for (const { state } of this.regions) {
      if (this.random.chance(2, 3))
        this.collected += state.collectTombstones(this.#nowMs + 3_600_000);
    }
  }

  #wallMs(region: Region): number {
    return this.#nowMs + region.skewMs;
  }

  #write(region: Region): void {
    const writes = new Map<string, EntityWrite>();
    for (let n = this.random.chance(1, 4) ? 2 : 1; n > 0; n -= 1) {
      for (const write of this.#randomWrites(region.state)) writes.set(write.key, write);
    }
    this.#commit(region, [...writes.values()], "overwritten");
  }

  #commit(region: Region, writes: readonly EntityWrite[], how: "overwritten" | "resolved"): void {
    if (writes.length === 0) return;
    const change = region.state.write(writes, this.#wallMs(region), { how });
    this.events.push({ change, text: encodeChange(change), writes });
  }

  #randomWrites(state: RegionState): readonly EntityWrite[] {
    const { random } = this;
    if (random.chance(1, 4)) return this.#randomEdgeWrites(state);
    const id = random.pick(NODES);
    const key = `n:${id}`;
    const before = state.image(key);
    const kind = random.below(10);
    if (before === undefined || kind < 2) {
      const labels = LABELS.filter(() => random.chance(1, 2));
      return [diffImages(key, before, { labels, properties: this.#properties() })];
    }
    if (kind < 4) return this.#detach(state, id);
    if (kind < 6) {
      const [name, was] = this.#property(before);
      if (was !== undefined && typeof was !== "number") return [];
      return [{ key, existence: true, increments: new Map([[name, random.between(-2, 5)]]) }];
    }
    const labels = random.chance(1, 3) ? LABELS.filter(() => random.chance(1, 2)) : before.labels;
    const properties: Record<string, JsonValue> = { ...before.properties };
    const [name] = this.#property(before);
    if (random.chance(1, 4)) delete properties[name];
    else properties[name] = random.pick([1, 2, 3, "text", null, false]);
    return [diffImages(key, before, { labels, properties })];
  }

  #randomEdgeWrites(state: RegionState): readonly EntityWrite[] {
    const { random } = this;
    const key = `e:${random.pick(EDGES)}`;
    const before = state.image(key);
    if (before !== undefined && random.chance(1, 3)) return [{ key, existence: false }];
    const [from, to] = [random.pick(NODES), random.pick(NODES)];
    if (state.image(`n:${from}`) === undefined || state.image(`n:${to}`) === undefined) return [];
    const shape = { from, to, type: random.pick(["KNOWS", "OWNS"]) };
    return [diffImages(key, before, { labels: [], properties: this.#properties(), shape })];
  }

  /** Deletes a node and its visible edges. */
  #detach(state: RegionState, id: string): readonly EntityWrite[] {
    const edges = EDGES.map((edge) => `e:${edge}`).filter((key) => {
      const shape = state.image(key)?.shape as { from: string; to: string } | undefined;
      return shape !== undefined && (shape.from === id || shape.to === id);
    });
    return [...edges, `n:${id}`].map((key) => ({ key, existence: false }));
  }

  #property(before: Image): readonly [string, JsonValue | undefined] {
    const name = this.random.pick(PROPERTIES);
    return [name, before.properties[name]];
  }

  #properties(): Record<string, JsonValue> {
    const names = PROPERTIES.filter(() => this.random.chance(1, 2));
    return Object.fromEntries(names.map((name) => [name, this.random.pick([1, 2, "text"])]));
  }

  #resolve(region: Region): void {
    const open = region.state.conflicts();
    if (open.length === 0) return;
    const conflict = this.random.pick(open);
    const loser = this.random.pick(conflict.losers);
    const choice = this.random.pick<Choice>([
      { keep: "winner" },
      { keep: "loser", origin: loser.origin, seq: loser.seq },
      { value: 7 },
    ]);
    const write = resolveConflict(conflict, choice);
    const isHidden = conflict.kind !== "update_delete" && conflict.kind !== "edge_end";
    if (write === undefined || (isHidden && region.state.image(write.key) === undefined)) return;
    this.#commit(region, [write], "resolved");
  }

  #eventsOf(id: RegionId): readonly Event[] {
    return this.events.filter(({ change }) => change.origin === id);
  }

  /** Delivers the receiver's next change, or sometimes a duplicate. */
  #deliver(from: Region, to: Region): boolean {
    const events = this.#eventsOf(from.id);
    const have = to.state.meta.have.get(from.id) ?? 0;
    const drops = this.options.dropsBatches === true && this.random.chance(1, 8) ? 1 : 0;
    const again = this.random.chance(1, 5) ? 1 : 0;
    const next = events[Math.max(0, have - again + drops)] ?? events[have];
    if (next === undefined) return false;
    const received = to.state.receive(parseChange(JSON.parse(next.text)), this.#wallMs(to));
    if (received.outcome !== "applied") {
      this.refused.set(received.outcome, (this.refused.get(received.outcome) ?? 0) + 1);
    } else if (received.clockAheadMs > 0) this.alarms += 1;
    return received.outcome === "applied" || again > 0;
  }

  #sync(from: Region, to: Region): void {
    const { have } = from.state.meta;
    to.state.learn(from.id, have.get(from.id) ?? 0, have);
  }
}
