import { runChecks } from "../../../pkg/admin/monitoring/health-checks.js";
import type { ReplicatorClient, ReplicatorEvent } from "../../../pkg/replication/index.js";
import { delay } from "../../../pkg/runtime/index.js";
import { SimWitness } from "../../../pkg/simulation/sim-witness.js";
import { WITNESS } from "../../../pkg/simulation/topology.js";
import { LEVEL_NEWEST } from "../../../pkg/storage/apply/format-level.js";
import type { Storage } from "../../../pkg/storage/index.js";
import { MemoryStorage } from "../../../pkg/storage/memory/memory-storage.js";
import { drainMicrotasks } from "../../harness/microtasks.js";
import { type SeededRandom, SimNetwork, VirtualTime } from "../../support/index.js";
import { SimNode } from "../../support/sim-node.js";
import { openRegionStore, type Store } from "../accidents/stores.js";
import { ApplicationThread } from "../support/application-thread.js";
import { withoutSyncs } from "../support/without-syncs.js";
import { configOf, type Layout } from "./layout.js";

export type Invariant =
  | "progress"
  | "readiness"
  | "traffic"
  | "linearizability"
  | "call order"
  | "read availability"
  | "deadline"
  | "leader tasks"
  | "planned stop"
  | "error";
export type Trace = (line: string) => void;

/** More than a run writes. The default allocates megabytes. */
const REMEMBERED_REQUESTS = 1_000;
const CHECK_LIMITS = { checkTimeoutMs: 1_000 };

/** A node with data. A region's store survives every crash; the others are rebuilt from the log. */
export class Member extends SimNode {
  readonly group: readonly string[];
  readonly #deployment: Deployment;
  regionStore: Store | undefined;
  storage!: Storage;
  replicator!: ReplicatorClient;
  /** Exists if the layout has threads. */
  thread!: ApplicationThread;
  isSuspended = false;
  /** True from a planned stop until the node is ready again. Its application makes no calls. */
  isRestarting = false;
  onStarted: (() => void) | undefined;

  constructor(name: string, group: readonly string[], deployment: Deployment) {
    super(name, deployment);
    this.group = group;
    this.#deployment = deployment;
  }

  get isRunning(): boolean {
    return this.system !== undefined && !this.isSuspended;
  }

  get isLeader(): boolean {
    return this.isRunning && this.replicator.isLeader();
  }

  async start(): Promise<void> {
    const { layout, time, random, trace, listeners } = this.#deployment;
    const clock = time.clock({ ratePpm: random.between(-20_000, 20_000) });
    this.spawn({ clock });
    this.storage = (this.regionStore?.storage as Storage) ?? new MemoryStorage(REMEMBERED_REQUESTS);
    const store = this.regionStore ? withoutSyncs(this.storage, LEVEL_NEWEST) : this.storage;
    if (layout.hasThreads) this.thread = new ApplicationThread(store, clock);
    const machine = this.thread ?? store;
    this.replicator = this.open(configOf(layout, this.group, this.name), machine, {
      log: (_level, event, message, fields) => {
        trace?.(`${this.name} ${event}: ${message} ${JSON.stringify(fields ?? {})}`);
        if (event === "snapshot_received")
          this.#deployment.snapshotBytes = Number(fields?.sizeBytes);
        if (event === "node_failed" || event === "replica_differs")
          this.#deployment.violate("error", `${this.name}: ${message}`);
      },
    });
    this.replicator.onEvent((event) => {
      for (const listener of listeners) listener(this, event);
    });
    await this.replicator.start();
    this.onStarted?.();
  }

  /** The verdict of `/readyz`. */
  async isReady(): Promise<boolean> {
    if (!this.isRunning) return false;
    const { replicator, storage } = this;
    const sources = { replicator, storage, timers: this.#deployment.time, limits: CHECK_LIMITS };
    return (await runChecks(["log", "disk", "leader"], sources)).every(({ ok }) => ok);
  }
}

/** The machines and the network of one run, and its findings. */
export class Deployment {
  readonly time = new VirtualTime({ settle: drainMicrotasks });
  readonly layout: Layout;
  readonly random: SeededRandom;
  readonly trace: Trace | undefined;
  readonly network: SimNetwork;
  readonly members: readonly Member[];
  readonly hosts: readonly (Member | SimWitness)[];
  readonly listeners = new Set<(member: Member, event: ReplicatorEvent) => void>();
  readonly violations: { readonly invariant: Invariant; readonly detail: string }[] = [];
  /** The faults so far, and how long writes took to resume where that was measured. */
  readonly faults: { readonly title: string; pauseMs?: number }[] = [];
  /** The host that was cut off for longer than the default timeout. */
  isolation: { readonly host: string; readonly fromMs: number } | undefined;
  /** The size of the last snapshot, which a deposed `async` primary needs to rejoin. */
  snapshotBytes = 0;

  constructor(layout: Layout, random: SeededRandom, trace?: Trace) {
    const { time } = this;
    this.layout = layout;
    this.random = random;
    this.trace = trace && ((line) => trace(`${time.monotonicMs().toFixed(0)} ${line}`));
    // Nothing reads the hash of the events, which costs CPU time for every byte.
    Object.assign(time.trace, { note: () => {}, noteBytes: () => {} });
    const defaults = { delayMsMax: random.pick([1, 5, 25]) };
    this.network = new SimNetwork({ time, random: random.fork("network"), defaults });
    this.members = layout.groups.flatMap((group) =>
      group.map((name) => new Member(name, group, this)),
    );
    const witnesses = layout.arbiter === "witness" ? [new SimWitness(WITNESS, this)] : [];
    this.hosts = [...witnesses, ...this.members];
  }

  /** Takes real time, so it must finish before virtual time runs. */
  async openStores(): Promise<void> {
    if (this.layout.mode !== "multi_region") return;
    for (const member of this.members)
      member.regionStore = await openRegionStore(new Map(), "nornicdb", this.time.clock());
  }

  membersOf(group: readonly string[]): readonly Member[] {
    return this.members.filter((member) => member.group === group);
  }

  violate(invariant: Invariant, detail: string): void {
    this.trace?.(`VIOLATION ${invariant}: ${detail}`);
    this.violations.push({
      invariant,
      detail: `${detail}; last fault: ${this.faults.at(-1)?.title}`,
    });
  }

  sleep(ms: number): Promise<void> {
    return delay(this.time, ms);
  }

  /** @returns false if the condition does not hold by the timeout */
  async waitFor(timeoutMs: number, holds: () => boolean | Promise<boolean>): Promise<boolean> {
    const startMs = this.time.monotonicMs();
    while (!(await holds())) {
      const waitedMs = this.time.monotonicMs() - startMs;
      if (waitedMs >= timeoutMs) return false;
      await this.sleep(Math.min(100 + waitedMs / 4, 500));
    }
    return true;
  }
}
