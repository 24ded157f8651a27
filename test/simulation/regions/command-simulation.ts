import { type JsonValue, parseRegionId, type RegionId } from "../../../pkg/base/index.ts";
import { ReplicationError } from "../../../pkg/replication/errors.ts";
import type { ApplyResult, Entry } from "../../../pkg/replication/ports/index.ts";
import { encodeRegionOperation } from "../../../pkg/storage/crdt/codec/region-commands.ts";
import type { Region } from "../../../pkg/storage/crdt/codec/region-record.ts";
import type { StrategyName } from "../../../pkg/storage/crdt/codec/region-settings.ts";
import { closedName } from "../../../pkg/storage/crdt/conflicts/closed-conflicts.ts";
import type { Resolver } from "../../../pkg/storage/crdt/conflicts/conflict-resolver.ts";
import { REGION_RULES, type RegionRules } from "../../../pkg/storage/crdt/merge/rules.ts";
import { includes } from "../../../pkg/storage/crdt/merge/version-vector.ts";
import { encodeOperations, type Operation } from "../../../pkg/storage/index.ts";
import { Entries } from "../../contract/index.ts";
import { type SeededRandom, seededRandom } from "../../support/index.ts";
import { endedUnnamed, unlistedPairs } from "./manual-invariant.ts";
import { MemoryRegion } from "./memory-region.ts";
import { pureOutcome, type RegionOutcome } from "./pure-outcome.ts";
import { NODE_IDS, randomOperations } from "./random-operations.ts";
import {
  expectedViolations,
  isViolation,
  MORE_NODE_IDS,
  randomSchemaOperations,
  violationProblems,
} from "./schema-model.ts";

export interface CommandOptions {
  readonly seed: string;
  readonly strategy: StrategyName;
  readonly resolver?: Resolver | undefined;
  readonly steps: number;
  /** Regions begin at format level 2, reach level 3 one by one, and change their schema. */
  readonly hasSchema?: boolean | undefined;
  /** Regions begin at format level 7, and reach level 8 one by one. */
  readonly hasIntents?: boolean | undefined;
  /** Regions begin at the first of these format levels, from 14, and reach the last one by one. */
  readonly levels?: readonly [first: number, last: number] | undefined;
  /** Checks that only its own resolution ends a conflict. */
  readonly checksManual?: boolean | undefined;
  readonly rules?: Partial<RegionRules> | undefined;
}

type Sent = Parameters<typeof encodeRegionOperation>[0];

/** A single-node region, with every change that it made. */
export interface SimRegion {
  readonly id: RegionId;
  readonly machine: MemoryRegion;
  readonly entries: Entries;
  readonly changes: string[];
  readonly log: { readonly entry: Entry; readonly result: ApplyResult }[];
  skewMs: number;
  /** It needs changes that were dropped, so it is excluded from convergence. */
  isGone: boolean;
}

const START_MS = 1_700_000_000_000;
const [EU, US, AP, NEW] = ["eu", "us", "ap", "new"].map((name) => parseRegionId(name)) as [
  RegionId,
  RegionId,
  RegionId,
  RegionId,
];

/**
 * Simulates regions at the command level. They write, deliver changes in any order, relay, collect
 * tombstones, resolve conflicts, give up and readmit each other, and seed a new region from a
 * snapshot.
 */
export class CommandSimulation {
  readonly counts = new Map<string, number>();
  readonly #options: CommandOptions;
  readonly #random: SeededRandom;
  readonly #rules: RegionRules;
  readonly #regions: SimRegion[] = [];
  readonly #found: string[] = [];
  /** The ids of the conflicts that each resolution named, by the dot of its change. */
  readonly #named = new Map<string, readonly string[]>();
  /** The configured regions, including a new one once it is announced. */
  #names: readonly RegionId[];
  #nowMs = START_MS;

