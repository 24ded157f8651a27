import { parseRegionId, type RegionId } from "../../../pkg/base/index.ts";
import { canonicalText } from "../../../pkg/storage/canonical.ts";
import { type SeededRandom, seededRandom } from "../../support/index.ts";
import { TICK } from "../cores/sim-process.ts";
import { expandByWeight } from "../cores/swarm.ts";
import { Violation } from "../cores/violation.ts";
import { Timeline } from "../support/timeline.ts";
import { SIM_RULES, type SimRules } from "./binding.ts";
import { findProblems } from "./checker.ts";
import { Clients, COUNTER } from "./clients.ts";
import { RegionCluster } from "./region-cluster.ts";
import { RegionLink } from "./region-link.ts";
import { type Fault, type RegionSwarm, raftSwarmOf, swarmOf } from "./swarm.ts";

export interface Report {
  readonly seed: number;
  readonly trace: number;
  readonly writes: number;
  readonly acknowledged: number;
  readonly counts: ReadonlyMap<string, number>;
}

const NAMES = ["eu", "us", "ap"];
const HOUR_MS = 3_600_000;
const SETTLE_MS = 60_000;
const QUIET_MS = 6_000;

/** Checks safety while injecting faults, then liveness and convergence after the faults end. */
export function runSeed(seed: number, rules: SimRules = SIM_RULES): Report {
  const run = new Run(swarmOf(seed), rules);
  run.chaos();
  run.calm();
  run.check();
  return run.report();
}

class Run {
  private readonly swarm: RegionSwarm;
  readonly #time = new Timeline();
  readonly #random: SeededRandom;
  readonly #link: RegionLink;
  readonly #clusters: readonly RegionCluster[];
  readonly #clients: Clients;
  readonly #weights: readonly Fault[];
  #isCalm = false;

