import { type CounterMachine, increment } from "../../../support/counter-machine.ts";
import { SimNetwork } from "../../../support/index.ts";
import { addressOf, listOf, type Settings } from "../layout.ts";
import { Machine } from "../machine.ts";
import type { World } from "../world.ts";
import { Journal, type Order } from "./journal.ts";

/** A primary region, or mode `raft` with learners or with voters in the other sites. */
export type Arrangement = "primary region" | "learners" | "voters";

const CALL_INTERVAL_MS = 200;
const CALLS_MAX = 900;

export const siteOf = (name: string): string => name.slice(0, 2);
export const namesOf = (machines: readonly Machine[]): string[] => machines.map(({ name }) => name);
export const countersOf = ({ process }: Machine): Readonly<Record<string, number>> =>
  (process?.store.storage as CounterMachine | undefined)?.state.counters ?? {};
export const orderOf = (machine: Machine): Order => Object.keys(countersOf(machine));

function settingsOf(arrangement: Arrangement, names: readonly string[], name: string): Settings {
  const local = names.filter((other) => siteOf(other) === siteOf(name));
  const remote = names.filter((other) => !local.includes(other));
  if (arrangement === "voters") return {};
  if (arrangement === "primary region")
    return {
      NORNICDB_CLUSTER_MODE: "multi_region",
      NORNICDB_CLUSTER_PRIMARY_REGION: "eu",
      NORNICDB_CLUSTER_REGION_ID: siteOf(name),
      NORNICDB_CLUSTER_RAFT_PEERS: listOf(local),
      NORNICDB_CLUSTER_REMOTE_REGIONS: remote
        .map((one) => `${siteOf(one)}:${addressOf(one)}`)
        .join(),
    };
  if (siteOf(name) === "eu") return { NORNICDB_CLUSTER_RAFT_PEERS: listOf(local) };
  return {
    NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false",
    NORNICDB_CLUSTER_RAFT_PEERS: "",
    NORNICDB_CLUSTER_RAFT_LEARNER: "true",
    NORNICDB_CLUSTER_RAFT_JOIN: remote.map(addressOf).join(),
  };
}

/** One Raft group across sites with a round trip of 100 ms, and its clients. */
export class Sites {
  readonly world: World;
  readonly arrangement: Arrangement;
  readonly network: SimNetwork;
  readonly machines: readonly Machine[];
  readonly journal = new Journal();
  /** The term at which each recovery began, and the era that it belongs to. */
  readonly recoveries: { readonly term: number; readonly era: number }[] = [];
  /** The nodes that receive calls. */
  loaded: readonly Machine[] = [];

  constructor(world: World, arrangement: Arrangement) {
    const { time, random, layout } = world;
    const names = layout.groups.flat();
    this.world = world;
    this.arrangement = arrangement;
    this.network = new SimNetwork({ time, random: random.fork("network") });
    const deps = {
      world,
      network: this.network,
      deployment: "",
      connect: () => ({}),
      onElected: () => {},
    };
    this.machines = names.map((name) => new Machine(name, deps));
    for (const machine of this.machines) {
      const { name, settings, openStore } = machine;
      machine.settings = {
        ...settings,
        NORNICDB_CLUSTER_VERIFY_INTERVAL: "1h",
        NORNICDB_CLUSTER_RAFT_HEARTBEAT_TIMEOUT: "250ms",
        ...settingsOf(arrangement, names, name),
      };
      machine.openStore = async (...args) => {
        const store = await openStore.apply(machine, args);
        const counters = store.storage as CounterMachine;
        counters.resultOf = () => this.journal.intern(Object.keys(counters.state.counters));
        return store;
      };
      for (const other of names.filter((one) => siteOf(one) !== siteOf(name)))
        this.network.setLink(name, other, { delayMsMin: 40, delayMsMax: 60 });
    }
    this.#scheduleCall();
  }

  get nowMs(): number {
    return this.world.time.monotonicMs();
  }

  in(site: string): Machine[] {
    return this.machines.filter(({ name }) => siteOf(name) === site);
  }

  except(machines: readonly Machine[]): Machine[] {
    return this.machines.filter((one) => !machines.includes(one));
  }

