import { NodeArchive } from "../../../../pkg/backup/archive/node-archive.ts";
import {
  Archiver,
  type ArchiveSchedule,
  type ArchiveSource,
  BackupError,
  type ObjectStore,
  Repository,
} from "../../../../pkg/backup/index.ts";
import { ClaimFile } from "../../../../pkg/backup/ownership/claim-file.ts";
import { grantOf, requestHandover } from "../../../../pkg/backup/ownership/request-handover.ts";
import { delay, type Logger } from "../../../../pkg/runtime/index.ts";
import type { NodeTime } from "../../../../pkg/simulation/node-time.ts";
import type { MemoryBucket } from "../../../support/backup/memory-bucket.ts";
import { type SeededRandom, SimDisk, type VirtualTime } from "../../../support/index.ts";
import { ListNode } from "./list-node.ts";

export interface World {
  readonly time: VirtualTime;
  readonly random: SeededRandom;
  readonly bucket: MemoryBucket;
  readonly schedule: ArchiveSchedule;
  readonly runsUserCode: boolean;
  trace(text: string): void;
  onStored(by: Instance, name: string): void;
  onAcknowledged(by: Instance, value: string): void;
  onCleanStop(instance: Instance): void;
  /** The instance has stopped or cannot reach the store, and may take this long to notice more. */
  onCutOff(instance: Instance, forMs: number): void;
}

/** Affects the next request that matches. A stalled request takes effect late, even after a crash. */
export interface Trap {
  readonly pattern: RegExp;
  readonly fault: "fail" | "lose response" | "stall" | "crash" | "crash and stall";
  readonly stallMs: number;
}

