import { expect, it } from "vitest";
import { type JsonValue, parseRegionId, type RegionId } from "../../../pkg/base/index.ts";
import { closedName } from "../../../pkg/storage/crdt/conflicts/closed-conflicts.ts";
import { type SeededRandom, seededRandom } from "../../support/index.ts";
import { runsOf } from "../../support/lane-sampling.ts";
import { pureOutcome, type RegionOutcome } from "./pure-outcome.ts";
import { NODE_IDS, randomOperations } from "./random-operations.ts";
import {
  isViolation,
  MORE_NODE_IDS,
  randomSchemaOperations,
  violationProblems,
} from "./schema-model.ts";
import { StoredRegion } from "./stored-region.ts";

const RUNS = runsOf(6);
const FROM = Number(process.env.SIM_SEED ?? 0);
const STEPS = 160;
const START_MS = 1_700_000_000_000;
const STRATEGIES = ["last_write_wins", "first_write_wins", "manual"] as const;
type StrategyName = (typeof STRATEGIES)[number];

class StoredSimulation {
  readonly #random: SeededRandom;
  readonly #strategy: StrategyName;
  readonly #hasSchema: boolean;
  readonly regions: StoredRegion[] = [];
  /** Every change, as its origin encoded it. */
  readonly #changes = new Map<RegionId, string[]>();
  relayed = 0;
  conflicts = 0;
  violations = 0;
  #nowMs = START_MS;

  constructor(seed: string, strategy: StrategyName, hasSchema: boolean) {
    this.#hasSchema = hasSchema;
    this.#random = seededRandom(seed);
    this.#strategy = strategy;
  }