  /** Starts all nodes for the first time, and waits until they serve. */
  async deploy(): Promise<void> {
    const [founder, ...otherVoters] = this.in("eu") as [Machine, ...Machine[]];
    if (this.arrangement === "learners" && otherVoters.length === 0) {
      // RA-63: a single voter adds learners only after a restart without `bootstrap`.
      await this.start([founder]);
      await this.untilServing([founder]);
      await founder.stop("shutdown");
      founder.settings = { ...founder.settings, NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false" };
    }
    await this.start(this.machines);
    await this.untilServing(this.machines);
  }

  async start(machines: readonly Machine[]): Promise<void> {
    for (const machine of machines.filter(({ process }) => process === undefined)) {
      await machine.start();
      machine.process?.replicator.onEvent((event) => {
        if (event.kind !== "members" || this.arrangement !== "primary region") return;
        if (event.outgoing.length > 0 && siteOf(event.outgoing[0]) !== siteOf(event.voters[0]))
          this.world.tags.add("a switchover began");
        if (new Set(event.voters.map(siteOf)).size > 1)
          this.world.violate("mixture", `the voters are ${event.voters}`);
      });
    }
  }

  setCut(
    cut: boolean,
    side: readonly Machine[],
    others: readonly Machine[] = this.except(side),
  ): void {
    this.world.trace?.(`${cut ? "CUT" : "HEAL"} ${namesOf(side)} | ${namesOf(others)}`);
    for (const a of namesOf(side))
      for (const b of namesOf(others)) {
        this.network.setLink(a, b, { cut });
        this.network.setLink(b, a, { cut });
      }
  }

  #scheduleCall(): void {
    const { time, random, ledger } = this.world;
    time.after(random.between(1, 2 * CALL_INTERVAL_MS), () => {
      this.#scheduleCall();
      const running = this.loaded.filter(({ process }) => process !== undefined);
      if (running.length === 0 || this.journal.issued.length >= CALLS_MAX) return;
      void this.call(random.pick(running), random.chance(2, 3) ? ledger.nextId() : undefined);
    });
  }

  /** Writes and reads once through each node, without waiting. */
  probe(machines: readonly Machine[]): void {
    for (const machine of machines)
      for (const write of [this.world.ledger.nextId(), undefined]) void this.call(machine, write);
  }

  async call(machine: Machine, write: string | undefined): Promise<void> {
    const { journal } = this;
    const { process, name: node } = machine;
    if (process === undefined) return;
    const call = { write, node, startMs: this.nowMs };
    if (write !== undefined) journal.issued.push(write);
    try {
      const { replicator } = process;
      const outcome = await (write === undefined
        ? replicator.read("LEADER")
        : replicator.apply(increment(write), { requestId: write }));
      const order =
        "result" in outcome
          ? journal.orderOf(outcome.result)
          : Object.keys((process.store.storage as CounterMachine).state.counters);
      const began = this.recoveries.filter(({ term }) => term <= outcome.term);
      const era = began.sort((a, b) => b.term - a.term)[0]?.era ?? 0;
      journal.successes.push({ ...call, endMs: this.nowMs, order, era });
    } catch (error) {
      journal.failures.push({ ...call, endMs: this.nowMs, error: String(error) });
    }
  }

  /** Describes what keeps these nodes from full service under one of them. */
  async findProblem(machines: readonly Machine[]): Promise<string | undefined> {
    const leader = machines.find(({ isLeader }) => isLeader);
    if (leader?.process === undefined) return `none of ${namesOf(machines)} leads`;
    const { peers } = await leader.process.replicator.health();
    for (const { name, process, failure } of machines) {
      const health = await process?.replicator.health();
      if (!health?.healthy || health.leaderId !== leader.name)
        return `${name}: ${failure ?? health?.reason}`;
      const site = this.arrangement === "learners" ? "eu" : siteOf(leader.name);
      const role = this.arrangement === "voters" || siteOf(name) === site ? "follower" : "learner";
      const peer = peers.find(({ id }) => id === name);
      if (name !== leader.name && (peer?.role !== role || !peer.healthy || health.role !== role))
        return `${name} is no ${role}`;
    }
    return undefined;
  }

  async untilServing(machines: readonly Machine[]): Promise<void> {
    const problem = await this.world.waitOut(20_000, () => this.findProblem(machines));
    if (problem !== undefined) throw new Error(`no service: ${problem}`);
  }
}
