import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SimWitness } from "../../../pkg/simulation/sim-witness.js";
import { type ModeName, sitesOf, WITNESS } from "../../../pkg/simulation/topology.js";
import { type SeededRandom, SimNetwork, seededRandom, VirtualTime } from "../../support/index.js";
import { settleDisk } from "../support/settle-disk.js";
import { Machine } from "./machine.js";
import type { Mistake } from "./mistakes.js";

export interface Cluster {
  readonly name: string;
  readonly machines: readonly Machine[];
}

/** The nodes of one mode on simulated machines, and what goes wrong with them. */
export class QueriesWorld {
  readonly time = new VirtualTime({ settle: settleDisk });
  readonly random: SeededRandom;
  readonly clusters: readonly Cluster[];
  readonly problems: string[] = [];
  readonly counts: Record<string, number> = {};
  readonly #network: SimNetwork;
  readonly #witness: SimWitness | undefined;
  readonly #folder = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "queries-"));
  readonly #mayLosePower: boolean;
  /** Longest time between two faults of a cluster. */
  readonly #restMs: number;
  #isCalm = false;

  constructor(mode: ModeName, seed: number, mistake: Mistake | undefined) {
    const { time } = this;
    const random = seededRandom(`queries-${mode}-${seed}`);
    this.random = random;
    const delays = { delayMsMin: 0, delayMsMax: random.pick([1, 3, 10]) };
    this.#network = new SimNetwork({ time, random: random.fork("network"), defaults: delays });
    const syncMode = random.pick(["sync", "semi_sync"] as const);
    // Only what a standby has in its memory is gone when its power goes next.
    this.#mayLosePower = mode !== "ha_standby" || syncMode === "sync";
    this.#restMs = random.pick([100, 300, 1_000]);
    const world = {
      time,
      random,
      network: this.#network,
      folder: this.#folder,
      mistake,
      trailingEntries: random.pick([20, 10_000]),
      report: (problem: string) => void this.problems.push(problem),
    };
    this.clusters = sitesOf(mode, syncMode).map(({ name, machines }) => ({
      name,
      machines: [...machines].map(([node, settings]) => new Machine(node, settings, world)),
    }));
    if (mode === "ha_standby") this.#witness = new SimWitness(WITNESS, world);
  }

  get #machines(): readonly Machine[] {
    return this.clusters.flatMap(({ machines }) => machines);
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  async start(): Promise<void> {
    await this.#witness?.start();
    for (const machine of this.#machines) machine.boot();
  }

  wait(lowMs: number, highMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.time.after(this.random.between(lowMs, highMs), resolve);
    });
  }

  /** Until a new cluster has raised its format level, which its first leader does, queries promise less. */
  async raised(): Promise<void> {
    const isRaised = async ({ process }: Machine) => {
      const format = await process?.storage?.format?.();
      return format !== undefined && format.level === format.newest;
    };
    while (!(await Promise.all(this.#machines.map(isRaised))).every(Boolean)) {
      await this.wait(LOOK_MS, LOOK_MS);
    }
  }

  /** Kills, and cuts links, of one cluster, while its clients work. */
  async disturb(cluster: Cluster): Promise<void> {
    for (let faults = this.random.between(1, FAULTS_MAX); faults > 0; faults -= 1) {
      await this.wait(10, this.#restMs);
      if (this.#isCalm) return;
      if (cluster.machines.length > 1 && this.random.chance(1, 3)) await this.#cut(cluster);
      else await this.#kill(cluster);
    }
  }

  /** Mostly the leader's process, with or without the machine's power; it comes back later. */
  async #kill({ machines }: Cluster): Promise<void> {
    const leader = machines.find(({ process }) => process?.replicator?.isLeader());
    const machine = this.random.chance(3, 4) && leader ? leader : this.random.pick(machines);
    const how = this.#mayLosePower && this.random.chance(1, 2) ? "power" : "kill";
    this.count(machine === leader ? `${how} of the leader` : how);
    machine.end(how);
    await this.wait(20, 3_000);
    machine.boot();
  }

  /** One machine from all others, in one direction or both; now and then not from the witness. */
  async #cut({ machines }: Cluster): Promise<void> {
    const { name } = this.random.pick(machines);
    const others = this.#machines.map((machine) => machine.name).filter((other) => other !== name);
    if (this.random.chance(1, 2)) others.push(WITNESS);
    const [isDeaf, isMute] = this.random.pick([
      [true, true],
      [true, false],
      [false, true],
    ] as const);
    const set = (cut: boolean) => {
      for (const other of others) {
        if (isDeaf) this.#network.setLink(other, name, { cut });
        if (isMute) this.#network.setLink(name, other, { cut });
      }
    };
    this.count("cut");
    set(true);
    await this.wait(100, 4_000);
    set(false);
  }

  calm(): void {
    this.#isCalm = true;
  }

  /** Waits until all nodes of a cluster hold the same, and all clusters the same graph. */
  async agree(all: readonly { graph(): Promise<string> }[]): Promise<void> {
    for (let waitedMs = 0; ; waitedMs += LOOK_MS) {
      const problem = this.#differing() ?? (await differing(all));
      if (problem === undefined) return;
      if (waitedMs > AGREE_MS_MAX) {
        this.problems.push(problem);
        return;
      }
      await this.wait(LOOK_MS, LOOK_MS);
    }
  }

  #differing(): string | undefined {
    for (const { name, machines } of this.clusters) {
      const sums = machines.map(({ process }) => JSON.stringify(process?.storage?.digest()));
      if (new Set(sums).size > 1) return `the nodes of the cluster ${name} hold different things`;
    }
    return undefined;
  }

  async close(): Promise<void> {
    for (const machine of this.#machines) await machine.close();
    rmSync(this.#folder, { recursive: true });
  }
}

/** A pair without a standby takes no writes: there must be an end of it. */
const FAULTS_MAX = 5;
const LOOK_MS = 200;
const AGREE_MS_MAX = 60_000;

async function differing(
  all: readonly { graph(): Promise<string> }[],
): Promise<string | undefined> {
  if (all.length === 1) return undefined;
  const graphs = await Promise.all(all.map((clients) => clients.graph()));
  return new Set(graphs).size === 1 ? undefined : "the regions hold different things";
}