  async run(): Promise<readonly string[]> {
    const names = ["eu", "us", "ap"].map((name) => parseRegionId(name) as RegionId);
    for (const self of names) {
      const others = names.filter((other) => other !== self).sort();
      const settings = { self, others, strategy: this.#strategy, driftMsMax: 10_000 };
      this.regions.push(await StoredRegion.bootstrap(this.#random.fork(self), settings));
      this.#changes.set(self, []);
    }
    if (this.#hasSchema) for (const region of this.regions) await region.raise(3);
    for (let step = 0; step < STEPS; step += 1) {
      const region = await this.#step();
      const isChecked = this.#random.chance(1, 5);
      const found = isChecked ? await this.#problemsOf(region) : [];
      if (found.length > 0) return [`step ${step}`, ...found];
    }
    for (let round = 0; round < 6; round += 1) {
      for (const to of this.regions) for (const from of this.regions) await this.#sync(from, to);
    }
    return this.#problems();
  }

  async #step(): Promise<StoredRegion> {
    const random = this.#random;
    this.#nowMs += random.pick([0, 1, 500]);
    const region = random.pick(this.regions);
    const kind = random.below(20);
    if (kind < 11 && this.#hasSchema)
      await region.write(randomSchemaOperations(random), this.#nowMs);
    else if (kind < 9) await region.write(randomOperations(random), this.#nowMs);
    else if (kind < 14) await this.#sync(random.pick(this.regions), region);
    else if (kind < 15) await this.#relay(region);
    else if (kind < 16) await this.#increment(region);
    else if (kind < 17) await this.#resolve(region);
    else if (kind < 19) {
      await region.run({ op: "forget", beforeMs: this.#nowMs + 1e9, after: "" }, this.#nowMs);
    } else region.skewMs = random.pick([0, 700, -3_600_000, 3_600_000]);
    this.#note(region);
    return region;
  }

  /** Records the region's new changes before they can be dropped. */
  #note(region: StoredRegion): void {
    const changes = this.#changes.get(region.self) as string[];
    const page = region.first.regions.changes(region.self, changes.length, ALL);
    changes.push(...page.texts);
  }

  async #sync(from: StoredRegion, to: StoredRegion): Promise<void> {
    if (from === to) return;
    const { self } = from;
    const have = to.state.meta.have.get(self) ?? 0;
    const again = this.#random.chance(1, 6) ? 1 : 0;
    const changes = this.#changes.get(self) as string[];
    const texts = changes.slice(Math.max(0, have - again)).slice(0, 1 + this.#random.below(20));
    const contains = from.state.meta.have;
    const upTo = contains.get(self) ?? 0;
    await to.run({ op: "receive", from: self, upTo, contains, texts }, this.#nowMs);
  }

  /** Relays a third region's changes. */
  async #relay(to: StoredRegion): Promise<void> {
    const others = this.regions.filter((other) => other !== to);
    const [from, third] = this.#random.chance(1, 2) ? others : others.reverse();
    if (from === undefined || third === undefined) return;
    const have = to.state.meta.have.get(third.self) ?? 0;
    if (have < (from.state.floor.get(third.self) ?? 0)) return;
    const { texts } = from.first.regions.changes(third.self, have, ALL);
    this.relayed += texts.length;
    const contains = from.state.meta.have;
    const upTo = contains.get(from.self) ?? 0;
    await to.run({ op: "receive", from: from.self, upTo, contains, texts }, this.#nowMs);
  }

  async #increment(region: StoredRegion): Promise<void> {
    const id = this.#random.pick(NODE_IDS);
    await region.write([{ op: "increment_node", id, property: "n", by: 3 }], this.#nowMs);
  }

  async #resolve(region: StoredRegion): Promise<void> {
    const { conflicts } = region.first.conflicts("", 100);
    this.conflicts += conflicts.length;
    const conflict = conflicts.find((one) => !isViolation(one));
    if (conflict === undefined) return;
    const choice = { keep: "winner" } as const;
    const result = await region.run({ op: "resolve", id: conflict.id, choice }, this.#nowMs);
    if (!result.ok) throw new Error(`${conflict.id}: ${result.message}`);
  }

  async #problems(): Promise<readonly string[]> {
    const found: string[] = [];
    for (const region of this.regions) found.push(...(await region.problems()));
    for (const region of this.regions) found.push(...(await this.#problemsOf(region)));
    const outcomes = (await Promise.all(this.regions.map(outcomeOf))).map((one) =>
      JSON.stringify(one),
    );
    if (new Set(outcomes).size > 1) found.push(`regions differ:\n${outcomes.join("\n")}`);
    return found;
  }

  async #problemsOf(region: StoredRegion): Promise<readonly string[]> {
    const { have } = region.state.meta;
    const expected = JSON.stringify(
      pureOutcome(this.#changes, have, this.#strategy, MORE_NODE_IDS),
    );
    const outcome = await outcomeOf(region);
    const is = JSON.stringify(outcome);
    if (is !== expected) return [`${region.self} is\n${is}\nand should be\n${expected}`];
    const { conflicts } = region.first.conflicts("", 1_000);
    this.violations += conflicts.filter(isViolation).length;
    return violationProblems(outcome, conflicts);
  }
}

async function outcomeOf(region: StoredRegion): Promise<RegionOutcome> {
  const graph = [...(await region.graph())].map(([key, entity]) => {
    const { labels, properties, from, to, type } = entity as Record<string, JsonValue>;
    const shape = from === undefined ? null : { from, to, type };
    return JSON.stringify([key, labels ?? [], properties, shape]);
  });
  const open = region.first.conflicts("", 1_000).conflicts.filter((one) => !isViolation(one));
  const conflicts = open.map((conflict) => JSON.stringify(conflict)).sort();
  const closed = region.state.meta.closed.map(closedName);
  return { graph: graph.sort(), schema: await region.schema(), conflicts, closed };
}

const ALL = { countMax: 10_000, charsMax: 10_000_000 };

it("MR-19 MR-20 MR-26 MR-27 stored regions match the pure merge, and their nodes are identical", async () => {
  const seen = { relayed: 0, conflicts: 0, violations: 0, restarts: 0 };
  for (let run = FROM; run < FROM + 1.5 * RUNS; run += 1) {
    const strategy = STRATEGIES[run % STRATEGIES.length] as StrategyName;
    const simulation = new StoredSimulation(`stored/${run}`, strategy, run >= FROM + RUNS);
    try {
      expect(await simulation.run(), `run ${run}`).toEqual([]);
    } finally {
      for (const region of simulation.regions) await region.close();
    }
    seen.relayed += simulation.relayed;
    seen.conflicts += simulation.conflicts;
    seen.violations += simulation.violations;
    for (const { restarts } of simulation.regions) seen.restarts += restarts;
  }
  for (const [what, times] of Object.entries(seen)) expect(times, what).toBeGreaterThan(0);
});
