import { type JsonValue, type NodeId, toLogIndex, toTerm } from "../../pkg/base/index.ts";
import type { ReplicationError } from "../../pkg/replication/index.ts";
import type { Entry, PeerMessage } from "../../pkg/replication/ports/index.ts";
import { Verification } from "../../pkg/replication/verification/index.ts";
import { type Logger, noMetrics } from "../../pkg/runtime/index.ts";
import { createMemoryStorage, type Operation, type Storage } from "../../pkg/storage/index.ts";
import { Entries } from "../contract/entries.ts";
import { type SeededRandom, SimDisk, seededRandom, VirtualTime } from "../support/index.ts";
import { simSetAside } from "./support/sim-set-aside.ts";

type TestStorage = Storage & { recomputeDigest(): unknown };

export interface SimulationOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly intervalMs?: number;
  readonly setAsideBytesMax?: number;
  /** Percentage of requests and responses that are lost. */
  readonly lossPercent?: number;
  /** Opens a node's storage. Default: in memory. */
  readonly open?: (id: NodeId) => Promise<TestStorage>;
}

export interface LogLine {
  readonly node: NodeId;
  readonly event: string;
  readonly fields: Readonly<Record<string, unknown>>;
}

interface WorldNode {
  readonly id: NodeId;
  readonly storage: TestStorage;
  readonly verification: Verification;
  readonly disk: SimDisk;
  applied: number;
  applying: boolean;
  isDown: boolean;
}

/**
 * Several nodes apply one shared log at their own pace and run replica verification. There is no
 * Raft, so only verification is under test. A reference storage applies the same log without
 * faults; every replica must equal it in the end.
 */
export class VerificationSimulation {
  readonly time = new VirtualTime();
  readonly random: SeededRandom;
  readonly reference = createMemoryStorage();
  readonly nodes = new Map<NodeId, WorldNode>();
  readonly lines: LogLine[] = [];
  readonly log: Entry[] = [];
  readonly #options: SimulationOptions;
  readonly #commands = new Entries();
  #referenceIndex = 0;
  #lossPercent: number;
  leader = "n1" as NodeId;
  /** A successor is known at once, but leads only when it has applied the entry of its term. */
  #leadsFromMs = 0;

  private constructor(options: SimulationOptions) {
    this.#options = options;
    this.#lossPercent = options.lossPercent ?? 0;
    this.random = seededRandom(options.seed);
  }

  static async make(options: SimulationOptions): Promise<VerificationSimulation> {
    const simulation = new VerificationSimulation(options);
    for (let at = 1; at <= options.nodes; at += 1) await simulation.#add(`n${at}` as NodeId);
    return simulation;
  }

  async #add(id: NodeId): Promise<void> {
    const storage = (await this.#options.open?.(id)) ?? createMemoryStorage();
    const disk = new SimDisk({ time: this.time, random: this.random.fork(id) });
    const { intervalMs = 1_000 } = this.#options;
    const verification = new Verification(
      {
        stateMachine: storage,
        setAside: simSetAside(
          { stateMachine: storage, fileSystem: disk, clock: this.time, logger: this.#logger(id) },
          this.#options.setAsideBytesMax,
        ),
        fileSystem: disk,
        directory: "/found",
        clock: this.time,
        timers: this.time,
        logger: this.#logger(id),
        metrics: noMetrics,
        intervalMs,
      },
      this.#host(id),
    );
    const node = { id, storage, verification, disk, applied: 0, applying: false, isDown: false };
    this.nodes.set(id, node);
    verification.start();
    const tick = () => {
      verification.tick();
      this.time.after(100, tick);
    };
    tick();
  }

  node(id: string): WorldNode {
    return this.nodes.get(id as NodeId) as WorldNode;
  }

  #logger(id: NodeId): Logger {
    const logger: Logger = {
      log: (_level, event, _text, fields) =>
        void this.lines.push({ node: id, event, fields: fields ?? {} }),
      child: () => logger,
    };
    return logger;
  }

