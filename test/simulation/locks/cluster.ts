import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isBelowFloor } from "../../../pkg/replication/ports/format-level.ts";
import { SimWitness } from "../../../pkg/simulation/sim-witness.ts";
import { sitesOf, WITNESS } from "../../../pkg/simulation/topology.ts";
import { SimNetwork, seededRandom, VirtualTime } from "../../support/index.ts";
import { Machine, type NodeProcess } from "../queries/machine.ts";
import { settleDisk } from "../support/settle-disk.ts";

export const LOCK_MODES = ["standalone", "raft", "ha_standby"] as const;
export type ClusterMode = (typeof LOCK_MODES)[number];

export type Running = Required<NodeProcess>;

/** Whole nodes in virtual time, with faults that last long enough for leases to expire. */
export class LockCluster {
  readonly time = new VirtualTime({ settle: settleDisk });
  readonly random;
  readonly machines: readonly Machine[];
  readonly problems: string[] = [];
  readonly #network: SimNetwork;
  readonly #witness: SimWitness | undefined;
  readonly #folder = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "locks-"));
  readonly #clock = this.time.clock();

  constructor(mode: ClusterMode, seed: number) {
    const { time } = this;
    const random = seededRandom(`locks-${mode}-${seed}`);
    this.random = random;
    const defaults = { delayMsMin: 0, delayMsMax: random.pick([1, 3, 10]) };
    this.#network = new SimNetwork({ time, random: random.fork("network"), defaults });
    const context = {
      time,
      random,
      network: this.#network,
      folder: this.#folder,
      bug: undefined,
      trailingEntries: 10_000,
      report: (problem: string) => void this.problems.push(problem),
    };
    const settings = sitesOf(mode, "sync").flatMap(({ machines }) => [...machines]);
    this.machines = settings.map(([name, own]) => new Machine(name, own, context));
    if (mode === "ha_standby") this.#witness = new SimWitness(WITNESS, context);
  }

  get nowMs(): number {
    return this.#clock.monotonicMs();
  }

  wait(lowMs: number, highMs = lowMs): Promise<void> {
    return new Promise((done) => void this.time.after(this.random.between(lowMs, highMs), done));
  }

  /** Starts the nodes, runs the scenario, and closes the files. */
  async run(scenario: () => Promise<void>): Promise<void> {
    const all = async () => {
      await this.#witness?.start();
      for (const machine of this.machines) machine.boot();
      const isReady = async (machine: Machine): Promise<boolean> => {
        const format = await running(machine)?.storage.format?.();
        // A new standalone log gets its level with the first write.
        return format !== undefined && (this.machines.length === 1 || !isBelowFloor(format));
      };
      for (const machine of this.machines) while (!(await isReady(machine))) await this.wait(100);
      await scenario();
    };
    try {
      await this.time.run(all(), { ticksMax: 3_000_000 });
    } finally {
      for (const machine of this.machines) await machine.close();
      rmSync(this.#folder, { recursive: true });
    }
  }

  async leader(): Promise<Machine> {
    for (;;) {
      const leader = this.machines.find(({ process }) => process?.replicator?.isLeader());
      if (leader !== undefined) return leader;
      await this.wait(50);
    }
  }

  /** Cuts a machine off from all others. Returns a function that heals the partition. */
  isolate({ name }: Machine, { inbound = true, outbound = true } = {}): () => void {
    const others = [...this.machines.map((one) => one.name), WITNESS].filter((one) => one !== name);
    const set = (cut: boolean) => {
      for (const other of others) {
        if (inbound) this.#network.setLink(other, name, { cut });
        if (outbound) this.#network.setLink(name, other, { cut });
      }
    };
    set(true);
    return () => set(false);
  }

  /** One crash or partition, usually of the leader, and the recovery from it. */
  async injectFault(): Promise<void> {
    const { random, machines } = this;
    const machine = random.chance(1, 2) ? await this.leader() : random.pick(machines);
    if (machines.length === 1 || random.chance(1, 3)) {
      machine.end("kill");
      await this.wait(20, 3_000);
      machine.boot();
      return;
    }
    const heal = this.isolate(
      machine,
      random.pick([{}, {}, { inbound: false }, { outbound: false }]),
    );
    await this.wait(100, random.pick([3_000, 14_000]));
    heal();
  }
}

/** The machine's process, if it accepts requests. */
export const running = ({ process }: Machine): Running | undefined =>
  process?.queries === undefined ? undefined : (process as Running);
