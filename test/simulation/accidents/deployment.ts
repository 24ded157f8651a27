import type { RaftReplicator } from "../../../pkg/replication/client/index.ts";
import { ReplicationError } from "../../../pkg/replication/index.ts";
import { delay } from "../../../pkg/runtime/index.ts";
import { SimWitness } from "../../../pkg/simulation/sim-witness.ts";
import { WITNESS } from "../../../pkg/simulation/topology.ts";
import { MemoryBucket } from "../../support/backup/memory-bucket.ts";
import { SimNetwork } from "../../support/index.ts";
import { EtcdModel } from "./etcd-model.ts";
import { addressOf, singleNodeSettings } from "./layout.ts";
import { type Image, Machine, type Stop } from "./machine.ts";
import type { World } from "./world.ts";

const WRITE_TIMEOUT_MS = 1_500;

/**
 * The machines of a layout, with their own network and arbiter. All deployments of a run have the
 * same cluster name, node ids and addresses.
 */
export class Deployment {
  readonly world: World;
  readonly name: string;
  readonly bucket: MemoryBucket;
  readonly groups: readonly (readonly Machine[])[];
  readonly machines: readonly Machine[];
  onElected: (machine: Machine) => void = () => {};
  onWrite: (machine: Machine) => Promise<void> = async () => {};
  isolated: Machine | undefined;
  readonly #network: SimNetwork;
  readonly #etcd: EtcdModel;
  #witness: SimWitness | undefined;
  #isArbiterDown = false;
  #isArbiterCut = false;

