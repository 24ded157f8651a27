import { loadConfig } from "../../pkg/config/index.ts";
import {
  type NodeTime,
  ProcessNetwork,
  SimDisk,
  SimNetwork,
  seededRandom,
  VirtualTime,
} from "../../pkg/simulation/index.ts";
import { SimWitness } from "../../pkg/simulation/sim-witness.ts";
import { type ModeName, sitesOf, WITNESS } from "../../pkg/simulation/topology.ts";
import type { ApplicationNode, StateMachineDefinition } from "../../pkg/state-machine/index.ts";
import { preloadModes } from "../../pkg/wiring/create-replicator.ts";
import { openStateMachineOn } from "../../pkg/wiring/open-state-machine.ts";

interface Member<S, C, R> {
  readonly name: string;
  readonly node: ApplicationNode<S, C, R>;
  readonly clock: NodeTime;
  readonly network: ProcessNetwork;
}

/** The nodes of a `defineStateMachine` definition on simulated time, disks and network. */
export class MachineCluster<S extends object, C, R> {
  readonly definition: StateMachineDefinition<S, C, R>;
  readonly mode: ModeName;
  readonly settings: Record<string, string>;
  readonly time = new VirtualTime();
  readonly #random = seededRandom(1);
  readonly network = new SimNetwork({
    time: this.time,
    random: this.#random.fork("network"),
    defaults: { delayMsMin: 1, delayMsMax: 3 },
  });
  readonly events: { name: string; event: string; atMs: number }[] = [];
  members: Member<S, C, R>[] = [];
  readonly #disks = new Map<string, SimDisk>();

  private constructor(
    definition: StateMachineDefinition<S, C, R>,
    mode: ModeName,
    settings: Record<string, string>,
  ) {
    this.definition = definition;
    this.mode = mode;
    this.settings = settings;
  }

  static async start<S extends object, C, R, P>(
    definition: StateMachineDefinition<S, C, R, P>,
    mode: ModeName,
    settings: Record<string, string> = {},
  ) {
    await preloadModes();
    const cluster = new MachineCluster<S, C, R>(definition, mode, settings);
    const { time, network } = cluster;
    await cluster.run(new SimWitness(WITNESS, { time, network, random: cluster.#random }).start());
    await cluster.open(...cluster.#machines.keys());
    return cluster;
  }

  get #machines() {
    return sitesOf(this.mode, "sync")[0]!.machines;
  }

  get leader() {
    return this.members.find(({ node }) => node.replicator.isLeader())!;
  }

  /** The only node of a standalone cluster is returned too. */
  get follower() {
    return this.members.find((member) => member !== this.leader) ?? this.leader;
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.time.run(promise, { ticksMax: 1_000_000 });
  }

  async open(...names: string[]) {
    const opened = await this.run(Promise.all(names.map((name) => this.#open(name))));
    this.members.push(...opened);
    await this.time.advance(5_000);
    return opened[0]!;
  }

  async #open(name: string): Promise<Member<S, C, R>> {
    const { time } = this;
    const random = this.#random.fork(`${name}-${time.monotonicMs()}`);
    const fileSystem = this.#disks.get(name) ?? new SimDisk({ time, random: random.fork("disk") });
    this.#disks.set(name, fileSystem);
    const clock = time.clock();
    const network = new ProcessNetwork(this.network.host(name), clock);
    const env = {
      NORNICDB_DATA_DIR: "/data",
      NORNICDB_CLUSTER_THREADS: "single",
      ...this.#machines.get(name),
      ...this.settings,
    };
    const logger = {
      log: (_level: string, event: string) =>
        void this.events.push({ name, event, atMs: time.monotonicMs() }),
      child: () => logger,
    };
    const system = { clock, timers: clock, random, fileSystem, network };
    const node = await openStateMachineOn(system, this.definition, loadConfig({ env }).config, {
      logger,
    });
    return { name, node, clock, network };
  }

  kill(member: Member<S, C, R>): string {
    this.members = this.members.filter((other) => other !== member);
    member.clock.halt();
    member.network.end();
    this.#disks.get(member.name)?.kill();
    this.network.killHost(member.name);
    return member.name;
  }

  isolate(name: string, cut: boolean): void {
    for (const other of [...this.#machines.keys(), WITNESS].filter((one) => one !== name)) {
      this.network.setLink(name, other, { cut });
      this.network.setLink(other, name, { cut });
    }
  }

  logged(event: string) {
    return this.events.filter((line) => line.event === event);
  }
}
