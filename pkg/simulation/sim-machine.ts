import { posix } from "node:path";
import { invariant } from "../base/index.ts";
import type { NodeTime } from "./node-time.ts";
import { ProcessNetwork } from "./process-network.ts";
import type { SeededRandom } from "./seeded-random.ts";
import { SimDisk } from "./sim-disk.ts";
import type { SimNetwork } from "./sim-network.ts";
import type { VirtualTime } from "./virtual-time.ts";

/** What the machines of one simulation share. */
export interface SimWorld {
  readonly time: VirtualTime;
  readonly random: SeededRandom;
  readonly network: SimNetwork;
}

/** The operating system as one process sees it. */
export interface SimSystem {
  readonly clock: NodeTime;
  readonly timers: NodeTime;
  readonly random: SeededRandom;
  readonly fileSystem: SimDisk;
  readonly network: ProcessNetwork;
}

/**
 * After a kill, connections are reset, dials are refused and unsynced writes survive. After a power
 * failure, the machine is silent and unsynced writes are lost or torn.
 */
export type Crash = "kill" | "power failure";

/** A host with a disk, which runs one process at a time. */
export class SimMachine {
  readonly name: string;
  disk: SimDisk;
  readonly #world: SimWorld;
  #system: SimSystem | undefined;
  #starts = 0;

  constructor(name: string, world: SimWorld) {
    this.name = name;
    this.#world = world;
    this.disk = this.#newDisk();
  }

  /** Undefined while no process runs. */
  get system(): SimSystem | undefined {
    return this.#system;
  }

  #newDisk(): SimDisk {
    const { time, random } = this.#world;
    return new SimDisk({ time, random: random.fork(`disk-${this.name}`) });
  }

  /** Starts a process, by default with an exact clock and random numbers of its own. */
  spawn(given: Partial<Pick<SimSystem, "clock" | "random">> = {}): SimSystem {
    invariant(this.#system === undefined, "a machine runs one process at a time");
    this.#starts += 1;
    const clock = given.clock ?? this.#world.time.clock();
    const random = given.random ?? this.#world.random.fork(`process-${this.name}-${this.#starts}`);
    const network = new ProcessNetwork(this.#world.network.host(this.name), clock);
    this.#system = { clock, timers: clock, random, network, fileSystem: this.disk };
    return this.#system;
  }

  crash(how: Crash): void {
    this.#system?.clock.halt();
    this.#system?.network.end();
    this.#system = undefined;
    if (how === "kill") {
      this.disk.kill();
      this.#world.network.killHost(this.name);
    } else {
      this.disk.crash();
      this.#world.network.vanishHost(this.name);
    }
  }

  /** Replaces the disk with one that holds these files, synced. Takes no virtual time. */
  async loadDisk(files: ReadonlyMap<string, Uint8Array> = new Map()): Promise<void> {
    this.disk = this.#newDisk();
    for (const [path, bytes] of files) {
      await this.disk.makeDirectory(posix.dirname(path));
      const file = this.disk.open(path, "create");
      file.write(bytes, 0);
      await file.sync();
      file.close();
      await this.disk.syncDirectory(posix.dirname(path));
    }
  }
}
