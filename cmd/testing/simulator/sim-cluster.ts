import { SimNetwork } from "../../../pkg/simulation/index.ts";
import { SimWitness } from "../../../pkg/simulation/sim-witness.ts";
import { sitesOf, WITNESS } from "../../../pkg/simulation/topology.ts";
import type { Definition } from "./instance.ts";
import type { Recording } from "./recording.ts";
import type { RunContext } from "./run-context.ts";
import { SimHost } from "./sim-host.ts";

/** The hosts of one run, and the faults that are injected into them. */
export class SimCluster {
  readonly hosts: readonly SimHost[];
  readonly #context: RunContext;
  readonly #network: SimNetwork;

  constructor(context: RunContext, recording: Recording) {
    const { time, random, options } = context;
    this.#context = context;
    const defaults = { delayMsMin: 0, delayMsMax: random.pick([1, 3, 10]) };
    const network = new SimNetwork({ time, random: random.fork("network"), defaults });
    this.#network = network;
    // Snapshot thresholds are low, so that a run of only 100 commands makes nodes save, load and
    // transfer snapshots.
    const common = {
      NORNICDB_DATA_DIR: "/data",
      NORNICDB_CLUSTER_THREADS: "single",
      NORNICDB_CLUSTER_VERIFY_INTERVAL: "3s",
      NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: `${random.pick([2, 5, 20])}`,
      NORNICDB_CLUSTER_RAFT_SNAPSHOT_RETAIN: `${random.pick([1, 1, 3])}`,
      NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: `${random.pick([0, 0, 10])}`,
    };
    this.hosts = sitesOf(options.mode, "sync")
      .flatMap(({ machines }) => [...machines])
      .map(
        ([name, env]) => new SimHost(name, { ...common, ...env }, { context, recording, network }),
      );
  }

  async start(): Promise<void> {
    const { time, random, options } = this.#context;
    if (options.mode === "ha_standby") {
      await new SimWitness(WITNESS, { time, random, network: this.#network }).start();
    }
    for (const host of this.hosts) host.start();
  }

  /** Upgrades the hosts one by one. The first one is sometimes rolled back and upgraded again. */
  async rollOut(previous: Definition): Promise<void> {
    const context = this.#context;
    const { machine } = context.options;
    const first = context.random.pick(this.hosts);
    const rollsBack = this.hosts.length > 1 && context.random.chance(1, 4);
    for (const host of new Set([first, ...this.hosts])) {
      for (const release of rollsBack && host === first
        ? [machine, previous, machine]
        : [machine]) {
        await host.deploy(release);
        await context.sleep(0, 3_000);
      }
    }
  }

  /** Injects one fault, and resolves when it is healed. */
  async injectFault(): Promise<void> {
    const { random } = this.#context;
    const leader = this.hosts.find(({ process }) => process?.node?.replicator.isLeader());
    const victim = leader && random.chance(1, 2) ? leader : random.pick(this.hosts);
    if (this.hosts.length > 1 && random.chance(2, 5)) await this.#partition(victim);
    else await this.#crash(random.chance(1, 5) ? this.hosts : [victim]);
  }

  async #crash(victims: readonly SimHost[]): Promise<void> {
    const context = this.#context;
    const how = context.random.pick(["kill", "power failure"] as const);
    for (const host of victims) host.crash(how);
    await context.sleep(20, 5_000);
    for (const host of victims) host.start();
  }

  async #partition({ name }: SimHost): Promise<void> {
    const context = this.#context;
    const others = this.hosts.map((host) => host.name).filter((other) => other !== name);
    if (context.random.chance(1, 2)) others.push(WITNESS);
    const direction = context.random.pick(["both directions", "inbound", "outbound"] as const);
    const setCut = (cut: boolean) => {
      for (const other of others) {
        if (direction !== "outbound") this.#network.setLink(other, name, { cut });
        if (direction !== "inbound") this.#network.setLink(name, other, { cut });
      }
    };
    context.log(`${name} is partitioned: ${direction}`);
    context.totals.partitions += 1;
    setCut(true);
    await context.sleep(100, 5_000);
    setCut(false);
    context.log(`${name} is reconnected`);
  }
}
