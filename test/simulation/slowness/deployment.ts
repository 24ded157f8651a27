import type { ReplicatorClient, ReplicatorEvent } from "../../../pkg/replication/index.ts";
import { delay } from "../../../pkg/runtime/index.ts";
import { SimWitness } from "../../../pkg/simulation/sim-witness.ts";
import { WITNESS } from "../../../pkg/simulation/topology.ts";
import type { Storage } from "../../../pkg/storage/index.ts";
import { drainMicrotasks } from "../../harness/microtasks.ts";
import { type SeededRandom, SimNetwork, VirtualTime } from "../../support/index.ts";
import { SimNode } from "../../support/sim-node.ts";
import { openRegionStore, type Store } from "../accidents/stores.ts";
import { ApplicationThread } from "../support/application-thread.ts";
import { streamOf } from "../support/surviving-storage.ts";
import { withoutSyncs } from "../support/without-syncs.ts";
import type { Layout } from "./layout.ts";
import * as current from "./release.ts";

export type Release = typeof current;
export const CURRENT: Release = current;
export type Host = Member | Witness;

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
const REMEMBERED_REQUESTS = 4_000;
const CHECK_LIMITS = { checkTimeoutMs: 1_000 };

/**
 * A node with data. A region's store survives every crash; the others are rebuilt from their last
 * snapshot and the log.
 */
export class Member extends SimNode {
  readonly group: readonly string[];
  readonly #deployment: Deployment;
  regionStore: Store | undefined;
  storage!: Storage;
  replicator!: ReplicatorClient;
  /** Exists if the layout has threads. */
  thread!: ApplicationThread;
  /** The chunks of the last snapshot that the memory store has restored. */
  snapshot: readonly Uint8Array[] | undefined;
  isSuspended = false;
  /** When the last stall ended. */
  resumedAtMs = -Infinity;
  /** True from a planned stop until the node is ready again. Its application makes no calls. */
  isRestarting = false;
  onStarted: (() => void) | undefined;

  constructor(name: string, group: readonly string[], deployment: Deployment) {
    super(name, deployment);
    this.group = group;
    this.#deployment = deployment;
  }

  get release(): Release {
    return this.#deployment.releaseOf(this);
  }

  get isRunning(): boolean {
    return this.system !== undefined && !this.isSuspended;
  }

  get isLeader(): boolean {
    return this.isRunning && this.replicator.isLeader();
  }

  async start(): Promise<void> {
    const { layout, time, random, trace, listeners } = this.#deployment;
    const { configOf, LEVEL_NEWEST, MemoryStorage, SimNode } = this.release;
    trace?.(`START ${this.name} with format levels up to ${LEVEL_NEWEST}`);
    const clock = time.clock({ ratePpm: random.between(-20_000, 20_000) });
    this.spawn({ clock });
    this.storage = (this.regionStore?.storage as Storage) ?? new MemoryStorage(REMEMBERED_REQUESTS);
    if (!this.regionStore) {
      if (this.snapshot) await this.storage.restore(streamOf(this.snapshot));
      this.#keepSnapshots();
    }
    const store = this.regionStore ? withoutSyncs(this.storage, LEVEL_NEWEST) : this.storage;
    if (layout.hasThreads) this.thread = new ApplicationThread(store, clock);
    const machine = this.thread ?? store;
    const config = configOf(layout, this.group, this.name);
    this.replicator = SimNode.prototype.open.call(this, config, machine, {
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

  /** A restore is durable, because the node then discards the log before it. */
  #keepSnapshots(): void {
    const restore = this.storage.restore.bind(this.storage);
    this.storage.restore = async (chunks) => {
      const snapshot: Uint8Array[] = [];
      for await (const chunk of chunks) snapshot.push(chunk);
      const position = await restore(streamOf(snapshot));
      this.snapshot = snapshot;
      return position;
    };
  }

  /** The verdict of `/readyz`. */
  async isReady(): Promise<boolean> {
    if (!this.isRunning) return false;
    const { replicator, storage } = this;
    const sources = { replicator, storage, timers: this.#deployment.time, limits: CHECK_LIMITS };
    const checks = await this.release.runChecks(["log", "disk", "leader"], sources);
    return checks.every(({ ok }) => ok);
  }

  /** Opens a region's store in this member's release, from the files of the last one. */
  async openStore(): Promise<void> {
    const files = (await this.regionStore?.files(false)) ?? new Map();
    await this.regionStore?.dispose();
    this.regionStore = await openRegionStore(
      files,
      "nornicdb",
      this.#deployment.time.clock(),
      (options) =>
        this.release.openRegionStorage({ ...options, rememberedRequestsMax: REMEMBERED_REQUESTS }),
    );
  }
}

class Witness extends SimWitness {
  readonly #deployment: Deployment;

  constructor(deployment: Deployment) {
    super(WITNESS, deployment);
    this.#deployment = deployment;
  }

  override start(): Promise<void> {
    return this.#deployment.releaseOf(this).SimWitness.prototype.start.call(this);
  }
}

/** The machines and the network of one run, and its findings. */
export class Deployment {
  /** Work that takes real time, during which virtual time stands still. */
  #realWork: Promise<void> | undefined;
  readonly time = new VirtualTime({ settle: () => this.#realWork ?? drainMicrotasks() });
  readonly layout: Layout;
  readonly random: SeededRandom;
  readonly trace: Trace | undefined;
  readonly network: SimNetwork;
  readonly members: readonly Member[];
  readonly hosts: readonly Host[];
  /** The hosts that do not run this checkout. */
  readonly releases = new Map<Host, Release>();
  readonly listeners = new Set<(member: Member, event: ReplicatorEvent) => void>();
  readonly violations: { readonly invariant: Invariant; readonly detail: string }[] = [];
  /** The faults so far, and how long writes took to resume where that was measured. */
  readonly faults: { readonly title: string; pauseMs?: number }[] = [];
  /** The host that was cut off for longer than the default timeout. */
  isolation: { readonly host: string; readonly fromMs: number } | undefined;
  /** When a host was first stopped on purpose although its group could not spare it. */
  downtimeFromMs = Infinity;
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
    const witnesses = layout.arbiter === "witness" ? [new Witness(this)] : [];
    this.hosts = [...witnesses, ...this.members];
  }

  /** Takes real time, so it must finish before virtual time runs. */
  async openStores(): Promise<void> {
    if (this.layout.mode !== "multi_region") return;
    for (const member of this.members) await member.openStore();
  }

  releaseOf(host: Host): Release {
    return this.releases.get(host) ?? CURRENT;
  }

  /** Replaces the program of a stopped host with this checkout. */
  async upgrade(host: Host): Promise<void> {
    this.releases.delete(host);
    if (!(host instanceof Member) || host.regionStore === undefined) return;
    await new Promise<void>((resolve, reject) =>
      this.time.soon(() => {
        this.#realWork = host
          .openStore()
          .then(resolve, reject)
          .then(() => {
            this.#realWork = undefined;
            return drainMicrotasks();
          });
      }),
    );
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