  constructor(options: CommandOptions) {
    this.#options = options;
    this.#random = seededRandom(options.seed);
    this.#rules = { ...REGION_RULES, ...options.rules };
    this.#names = this.#random.pick([
      [EU, US],
      [EU, US, AP],
    ]);
    for (const id of this.#names) {
      const machine = new MemoryRegion(this.#rules, options.resolver);
      const entries = new Entries();
      const region = { id, machine, entries, changes: [], log: [], skewMs: 0, isGone: false };
      this.#regions.push(region);
      this.#configure(region);
      if (options.hasSchema) this.#raise(region, 2);
      if (options.hasIntents) this.#raise(region, 7);
      if (options.levels) this.#raise(region, options.levels[0]);
    }
  }

  get regions(): readonly SimRegion[] {
    return this.#regions;
  }

  /** @returns the violations found */
  run(): readonly string[] {
    const { steps, levels } = this.#options;
    const admitsAt = this.#random.chance(1, 3) ? this.#random.below(steps) : -1;
    for (let step = 0; step < steps; step += 1) {
      if (step === admitsAt) this.#announceRegion();
      if (step === admitsAt + 5 && admitsAt >= 0) this.#seedRegion();
      this.#step();
      if (this.#options.hasSchema) this.#schemaStep();
      if (this.#options.hasIntents && this.#random.chance(1, 10))
        this.#raise(this.#random.pick(this.#regions), 8);
      if (levels && levels[0] < levels[1] && this.#random.chance(1, 20))
        this.#raise(this.#random.pick(this.#regions), levels[1]);
    }
    this.#end();
    return [...this.#found, ...this.#differences()];
  }

  #count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  #step(): void {
    const random = this.#random;
    this.#nowMs += random.pick([0, 1, 500]);
    const region = random.pick(this.#regions);
    const kind = random.below(40);
    if (kind < 15) this.#write(region, randomOperations(random));
    else if (kind < 27) this.#send(random.pick(this.#regions), region);
    else if (kind < 29) this.#relay(random.pick(this.#regions), region);
    else if (kind < 32) this.#increment(region);
    else if (kind < 34) this.#resolve(region);
    else if (kind < 37) this.#collectTombstones(region);
    else if (kind < 38 && this.#options.levels && random.chance(7, 8)) this.#exchange();
    else if (kind < 38) this.#giveUp(region);
    else if (kind < 39) this.#readmit(region, random.pick(this.#regions));
    else region.skewMs = random.pick([0, 700, -3_600_000, 3_600_000]);
  }

  #schemaStep(): void {
    const region = this.#random.pick(this.#regions);
    const kind = this.#random.below(12);
    if (kind < 2) this.#raise(region, 3);
    else if (kind < 3) this.#run(region, { op: "publish_schema" });
    else if (kind < 5) this.#writeUnconstrained(region);
    else this.#writeUnderSchema(region);
    for (const { id, machine } of this.#regions) {
      if (machine.level < 3 || machine.hasUnpublishedSchema) continue;
      const conflicts = machine.conflicts();
      for (const { key, kind } of conflicts) this.#count(`${key[0]} ${kind}`);
      const shown = { graph: machine.graph(), schema: machine.schema() };
      for (const problem of violationProblems(shown, conflicts))
        this.#found.push(`${id} ${problem}`);
    }
  }

  #raise(region: SimRegion, level: number): void {
    this.#apply(region, region.entries.level(level));
  }

  #apply(region: SimRegion, entry: Entry): ApplyResult {
    const result = region.machine.apply([entry])[0] as ApplyResult;
    region.log.push({ entry, result });
    return result;
  }

  /**
   * Runs a command that originates in the region.
   * @param named - the conflicts that it ends if it succeeds
   */
  #runLocal(region: SimRegion, run: () => ApplyResult, named: readonly string[] = []): ApplyResult {
    if (!this.#options.checksManual) return run();
    const before = region.machine.conflicts();
    const result = run();
    const ended = result.ok ? named : [];
    if (ended.length > 0) this.#named.set(`${region.id}:${this.#have(region, region.id)}`, ended);
    const after = region.machine.conflicts();
    for (const id of endedUnnamed(before, after, ended))
      this.#found.push(`${region.id} ended ${id} without a resolution`);
    for (const { id, kind, superseded } of after) {
      if (superseded) this.#count(`superseded ${kind}`);
      if (ended.includes(id)) this.#found.push(`${region.id} lists ${id} after its resolution`);
    }
    return result;
  }

  #writeUnderSchema(region: SimRegion): void {
    const { machine } = region;
    const count = () => expectedViolations(machine.graph(), machine.schema()).length;
    const before = count();
    this.#write(region, randomSchemaOperations(this.#random));
    if (count() > before) this.#found.push(`a client of ${region.id} added a violation`);
  }

  /** No constraint names the property, so none may reject the write. */
  #writeUnconstrained(region: SimRegion): void {
    const id = this.#random.pick([...NODE_IDS, ...MORE_NODE_IDS]);
    const properties = { free: this.#random.below(100) };
    const result = this.#log(region, encodeOperations([{ op: "patch_node", id, properties }]));
    if (result.ok || result.code === "NOT_FOUND" || region.machine.level < 3) return;
    this.#found.push(`${region.id} rejects a harmless write: ${result.message}`);
  }

  #configure(region: SimRegion): void {
    this.#run(region, { op: "settle", settings: this.#settingsOf(region.id) });
  }

  #settingsOf(self: RegionId) {
    const others = this.#names.filter((other) => other !== self).sort();
    return { self, others, strategy: this.#options.strategy, driftMsMax: 10_000 };
  }

  /** Adds the new region to every region's settings, which must precede its snapshot. */
  #announceRegion(): void {
    this.#names = [...this.#names, NEW];
    for (const region of this.#random.shuffle(this.#regions)) this.#configure(region);
  }

  /** Seeds the new region from one that has every change that the others have dropped. */
  #seedRegion(): void {
    const whole = this.#regions.filter((region) =>
      this.#regions.every((other) =>
        includes(this.#regionOf(region).meta.have, this.#regionOf(other).floor),
      ),
    );
    if (whole.length === 0) return;
    const from = this.#random.pick(whole);
    const machine = from.machine.copy();
    const entries = new Entries(machine.applied);
    const log = [...from.log];
    const region = { id: NEW, machine, entries, changes: [], log, skewMs: 0, isGone: false };
    machine.takeAppended(NEW);
    const result = this.#run(region, { op: "adopt", settings: this.#settingsOf(NEW) });
    if (!result.ok) this.#found.push(`adopting a snapshot of ${from.id} failed: ${result.message}`);
    this.#regions.push(region);
    this.#count("adopted");
  }

  #regionOf(region: SimRegion): Region {
    return region.machine.region as Region;
  }

  #have(region: SimRegion, origin: RegionId): number {
    return this.#regionOf(region).meta.have.get(origin) ?? 0;
  }

  #log(
    region: SimRegion,
    command: { readonly type: number; readonly data: Uint8Array },
  ): ApplyResult {
    const Timestamp = new Date(this.#nowMs + region.skewMs).toISOString();
    const result = this.#apply(region, region.entries.plain(command, { Timestamp }));
    region.changes.push(...region.machine.takeAppended(region.id));
    return result;
  }

  #run(region: SimRegion, operation: Sent): ApplyResult {
    return this.#log(region, encodeRegionOperation(operation));
  }

  #write(region: SimRegion, operations: readonly Operation[]): void {
    this.#runLocal(region, () => this.#log(region, encodeOperations(operations)));
  }

  #increment(region: SimRegion): void {
    const id = this.#random.pick(NODE_IDS);
    const property = this.#random.pick(["n", "n", "p"]);
    const by = this.#random.between(-3, 9);
    this.#write(region, [{ op: "increment_node", id, property, by }]);
  }

  #resolve(region: SimRegion): void {
    const open = region.machine.conflicts();
    if (open.length === 0) return;
    const { id, key, winner, losers } = this.#random.pick(open);
    const { origin, seq } = this.#random.pick(losers);
    const isRecent = this.#options.levels !== undefined;
    const side = this.#random.pick([
      { keep: "winner" } as const,
      { keep: "loser", origin, seq } as const,
      { value: 7 },
      ...(isRecent ? [{ keep: "current" } as const] : []),
    ]);
    const isEntityWide = isRecent && "keep" in side && this.#random.chance(1, 4);
    const choice = isEntityWide ? { ...side, entity: true } : side;
    const kept = side.keep === "winner" ? winner.origin : origin;
    const isCovered = (one: (typeof open)[number]): boolean =>
      one.key === key &&
      !isViolation(one) &&
      (side.keep === "current" || [one.winner, ...one.losers].some((it) => it.origin === kept));
    const named = isEntityWide ? open.filter(isCovered).map((one) => one.id) : [id];
    const graph = () => JSON.stringify([region.machine.graph(), region.machine.schema()]);
    const before = graph();
    const run = () => this.#run(region, { op: "resolve", id, choice });
    const result = this.#runLocal(region, run, named);
    if (!result.ok) return;
    this.#count(isEntityWide ? "resolved entity" : "resolved");
    if (region.machine.level < 15) return;
    const isChanged = graph() !== before;
    if (Object(result.value).changed !== isChanged || (isChanged && side.keep === "current"))
      this.#found.push(
        `${id} ${JSON.stringify([choice, result.value])}, but changed is ${isChanged}`,
      );
  }

  #collectTombstones(region: SimRegion): void {
    const operation = { op: "forget", beforeMs: this.#nowMs + 1e9, after: "" } as const;
    const result = this.#runLocal(region, () => this.#run(region, operation));
    const value = (result.ok ? result.value : {}) as { readonly forgotten?: number };
    if ((value.forgotten ?? 0) > 0) this.#count("forgotten");
  }

  #giveUp(region: SimRegion): void {
    const others = this.#regions.filter((other) => other !== region);
    if (others.length === 0) return;
    this.#run(region, { op: "give_up", region: this.#random.pick(others).id });
    this.#count("given up");
  }

  #readmit(region: SimRegion, other: SimRegion): boolean {
    if (!this.#regionOf(region).meta.lost.has(other.id)) return true;
    const contains = this.#regionOf(other).meta.have;
    const { ok } = this.#run(region, { op: "readmit", region: other.id, contains });
    this.#count(ok ? "readmitted" : "not readmitted");
    return ok;
  }

  /** Sends a batch from the receiver's position, or with duplicates, or after a gap. */
  #send(from: SimRegion, to: SimRegion): void {
    if (from === to || this.#isBlocked(from, to)) return;
    const have = this.#have(to, from.id);
    const shift = this.#random.pick([0, 0, 0, -1, -2, 1]);
    const kept = this.#kept(from, from.id, Math.max(0, have + shift), to);
    this.#receive(from, to, kept.slice(0, 1 + this.#random.below(12)));
  }

  /** Relays a third region's changes, even if that region was given up. */
  #relay(from: SimRegion, to: SimRegion): void {
    const third = this.#random.pick(this.#names);
    if (from === to || third === to.id || third === from.id || this.#isBlocked(from, to)) return;
    const { floor } = this.#regionOf(from);
    const have = this.#have(to, third);
    if (have < (floor.get(third) ?? 0)) return;
    this.#receive(from, to, from.machine.changesOf(third, have, 1 + this.#random.below(8)));
    this.#count("passed on");
  }

  #kept(from: SimRegion, origin: RegionId, after: number, to: SimRegion): readonly string[] {
    try {
      return from.machine.changesOf(origin, after, 1_000);
    } catch (error) {
      if (!(error instanceof ReplicationError)) throw error;
      if (after >= this.#have(to, origin))
        this.#found.push(`${origin} dropped changes that are still needed`);
      return [];
    }
  }

  /** No messages flow between two regions if either has given up the other. */
  #isBlocked(from: SimRegion, to: SimRegion): boolean {
    return this.#isLost(from, to) || this.#isLost(to, from) || from.isGone || to.isGone;
  }

  #isLost(by: SimRegion, { id }: SimRegion): boolean {
    return this.#regionOf(by).meta.lost.has(id);
  }

  #receive(from: SimRegion, to: SimRegion, texts: readonly string[]): void {
    // MR-54: a region reaches the sender's level before it gets changes.
    const { hasIntents, levels } = this.#options;
    if ((hasIntents || levels) && to.machine.level < from.machine.level)
      this.#raise(to, from.machine.level);
    const contains = this.#regionOf(from).meta.have;
    const upTo = contains.get(from.id) ?? 0;
    const result = this.#run(to, { op: "receive", from: from.id, upTo, contains, texts });
    const value = (result.ok ? result.value : {}) as {
      readonly stopped?: { readonly outcome: string } | null;
    };
    this.#count(value.stopped?.outcome ?? "taken");
  }

  /** Readmits or excludes the given-up regions, then delivers all changes. */
  #end(): void {
    for (const region of this.#options.hasSchema ? this.#regions : []) {
      this.#raise(region, 3);
      this.#run(region, { op: "publish_schema" });
    }
    for (const region of this.#regions) {
      const others = this.#regions.filter((other) => other !== region && !other.isGone);
      if (others.every((other) => this.#readmit(other, region))) continue;
      region.isGone = true;
      this.#count("gone");
    }
    for (let round = 0; round < 2 * this.#regions.length; round += 1) {
      for (const from of this.#regions) for (const to of this.#regions) this.#sendAll(from, to);
    }
  }

  /** Most conflicts need regions that have agreed on an entity before. */
  #exchange(): void {
    for (const from of this.#regions)
      for (const to of this.#regions) if (!this.#isBlocked(from, to)) this.#sendOwn(from, to);
  }

  #sendOwn(from: SimRegion, to: SimRegion): void {
    if (from !== to)
      this.#receive(from, to, this.#kept(from, from.id, this.#have(to, from.id), to));
  }

  #sendAll(from: SimRegion, to: SimRegion): void {
    if (from === to || from.isGone || to.isGone) return;
    this.#sendOwn(from, to);
    for (const { id, isGone } of this.#regions) {
      if (!isGone || id === to.id || this.#have(from, id) <= this.#have(to, id)) continue;
      this.#receive(from, to, this.#kept(from, id, this.#have(to, id), to));
    }
  }

  #differences(): readonly string[] {
    const left = this.#regions.filter(({ isGone }) => !isGone);
    const [first] = left;
    if (first === undefined) return [];
    const { have } = this.#regionOf(first).meta;
    const changes = new Map(this.#regions.map((region) => [region.id, region.changes] as const));
    const { strategy, resolver } = this.#options;
    const decides = resolver === undefined ? strategy : { resolve: resolver };
    const found: string[] = [];
    for (const order of [1, 2]) {
      const random = this.#random.fork(`order ${order}`);
      const expected = JSON.stringify(
        pureOutcome(changes, have, decides as never, MORE_NODE_IDS, random),
      );
      for (const region of left) {
        const is = JSON.stringify(outcomeOf(region));
        if (is !== expected) found.push(`${region.id} is\n${is}\nand should be\n${expected}`);
      }
    }
    const listed = new Set(
      left.map(({ machine }) => JSON.stringify(machine.conflicts().filter(isViolation))),
    );
    if (listed.size > 1)
      found.push(`regions list different violations:\n${[...listed].join("\n")}`);
    found.push(...violationProblems(outcomeOf(first), first.machine.conflicts()));
    for (const { id, changes: texts, isGone } of this.#regions) {
      if (!isGone && (have.get(id) ?? 0) !== texts.length)
        found.push(`changes of ${id} are missing`);
    }
    return this.#options.checksManual ? [...found, ...this.#unlisted(first)] : found;
  }

  /** Under `manual`, every pair of concurrent, different values is listed until a resolution names it. */
  #unlisted(region: SimRegion): readonly string[] {
    const arrived = this.#regions.flatMap(({ id, changes }) =>
      changes
        .slice(0, this.#have(region, id))
        .map((text, at) => [`${id}:${at + 1}`, text] as const),
    );
    const named = arrived.flatMap(([dot]) => this.#named.get(dot) ?? []);
    const listed = region.machine.conflicts().map(({ id }) => id);
    const texts = arrived.map(([, text]) => text);
    const { pairs, unlisted } = unlistedPairs(texts, [...listed, ...named]);
    if (pairs > 0) this.#count("concurrent values");
    return [
      ...unlisted.map((pair) => `${pair} is neither listed nor resolved`),
      ...listed.filter((id) => named.includes(id)).map((id) => `${id} is resolved and listed`),
    ];
  }
}

function outcomeOf({ machine }: SimRegion): RegionOutcome {
  return {
    graph: machine.graph(),
    schema: machine.schema(),
    conflicts: machine
      .conflicts()
      .filter((conflict) => !isViolation(conflict))
      .map((conflict) => JSON.stringify(conflict))
      .sort(),
    closed: (machine.region as Region).meta.closed.map(closedName),
  };
}

/** A resolver whose result is independent of the order of versions. */
export const LARGEST: Resolver = ({ versions }) => {
  const texts = versions.map(({ value }) => JSON.stringify(value)).sort();
  return JSON.parse(texts.at(-1) as string) as JsonValue;
};