/** One disk, and the process on it: the production backup code around a `ListNode`. */
export class Instance {
  readonly node = new ListNode();
  readonly events: string[] = [];
  readonly name: string;
  phase: "restoring" | "starting" | "serving" | "stopping" | "stopped" | "discarded" = "restoring";
  latencyMs = 20;
  /** Without jitter, every request takes the whole latency. */
  hasJitter = true;
  outage = { pattern: /./, untilMs: 0 };
  trap: Trap | undefined;
  stalledUntilMs = 0;
  archive: NodeArchive | undefined;
  readonly #world: World;
  readonly #disk: SimDisk;
  #time: NodeTime;
  #held = 0;
  readonly #logger: Logger = {
    log: (_, event, text) => {
      this.events.push(event);
      this.#world.trace(`${this.name} ${event}: ${text}`);
    },
    child: () => this.#logger,
  };

  constructor(world: World, name: string) {
    this.#world = world;
    this.name = name;
    this.#disk = new SimDisk(world);
    this.#time = world.time.clock();
  }

  #deps() {
    const { random } = this.#world;
    const repository = new Repository(this.#connect(), undefined, random);
    const file = new ClaimFile(this.#disk, "/replication", "bucket");
    return {
      repository,
      file,
      random,
      clock: this.#time,
      timers: this.#time,
      logger: this.#logger,
    };
  }

  #newId(): string {
    return Buffer.from(this.#world.random.bytes(8)).toString("hex");
  }

  /** Starts on the empty disk. */
  async deploy(restoreMs = 0): Promise<void> {
    const deps = this.#deps();
    try {
      const granted = await requestHandover(deps).catch(() => undefined);
      const { catalog, claim } = granted ?? grantOf(await deps.repository.catalog(), undefined);
      await delay(deps.timers, restoreMs);
      await this.node.restoreFrom(catalog, deps.repository, this.#newId(), deps.clock.wallMs());
      await deps.file.write(claim);
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      this.#world.trace(`${this.name} does not start: ${error}`);
      return this.kill();
    }
    await this.start();
  }

  async start(): Promise<void> {
    const { schedule, runsUserCode, time } = this.#world;
    const { node } = this;
    this.#world.trace(`${this.name} starts at ${node.entries.length}`);
    this.phase = "starting";
    this.#time = time.clock();
    this.#held = 0;
    node.begin(this.#newId());
    const { file, ...ports } = this.#deps();
    const deps = { ...ports, ...schedule, schedule, runsUserCode };
    const view = { term: node.term, isLeader: true };
    const startArchiver = (source: ArchiveSource) => {
      const archiver = new Archiver({
        ...deps,
        source,
        origin: { clusterId: "nornicdb", nodeId: "a", model: "list" },
        modifiedAt: -1,
        restoredFrom: node.restoredFrom,
        claimant: { id: this.name, file },
      });
      archiver.start();
      return Object.assign(archiver, { close: () => {} });
    };
    const applied = () => node.getWALPosition();
    this.archive = new NodeArchive({
      ...deps,
      host: { view: () => view, applied, isDrained: () => this.#held === 0 },
      log: node,
      stateMachine: node,
      history: node,
      completionFile: { read: () => undefined, write: () => {} },
      warnings: [],
      formatLevel: () => undefined,
      startedEmpty: node.entries.length === 0,
      requiresOwnership: true,
      claimFile: file,
      startArchiver,
    } as never);
    this.archive.leadershipChanged(view as never);
    const mayAcceptUnchecked = file.read() === undefined;
    const beganMs = time.monotonicMs();
    await this.archive.start();
    const { error, ownership } = this.archive.health();
    const isUnchecked =
      (error !== null && ownership !== "refused") || time.monotonicMs() >= beganMs + 5_000;
    if (mayAcceptUnchecked && isUnchecked) this.#world.onCutOff(this, 0);
    this.phase = "serving";
  }

  /** As `ReplicationNode` appends a write. Never resolves if the process dies. */
  write(value: string): Promise<boolean> {
    const { archive, node } = this;
    if (this.phase !== "serving" || archive === undefined) return Promise.resolve(false);
    return new Promise((resolve) => {
      const append = (): void => {
        this.#held -= 1;
        const isAccepted = this.phase === "serving" && !archive.writeRefusal();
        resolve(isAccepted);
        if (!isAccepted) return;
        node.entries.push([node.term, value]);
        this.#world.onAcknowledged(this, value);
      };
      this.#held += 1;
      if (archive.holdsWrites) archive.activate(append);
      else append();
    });
  }

  /** @returns whether the stop was clean. It then leaves no excuse for a lost write. */
  async stop(): Promise<boolean> {
    this.#world.trace(`${this.name} stops`);
    this.phase = "stopping";
    const hasFailed = await this.archive?.stop(6_000).catch(() => true);
    if (hasFailed) this.#world.onCutOff(this, 0);
    else this.#world.onCleanStop(this);
    this.#exit();
    return !hasFailed;
  }

  kill(): void {
    this.#world.trace(`${this.name} is killed`);
    this.#world.onCutOff(this, 0);
    this.#exit();
  }

  #exit(): void {
    this.phase = this.archive === undefined ? "discarded" : "stopped";
    this.#time.halt();
    this.#disk.kill();
  }

  cutOff(forMs: number, pattern = /./): void {
    this.#world.trace(`${this.name} is refused ${pattern} for ${forMs} ms`);
    this.outage = { pattern, untilMs: this.#world.time.monotonicMs() + forMs };
    this.#world.onCutOff(this, forMs);
  }

  #connect(): ObjectStore {
    const world = this.#world;
    const { time, random, bucket } = world;
    const timers = this.#time;
    const unavailable = () => new BackupError("BACKUP_UNAVAILABLE", "access denied", "retry");
    let lostResponse: string | undefined;
    const drawLatencyMs = () => (this.hasJitter ? random.below(this.latencyMs) : this.latencyMs);
    const intercept = async (phase: string, request: string): Promise<void> => {
      if (phase === "response") {
        if (request.startsWith("PUT")) world.onStored(this, request.slice(4));
        await delay(timers, drawLatencyMs());
        if (request !== lostResponse) return;
        lostResponse = undefined;
        throw unavailable();
      }
      const { fault = "", stallMs = 0 } = this.#spring(request) ?? {};
      const isRefused =
        time.monotonicMs() < this.outage.untilMs && this.outage.pattern.test(request);
      if (fault === "lose response") lostResponse = request;
      if (fault.endsWith("stall"))
        this.stalledUntilMs = Math.max(this.stalledUntilMs, time.monotonicMs() + stallMs);
      if (fault === "stall") world.onCutOff(this, stallMs);
      if (fault.startsWith("crash")) this.kill();
      if (isRefused || fault === "fail") {
        await delay(timers, this.latencyMs);
        throw unavailable();
      }
      // The delay of a read's request is equivalent to that of the previous response.
      if (fault.endsWith("stall")) await delay(time, stallMs);
      else if (request.startsWith("PUT")) await delay(time, drawLatencyMs());
    };
    const missing = new BackupError("BACKUP_MISSING", "an object is missing", "");
    return bucket.connect(intercept, () => missing);
  }

  #spring(request: string): Trap | undefined {
    const { trap } = this;
    if (!trap?.pattern.test(request)) return undefined;
    this.#world.trace(`${this.name} ${trap.fault} (${trap.stallMs} ms) at ${request}`);
    this.trap = undefined;
    return trap;
  }
}