  #host(id: NodeId): ConstructorParameters<typeof Verification>[1] {
    return {
      self: id,
      members: () => ({ voters: [...this.nodes.keys()], learners: [], joint: false }),
      leads: () =>
        this.leader === id && !this.node(id).isDown && this.time.monotonicMs() >= this.#leadsFromMs,
      leader: () => this.leader,
      applied: () => toLogIndex(this.node(id).applied),
      append: ({ payload }) => void this.#append("marker", payload),
      connection: (to) => ({
        address: to,
        isConnected: () => true,
        close: async () => {},
        call: (message) => this.#call(id, to, message),
      }),
      sendSnapshot: async (to, snapshot) => {
        const chunks: Uint8Array[] = [];
        for await (const chunk of snapshot.chunks()) chunks.push(chunk);
        await snapshot.close();
        await this.#wait(this.random.between(1, 300));
        const { verification } = this.node(to);
        verification.acceptSnapshot({
          index: snapshot.position.index,
          chunks: async function* () {
            yield* chunks;
          },
          done: async () => {},
        });
        await this.#wait(this.random.between(1, 300));
      },
      handOver: () => {
        const others = [...this.nodes.values()].filter((one) => one.id !== id && !one.isDown);
        this.leader = this.random.pick(others).id;
        this.#leadsFromMs = this.time.monotonicMs() + 250;
      },
      isSnapshotWaiting: () => false,
      verifyAtLeader: (leader) => this.node(leader).verification.verify(),
      keepAtLeader: (leader, source) => this.node(leader).verification.keep(source, true),
      fail: (error) => {
        throw error;
      },
    };
  }

  #wait(ms: number): Promise<void> {
    return new Promise((resolve) => void this.time.after(ms, resolve));
  }

  /** Messages pass through JSON, so that nodes share no objects. */
  async #call(from: NodeId, to: NodeId, message: PeerMessage): Promise<PeerMessage> {
    const lost = () => this.random.chance(this.#lossPercent, 100);
    await this.#wait(this.random.between(1, 4));
    if (lost() || this.node(to).isDown || this.node(from).isDown) throw new Error("lost");
    const answer = await this.node(to).verification.handle(copyOf(message));
    await this.#wait(this.random.between(1, 4));
    if (lost()) throw new Error("lost");
    return copyOf(answer);
  }

  write(operations: readonly Operation[]): void {
    this.#append("command", this.#commands.command(operations).payload);
  }

  #append(kind: Entry["kind"], payload: Uint8Array): number {
    const index = toLogIndex(this.log.length + 1);
    this.log.push({ index, term: toTerm(1), kind, payload });
    for (const node of this.nodes.values()) this.#applySoon(node);
    return index;
  }

  #applySoon(node: WorldNode): void {
    if (node.applying || node.isDown || node.applied >= this.log.length) return;
    node.applying = true;
    this.time.after(this.random.between(0, 20) / 10, () => void this.#apply(node));
  }

  async #apply(node: WorldNode): Promise<void> {
    const upTo = node.applied + this.random.between(1, 16);
    const ahead = this.log.slice(node.applied, upTo);
    const at = ahead.findIndex(({ kind }) => kind === "marker");
    const entries = at < 0 ? ahead : ahead.slice(0, at + 1);
    const last = entries.at(-1) as Entry;
    await node.storage.applyBatch(entries);
    if (last.kind === "marker") await node.verification.atMarker(last);
    node.applied = last.index;
    node.applying = false;
    this.#applySoon(node);
  }

  /** Writes random operations to a few keys every few milliseconds, for `ms` milliseconds. */
  load(ms: number, keys = 30): void {
    const untilMs = this.time.monotonicMs() + ms;
    let value = 0;
    const next = () => {
      if (this.time.monotonicMs() >= untilMs) return;
      value += 1;
      const id = `k${this.random.below(keys)}`;
      const op = this.random.pick(["put", "put", "patch", "delete"]);
      if (op === "put") this.write([{ op: "put_node", id, labels: ["L"], properties: { value } }]);
      else if (op === "patch") this.write([{ op: "patch_node", id, properties: { [op]: value } }]);
      else this.write([{ op: "delete_node", id }]);
      this.time.after(this.random.between(1, 5), next);
    };
    next();
  }

  setDown(id: string, isDown: boolean): void {
    this.node(id).isDown = isDown;
    this.#applySoon(this.node(id));
  }

  loseNothing(): void {
    this.#lossPercent = 0;
  }

  /** Waits until every running node has applied the whole log. */
  async settled(): Promise<void> {
    const done = () =>
      [...this.nodes.values()].every((node) => node.isDown || node.applied === this.log.length);
    await this.time.runUntil(done, { ticksMax: 200_000 });
    await this.reference.applyBatch(this.log.slice(this.#referenceIndex));
    this.#referenceIndex = this.log.length;
  }

  async verify(at: NodeId = this.leader): Promise<{ readonly [name: string]: JsonValue }> {
    const pending = this.node(at).verification.verify();
    return (await this.time.run(pending, { ticksMax: 500_000 })) as never;
  }

  /** @returns `done`, or the error code */
  async reseed(node: string): Promise<string> {
    const pending = this.node(this.leader).verification.reseed(node as NodeId);
    const outcome = pending.then(
      () => "done",
      (error: ReplicationError) => error.code,
    );
    return this.time.run(outcome, { ticksMax: 500_000 });
  }

  /** The digests of the running nodes and of the reference storage. */
  async digests() {
    await this.settled();
    const right = await this.reference.digest();
    const found = [];
    for (const { id, storage, isDown } of this.nodes.values()) {
      if (isDown) continue;
      found.push({ id, kept: await storage.digest(), stored: await storage.recomputeDigest() });
    }
    return { right, found };
  }

  events(event: string): readonly LogLine[] {
    return this.lines.filter((line) => line.event === event);
  }

  refusal(id: string): ReplicationError | undefined {
    return this.node(id).verification.quarantine();
  }

  async close(): Promise<void> {
    for (const { storage } of this.nodes.values()) await storage.close();
  }
}

function copyOf(message: PeerMessage): PeerMessage {
  return JSON.parse(JSON.stringify(message)) as PeerMessage;
}