  private constructor(world: World, name: string, bucket: MemoryBucket) {
    const { time, random, layout } = world;
    this.world = world;
    this.name = name;
    this.bucket = bucket;
    const defaults = { delayMsMin: 0, delayMsMax: random.pick([1, 5]) };
    this.#network = new SimNetwork({ time, random: random.fork(`network-${name}`), defaults });
    const etcd = new EtcdModel(time);
    this.#etcd = etcd;
    world.etcdModels.push(etcd);
    const create = (node: string): Machine =>
      new Machine(node, {
        world,
        network: this.#network,
        deployment: name,
        connect: (clock) => ({
          backupStore: bucket.connect(() => delay(clock, 2)),
          etcdClient: etcd.connect(clock, () => this.#reachesArbiter(node)),
        }),
        onElected: (machine) => this.onElected(machine),
      });
    this.groups = layout.groups.map((nodes) => nodes.map(create));
    this.machines = this.groups.flat();
  }

  /** Starts only the arbiter. */
  static async create(
    world: World,
    name: "own" | "foreign" | "clone",
    bucket = new MemoryBucket(),
  ): Promise<Deployment> {
    const deployment = new Deployment(world, name, bucket);
    const context = { time: world.time, random: world.random, network: deployment.#network };
    if (world.layout.arbiter === "witness") deployment.#witness = new SimWitness(WITNESS, context);
    await deployment.#witness?.start();
    return deployment;
  }

  #reachesArbiter(node: string): boolean {
    return !this.#isArbiterDown && !(this.#isArbiterCut && this.isolated?.name === node);
  }

  stopArbiter(): void {
    this.world.trace?.("THE ARBITER STOPS");
    this.#isArbiterDown = true;
    this.#witness?.crash("kill");
  }

  async startEmptyArbiter(): Promise<void> {
    this.world.trace?.("THE ARBITER STARTS EMPTY");
    this.#etcd.wipe();
    await this.#witness?.loadDisk();
    await this.#witness?.start();
    this.#isArbiterDown = false;
  }

  /** Lets the isolated machine reach the arbiter, but still not its peers. */
  reconnectArbiter(): void {
    this.#isArbiterCut = false;
    for (const { name } of this.machines) {
      this.#network.setLink(name, WITNESS, { cut: false });
      this.#network.setLink(WITNESS, name, { cut: false });
    }
  }

  get leaders(): readonly Machine[] {
    return this.machines.filter(({ isLeader }) => isLeader);
  }

  groupOf(machine: Machine): readonly Machine[] {
    return this.groups.find((group) => group.includes(machine)) as readonly Machine[];
  }

  /** The first start, as the runbooks describe it. */
  async bootstrap(): Promise<void> {
    if (this.world.layout.bootstrap !== "converted") return this.start();
    const [first, ...others] = this.machines as [Machine, ...Machine[]];
    const { settings } = first;
    first.settings = singleNodeSettings(first.name);
    await first.start();
    await this.write(2);
    await first.stop("shutdown");
    first.settings = { ...settings, NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "once" };
    await first.start();
    await this.awaitLeaders(5_000);
    await first.stop("shutdown");
    first.settings = settings;
    await this.start();
    await this.awaitLeaders(5_000);
    const leader = first.process?.replicator as RaftReplicator;
    for (const { name } of others) await leader.addVoter(name, addressOf(name));
  }

  async start(machines = this.machines): Promise<void> {
    for (const machine of machines) await machine.start();
  }

  async stop(how: Stop, machines = this.machines): Promise<void> {
    await Promise.all(machines.map((machine) => machine.stop(how)));
  }

  async images(): Promise<ReadonlyMap<string, Image>> {
    return new Map(
      await Promise.all(this.machines.map(async (one) => [one.name, await one.image()] as const)),
    );
  }

  /** Cuts one machine off from the others and the arbiter; `undefined` heals the partition. */
  isolate(machine: Machine | undefined): void {
    (machine ?? this.isolated)?.trace(machine ? "IS ISOLATED" : "IS RECONNECTED");
    this.isolated = machine;
    this.#isArbiterCut = true;
    this.#network.setAll({ cut: false });
    if (machine === undefined) return;
    for (const other of [WITNESS, ...this.machines.map(({ name }) => name)]) {
      this.#network.setLink(machine.name, other, { cut: true });
      this.#network.setLink(other, machine.name, { cut: true });
    }
  }

  /** Waits until each group with a running node has a leader, or until the timeout. */
  async awaitLeaders(timeoutMs: number): Promise<void> {
    const lacksLeader = (group: readonly Machine[]): boolean =>
      group.some(({ process }) => process) &&
      !group.some((one) => one.isLeader && one !== this.isolated);
    await this.world.waitOut(timeoutMs, async () =>
      this.groups.some(lacksLeader) ? "no leader" : undefined,
    );
  }

  /** Writes to every node that claims to lead, until it has taken `count` writes or one fails. */
  async write(count: number): Promise<void> {
    for (const leader of this.leaders) {
      for (let done = 0; done < count; done += 1) if (!(await this.writeTo(leader))) break;
    }
  }

  /** @returns whether the write was acknowledged */
  async writeTo(machine: Machine): Promise<boolean> {
    const { ledger, layout } = this.world;
    const before = layout.mode === "multi_region" ? await machine.content() : undefined;
    if (!machine.process?.replicator.isLeader()) return false;
    const { replicator, store } = machine.process;
    await this.onWrite(machine);
    const id = ledger.nextId();
    const command = store.commandOf(id);
    try {
      const { durability, index, term } = await replicator.apply(command, {
        timeoutMs: WRITE_TIMEOUT_MS,
      });
      const predecessors = new Set(before ?? (await machine.content()));
      predecessors.delete(id);
      ledger.acknowledged.set(id, {
        region: machine.config.region.id,
        durability,
        predecessors,
        deployment: this.name,
      });
      machine.trace(`ACKNOWLEDGES ${id} as ${durability} at ${index}, term ${term}`);
      return true;
    } catch (error) {
      if (!(error instanceof ReplicationError)) throw error;
      machine.trace(`FAILS ${id}: ${error.code} ${error.message}`);
      return false;
    }
  }

  /** Begins a full verification round, with its repairs, on every leader. */
  verify(): void {
    for (const { process } of this.leaders) {
      // A round may fail or outlast the run. The checker judges its effect on the data.
      if (process && "verify" in process.replicator) process.replicator.verify().catch(() => {});
    }
  }
}
