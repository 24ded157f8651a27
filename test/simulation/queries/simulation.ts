import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SimWitness } from "../../../pkg/simulation/sim-witness.ts";
import { type ModeName, sitesOf, WITNESS } from "../../../pkg/simulation/topology.ts";
import { type SeededRandom, SimNetwork, seededRandom, VirtualTime } from "../../support/index.ts";
import { settleDisk } from "../support/settle-disk.ts";
import { Machine } from "./machine.ts";
import type { PlantedBug } from "./planted-bugs.ts";

export interface Cluster {
  readonly name: string;
  readonly machines: readonly Machine[];
}

/** The simulated machines of one replication mode, and their fault injection. */
export class QueriesSimulation {
  readonly time = new VirtualTime({ settle: settleDisk });
  readonly random: SeededRandom;
  readonly clusters: readonly Cluster[];
  readonly problems: string[] = [];
  readonly counts: Record<string, number> = {};
  readonly #network: SimNetwork;
  readonly #witness: SimWitness | undefined;
  readonly #folder = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "queries-"));
  readonly #mayLosePower: boolean;
  /** Maximum interval between two faults in a cluster. */
  readonly #faultIntervalMs: number;
  #faultsStopped = false;

  constructor(mode: ModeName, seed: number, bug: PlantedBug | undefined) {
    const { time } = this;
    const random = seededRandom(`queries-${mode}-${seed}`);
    this.random = random;
    const delays = { delayMsMin: 0, delayMsMax: random.pick([1, 3, 10]) };
    this.#network = new SimNetwork({ time, random: random.fork("network"), defaults: delays });
    const syncMode = random.pick(["sync", "semi_sync"] as const);
    // In `semi_sync` mode, a power failure on the standby could lose acknowledged writes that it
    // held only in memory.
    this.#mayLosePower = mode !== "ha_standby" || syncMode === "sync";
    this.#faultIntervalMs = random.pick([100, 300, 1_000]);
    const context = {
      time,
      random,
      network: this.#network,
      folder: this.#folder,
      bug,
      trailingEntries: random.pick([20, 10_000]),
      report: (problem: string) => void this.problems.push(problem),
    };
    this.clusters = sitesOf(mode, syncMode).map(({ name, machines }) => ({
      name,
      machines: [...machines].map(([node, settings]) => new Machine(node, settings, context)),
    }));
    if (mode === "ha_standby") this.#witness = new SimWitness(WITNESS, context);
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

  async awaitLeaders(): Promise<void> {
    const hasLeader = ({ machines }: Cluster): boolean =>
      machines.some(({ process }) => process?.queries && process.replicator?.isLeader());
    while (!this.clusters.every(hasLeader)) await this.wait(POLL_MS, POLL_MS);
  }

  /** Injects crashes and partitions into one cluster while its clients run. */
  async injectFaults(cluster: Cluster): Promise<void> {
    for (let faults = this.random.between(1, FAULTS_MAX); faults > 0; faults -= 1) {
      await this.wait(10, this.#faultIntervalMs);
      if (this.#faultsStopped) return;
      if (cluster.machines.length > 1 && this.random.chance(1, 3)) await this.#partition(cluster);
      else await this.#kill(cluster);
    }
  }

  /** Kills a node, usually the leader, with or without a power failure, and restarts it later. */
  async #kill({ machines }: Cluster): Promise<void> {
    const leader = machines.find(({ process }) => process?.replicator?.isLeader());
    const machine = this.random.chance(3, 4) && leader ? leader : this.random.pick(machines);
    const how = this.#mayLosePower && this.random.chance(1, 2) ? "power" : "kill";
    this.count(machine === leader ? `${how} of the leader` : how);
    machine.end(how);
    await this.wait(20, 3_000);
    machine.boot();
  }

  /**
   * Partitions one machine from the others in one or both directions, and sometimes from the
   * witness too.
   */
  async #partition({ machines }: Cluster): Promise<void> {
    const { name } = this.random.pick(machines);
    const others = this.#machines.map((machine) => machine.name).filter((other) => other !== name);
    if (this.random.chance(1, 2)) others.push(WITNESS);
    const [cutsInbound, cutsOutbound] = this.random.pick([
      [true, true],
      [true, false],
      [false, true],
    ] as const);
    const set = (cut: boolean) => {
      for (const other of others) {
        if (cutsInbound) this.#network.setLink(other, name, { cut });
        if (cutsOutbound) this.#network.setLink(name, other, { cut });
      }
    };
    this.count("cut");
    set(true);
    await this.wait(100, 4_000);
    set(false);
  }

  isolate({ name }: Machine): void {
    for (const other of this.#machines.filter((machine) => machine.name !== name)) {
      this.#network.setLink(name, other.name, { cut: true });
      this.#network.setLink(other.name, name, { cut: true });
    }
  }

  /** Cuts or restores all links between regions. */
  setRegionsCut(cut: boolean): void {
    for (const { machines } of this.clusters)
      for (const other of this.#machines.filter((machine) => !machines.includes(machine)))
        for (const { name } of machines) this.#network.setLink(name, other.name, { cut });
  }

  stopFaults(): void {
    this.#faultsStopped = true;
  }

  /**
   * Waits until the nodes of each cluster have equal digests and all clusters have the same graph.
   */
  async awaitConvergence(all: readonly { graph(): Promise<string> }[]): Promise<void> {
    for (let waitedMs = 0; ; waitedMs += POLL_MS) {
      const problem = this.#differing() ?? (await differing(all));
      if (problem === undefined) return;
      if (waitedMs > CONVERGENCE_MS_MAX) {
        this.problems.push(problem);
        return;
      }
      await this.wait(POLL_MS, POLL_MS);
    }
  }

  #differing(): string | undefined {
    for (const { name, machines } of this.clusters) {
      const sums = machines.map(({ process }) => JSON.stringify(process?.storage?.digest()));
      if (new Set(sums).size > 1) return `the nodes of the cluster ${name} have diverged`;
    }
    return undefined;
  }

  async close(): Promise<void> {
    for (const machine of this.#machines) await machine.close();
    rmSync(this.#folder, { recursive: true });
  }
}

/** The number of faults is bounded, because a pair without its standby accepts no writes. */
const FAULTS_MAX = 5;
const POLL_MS = 200;
const CONVERGENCE_MS_MAX = 60_000;

async function differing(
  all: readonly { graph(): Promise<string> }[],
): Promise<string | undefined> {
  if (all.length === 1) return undefined;
  const graphs = await Promise.all(all.map((clients) => clients.graph()));
  return new Set(graphs).size === 1 ? undefined : "the regions have diverged";
}