  constructor(swarm: RegionSwarm, rules: SimRules) {
    this.swarm = swarm;
    this.#random = seededRandom(`run-${swarm.seed}`);
    this.#link = new RegionLink(swarm, this.#random.fork("link"), this.#time, rules.binding);
    const ids = NAMES.slice(0, swarm.regions).map((name) => parseRegionId(name) as RegionId);
    this.#clusters = ids.map((self, at) => {
      const others = ids.filter((other) => other !== self).sort();
      const settings = { self, others, strategy: swarm.strategy, driftMsMax: 10_000 };
      const shared = { time: this.#time, link: this.#link };
      return new RegionCluster(settings, raftSwarmOf(swarm, at), rules, shared);
    });
    this.#link.clusters.push(...this.#clusters);
    const random = this.#random.fork("clients");
    this.#clients = new Clients(swarm, this.#link, random, rules.binding);
    this.#weights = expandByWeight(swarm.faults);
  }

  get #left(): readonly RegionCluster[] {
    return this.#clusters.filter(({ isGone }) => !isGone);
  }

  chaos(): void {
    const { clientGapMsMax, spanMs, faultGapMsMax: troubleGapMsMax, linkGapMsMax } = this.swarm;
    const [first] = this.#clusters;
    if (first !== undefined) this.#clients.createCounter(first);
    for (const cluster of this.#clusters) {
      this.#every(20, clientGapMsMax, () => this.#clients.act(cluster));
      this.#every(troubleGapMsMax / 10, troubleGapMsMax, () => this.#injectFault(cluster));
    }
    this.#every(linkGapMsMax / 10, linkGapMsMax, () => this.#cutRegions());
    if (this.swarm.fate !== "lives") {
      this.#time.after(this.#random.between(spanMs / 4, spanMs), () => this.#isolateLastRegion());
    }
    this.#until(spanMs);
  }

  #every(least: number, most: number, act: () => void): void {
    this.#time.after(this.#random.between(Math.round(least), most), () => {
      if (this.#isCalm) return;
      act();
      this.#every(least, most, act);
    });
  }

  #until(ms: number): void {
    const end = this.#time.now + ms;
    while (this.#time.now < end) this.#time.turn();
  }

  /** Partitions two regions for seconds or minutes, in one direction or both. */
  #cutRegions(): void {
    const random = this.#random;
    const [from, to] = [random.pick(this.#clusters), random.pick(this.#clusters)];
    const until = this.#time.now + random.pick([1_000, 5_000, 30_000, 120_000]);
    this.#link.cuts.set(`${from.id}>${to.id}`, until);
    if (random.chance(2, 3)) this.#link.cuts.set(`${to.id}>${from.id}`, until);
    this.#link.count("cut");
  }

  #injectFault(cluster: RegionCluster): void {
    if (this.#weights.length === 0 || cluster.isGone) return;
    const random = this.#random;
    const { world } = cluster;
    const { node } = random.chance(1, 2)
      ? (cluster.leader() ?? random.pick(cluster.nodes))
      : random.pick(cluster.nodes);
    const fault = random.pick(this.#weights);
    this.#link.count(fault);
    const end = world.now + random.between(100, 4_000);
    if (fault === "crash") world.crash(node);
    else if (fault === "restart") for (const one of cluster.nodes) world.boot(one.node);
    else if (fault === "cut") this.#isolate(cluster);
    else if (fault === "heal") world.cuts.clear();
    else if (fault === "pause") node.pausedUntil = end;
    else if (fault === "slow_disk") node.slowUntil = end;
    else if (fault === "compact") world.compact(node);
    else if (fault === "clock") cluster.skewMs.set(node.id, this.#skewMs());
    else if (fault === "transfer") this.#transfer(cluster);
    else {
      for (const one of cluster.nodes) {
        one.node.appliedDurable = random.between(one.node.appliedDurable, one.node.applied);
      }
    }
  }

  #skewMs(): number {
    return this.#random.pick([0, 0, 0, 700, -4_000, HOUR_MS, -HOUR_MS]);
  }

  #isolate({ world, leader: _, nodes }: RegionCluster): void {
    const random = this.#random;
    const one = random.pick(nodes).node.id;
    const shape = random.below(3);
    for (const other of world.ids) {
      if (other === one) continue;
      if (shape !== 1) world.cuts.add(`${one}>${other}`);
      if (shape !== 2) world.cuts.add(`${other}>${one}`);
    }
  }

  #transfer(cluster: RegionCluster): void {
    const leader = cluster.leader();
    if (leader === undefined) return;
    cluster.handOver(leader);
  }

  /** Isolates the last region, permanently or temporarily, and has the others give it up. */
  #isolateLastRegion(): void {
    const victim = this.#clusters.at(-1) as RegionCluster;
    const others = this.#clusters.filter((other) => other !== victim);
    this.#link.count(this.swarm.fate);
    if (this.swarm.fate === "lost") {
      victim.isGone = true;
      for (const { node } of victim.nodes) victim.world.crash(node);
    }
    for (const other of others) {
      for (const [from, to] of [
        [victim.id, other.id],
        [other.id, victim.id],
      ] as const) {
        this.#link.cuts.set(
          `${from}>${to}`,
          this.#time.now + this.#random.below(this.swarm.spanMs),
        );
      }
      this.#time.after(this.#random.below(10_000), () => {
        this.#clients.admin(other, { op: "give_up", region: victim.id }, () => {});
      });
    }
  }

  /** Readmits the given-up region if it needs no dropped change. Otherwise it is lost. */
  #readmit(): void {
    const victim = this.#clusters.at(-1) as RegionCluster;
    const others = this.#left.filter((other) => other !== victim);
    const operation = { op: "readmit", region: victim.id, contains: victim.have } as const;
    let open = others.length;
    let isRefused = false;
    for (const other of others) {
      this.#clients.admin(other, operation, (value) => {
        this.#link.count(value === null ? "not readmitted" : "readmitted");
        open -= 1;
        isRefused ||= value === null;
        // Wait for all responses, since a later readmission would undo the `give_up`.
        if (open > 0 || !isRefused) return;
        victim.isGone = true;
        for (const { node } of victim.nodes) victim.world.crash(node);
        for (const one of this.#left) {
          this.#clients.admin(one, { op: "give_up", region: victim.id }, () => {});
        }
      });
    }
  }

  calm(): void {
    this.#isCalm = true;
    this.#link.calm = true;
    for (const cluster of this.#left) {
      const { world, nodes } = cluster;
      world.faultsEnded = true;
      world.faultsEndedAt = world.now;
      world.cuts.clear();
      cluster.skewMs.clear();
      for (const { node } of nodes) {
        node.pausedUntil = Math.min(node.pausedUntil, world.now);
        node.slowUntil = 0;
        world.boot(node);
      }
    }
    // Earlier client and operator requests may still be in flight.
    this.#until(20_000);
    if (this.swarm.fate === "given_up") {
      this.#readmit();
      this.#until(20_000);
    }
    this.#untilSettled();
    for (const cluster of this.#left) this.#clients.forget(cluster);
    this.#until(QUIET_MS);
    const before = this.#link.traffic;
    this.#until(QUIET_MS);
    if (this.#link.traffic !== before) throw new Violation("traffic between regions never stops");
    this.#untilSettled();
  }

  #untilSettled(): void {
    const end = this.#time.now + SETTLE_MS;
    while (!this.#isSettled()) {
      this.#until(TICK);
      if (this.#time.now > end) throw new Violation(`not settled: ${this.#positions()}`);
    }
  }

  /** Whether all changes have been delivered, acknowledged and dropped. */
  #isSettled(): boolean {
    const left = this.#left;
    const known = (id: RegionId) => Math.max(...left.map(({ have }) => have.get(id) ?? 0));
    return left.every(
      (cluster) =>
        cluster.isCaughtUp() &&
        this.#clusters.every(({ id, changes, isGone }) => {
          const last = isGone ? known(id) : changes.length;
          const region = cluster.nodes[0]?.region;
          const isThere = (cluster.have.get(id) ?? 0) === last;
          return isThere && (region?.floor.get(id) ?? 0) === last;
        }),
    );
  }

  #positions(): string {
    return this.#left
      .map((cluster) => {
        const region = cluster.nodes[0]?.region;
        const vectors = [cluster.have, region?.floor ?? []].map((it) => JSON.stringify([...it]));
        return `${cluster.id} wrote ${cluster.changes.length}, has ${vectors.join(", dropped ")}, ${
          cluster.isCaughtUp() ? "even" : "uneven"
        }`;
      })
      .join("; ");
  }

  check(): void {
    const left = this.#left;
    for (const [region, seq] of this.#clients.reached) {
      const there = Math.min(...left.map(({ have }) => have.get(region) ?? 0));
      if (there < seq) {
        throw new Violation(
          `change ${seq} of ${region} was acknowledged as replicated, but is missing`,
        );
      }
    }
    this.#checkCounter();
    const found = findProblems(this.swarm, this.#clusters);
    if (found.length > 0) throw new Violation(found.join("\n"));
  }

  /** Each acknowledged increment counts once, and each with an unknown outcome at most once. */
  #checkCounter(): void {
    const hits = this.#left[0]?.nodes[0]?.machine.image(`n:${COUNTER}`)?.properties.hits ?? 0;
    const { acknowledged, asked: request } = this.#clients.counted;
    const isWhole = this.#left.length === this.#clusters.length;
    const isEnough = !isWhole || Number(hits) >= acknowledged;
    if (typeof hits === "number" && hits <= request && isEnough) return;
    throw new Violation(
      `the counter is ${canonicalText(hits)}, with ${request} requested and ${acknowledged} acknowledged`,
    );
  }

  report(): Report {
    const { writes, acknowledged } = this.#clients;
    const trace = this.#clusters.reduce((sum, { world }) => (sum * 31 + world.trace) | 0, 0);
    return { seed: this.swarm.seed, trace, writes, acknowledged, counts: this.#link.counts };
  }
}
