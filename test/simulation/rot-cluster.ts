import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import {
  NO_POSITION,
  type NodeId,
  type Position,
  toLogIndex,
  toTerm,
} from "../../pkg/base/index.ts";
import { Scrubber } from "../../pkg/replication/driver/scrubber.ts";
import { ReplicationError } from "../../pkg/replication/index.ts";
import {
  damageText,
  type Entry,
  isValidContent,
  type PeerMessage,
  type SnapshotReader,
  StateMachineError,
} from "../../pkg/replication/ports/index.ts";
import type { IncomingSnapshot } from "../../pkg/replication/snapshot/index.ts";
import { ReplaceableState, Verification } from "../../pkg/replication/verification/index.ts";
import { type Logger, noMetrics } from "../../pkg/runtime/index.ts";
import { settle } from "../../pkg/simulation/settle.ts";
import {
  createMemoryStorage,
  type Operation,
  openSqliteStorage,
  type SqliteStorage,
} from "../../pkg/storage/index.ts";
import { Entries } from "../contract/entries.ts";
import { type SeededRandom, SimDisk, seededRandom, VirtualTime } from "../support/index.ts";
import { type Rot, rot } from "./rot.ts";
import { simSetAside } from "./support/sim-set-aside.ts";

/** Injected bugs that the checks must detect. Each disables one defence. */
export type InjectedBug = "no scrub" | "rows unchecked" | "corruption unreported";

export interface RotOptions {
  readonly seed: number;
  readonly mistake?: InjectedBug | undefined;
}

interface Member {
  readonly id: NodeId;
  readonly path: string;
  readonly disk: SimDisk;
  storage: SqliteStorage;
  state: ReplaceableState;
  verification: Verification;
  scrubbing: Scrubber;
  applied: number;
  applying: boolean;
  isDown: boolean;
  /** When the node's file was corrupted. */
  corruptedMs: number | undefined;
  /** Commands after this index may have read a stale page, caused by a lost write. */
  staleFrom: number | undefined;
  /** An earlier copy of the file, used to simulate lost writes. */
  earlier: Buffer | undefined;
}

/** Corruptions that only one defence each detects or repairs. */
const CORRUPTIONS = {
  rows: `UPDATE nodes SET properties = '{"value":"wrong"}'`,
  indexes: "DELETE FROM node_labels",
  history: "UPDATE applied SET effects = '[]'",
} as const;
export type Corruption = keyof typeof CORRUPTIONS;

/** Scrub interval, shortened from the default of 15 minutes. */
const SCRUB_MS = 1_000;
/** Time after a restart by which a scrub, which starts within 2 s, has finished. */
export const SCRUBBED_MS = 6_000;
const KEYS = 40;
/** Virtual time that passes between checks for real disk I/O in flight. */
const STEP_MS = 5;
/** Steps of virtual time allowed for all nodes to catch up. */
const CATCH_UP_STEPS = 100;

/**
 * Simulates bit rot on three real stores that apply one log, with scrubbing, repair and snapshot
 * transfer. Clients read continuously and compare each result with a model at the node's position.
 */
export class BitRotCluster {
  readonly time = new VirtualTime();
  readonly random: SeededRandom;
  readonly members = new Map<NodeId, Member>();
  readonly violations: string[] = [];
  /** The nodes' log output. */
  readonly lines: string[] = [];
  readonly #options: RotOptions;
  readonly #folder = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "rot-"));
  readonly #log: Entry[] = [];
  readonly #model = createMemoryStorage();
  /** The values of each key, with the index at which each was written. */
  readonly #history = new Map<string, { readonly index: number; readonly value: string }[]>();
  readonly #commands = new Entries();
  #leader = "n1" as NodeId;
  /** The logs are compacted up to this position. */
  #base: Position = NO_POSITION;
  #ended = false;
  /** Snapshot reads and writes in flight. */
  readonly #realIo = new Set<Promise<unknown>>();

  private constructor(options: RotOptions) {
    this.#options = options;
    this.random = seededRandom(options.seed);
  }

  static async make(options: RotOptions): Promise<BitRotCluster> {
    const cluster = new BitRotCluster(options);
    for (const name of ["n1", "n2", "n3"]) {
      const id = name as NodeId;
      const disk = new SimDisk({ time: cluster.time, random: cluster.random.fork(id) });
      const path = join(cluster.#folder, `${id}.db`);
      const opened = await cluster.#open(id, path, disk);
      const member = { id, path, disk, applied: 0, applying: false };
      const fresh = {
        isDown: false,
        corruptedMs: undefined,
        staleFrom: undefined,
        earlier: undefined,
      };
      cluster.members.set(id, { ...member, ...fresh, ...opened });
    }
    for (const { verification, scrubbing } of cluster.members.values()) {
      verification.start();
      if (options.mistake !== "no scrub") scrubbing.start();
    }
    cluster.#tick();
    return cluster;
  }

  /** Opens a store as a server does at startup. */
  async #open(id: NodeId, path: string, disk: SimDisk) {
    const { time } = this;
    const open = () => openSqliteStorage({ path, threads: "single" });
    const storage = await open().catch((error: unknown) => {
      if (!(error instanceof StateMachineError && error.code === "STORAGE_DAMAGED")) throw error;
      for (const side of ["", "-wal", "-shm"]) rmSync(`${path}${side}`, { force: true });
      return open();
    });
    const [snapshot, restore] = [storage.snapshot.bind(storage), storage.restore.bind(storage)];
    storage.snapshot = () => this.#withRealIo(snapshot());
    storage.restore = (chunks) => this.#withRealIo(restore(chunks));
    const logger: Logger = {
      log: (level, event, _text, fields) => {
        const at = Math.round(time.monotonicMs());
        if (level !== "debug") this.lines.push(`${at} ${id} ${event} ${JSON.stringify(fields)}`);
      },
      child: () => logger,
    };
    const setAside = simSetAside({ stateMachine: storage, fileSystem: disk, clock: time, logger });
    const keepState = setAside.keepState.bind(setAside);
    setAside.keepState = (isLost) => this.#withRealIo(keepState(isLost));
    const state = await ReplaceableState.open(storage, this.#base, logger, setAside);
    const ports = { clock: time, timers: time, logger, metrics: noMetrics };
    const verification = new Verification(
      {
        ...ports,
        setAside,
        stateMachine: state,
        fileSystem: disk,
        directory: "/found",
        intervalMs: 1_000,
      },
      this.#host(id),
    );
    const { mistake } = this.#options;
    const scrubbing = new Scrubber({
      ...ports,
      stateMachine: state,
      intervalMs: SCRUB_MS,
      onCorruption: (found) => {
        if (mistake !== "corruption unreported") verification.setCorruption(found);
      },
    });
    return { storage, state, verification, scrubbing };
  }

  /** Pauses virtual time during real disk I/O. */
  async #withRealIo<T>(work: Promise<T>): Promise<T> {
    this.#realIo.add(work);
    try {
      return await work;
    } finally {
      this.#realIo.delete(work);
    }
  }

  async advance(ms: number): Promise<void> {
    const untilMs = this.time.monotonicMs() + ms;
    while (this.time.monotonicMs() < untilMs) {
      while (this.#realIo.size > 0) {
        await Promise.allSettled(this.#realIo);
        await settle();
      }
      await this.time.advance(Math.min(STEP_MS, untilMs - this.time.monotonicMs()));
    }
  }

  #member(id: NodeId): Member {
    return this.members.get(id) as Member;
  }

  #tick(): void {
    if (this.#ended) return;
    for (const { verification, isDown } of this.members.values()) if (!isDown) verification.tick();
    this.time.after(100, () => this.#tick());
  }

  #host(id: NodeId): ConstructorParameters<typeof Verification>[1] {
    return {
      self: id,
      members: () => ({ voters: [...this.members.keys()], learners: [], joint: false }),
      leads: () => this.#leader === id && !this.#member(id).isDown,
      leader: () => this.#leader,
      applied: () => toLogIndex(this.#member(id).applied),
      append: ({ payload }) => void this.#append("marker", payload),
      connection: (to) => ({
        address: to,
        isConnected: () => true,
        close: async () => {},
        call: (message) => this.#call(id, to, message),
      }),
      sendSnapshot: (to, snapshot) => this.#sendSnapshot(to, snapshot),
      handOver: () => this.elect(id),
      isSnapshotWaiting: () => false,
      verifyAtLeader: async (leader) => this.#member(leader).verification.verify(),
      keepAtLeader: async (leader, source) => this.#member(leader).verification.keep(source, true),
      fail: (error) => this.violations.push(`${id} failed: ${String(error)}`),
    };
  }

  async #sendSnapshot(to: NodeId, snapshot: SnapshotReader): Promise<void> {
    const chunks: Uint8Array[] = [];
    const read = async () => {
      for await (const chunk of snapshot.chunks()) chunks.push(chunk);
      await snapshot.close();
    };
    await this.#withRealIo(read());
    await this.#wait(this.random.between(1, 200));
    // The transfer was checksummed, but the received file can still rot on disk.
    const last = chunks.at(-1);
    if (last !== undefined && this.random.chance(1, 8))
      rot(Buffer.from(last.buffer), "bit", this.random);
    const arrived: IncomingSnapshot = {
      index: snapshot.position.index,
      chunks: async function* () {
        yield* chunks;
      },
      done: async () => {},
    };
    this.#member(to).verification.acceptSnapshot(arrived);
    await this.#wait(this.random.between(1, 200));
  }

  #wait(ms: number): Promise<void> {
    return new Promise((resolve) => void this.time.after(ms, resolve));
  }

  async #call(from: NodeId, to: NodeId, message: PeerMessage): Promise<PeerMessage> {
    await this.#wait(this.random.between(1, 4));
    if (this.#member(to).isDown || this.#member(from).isDown) throw new Error("down");
    const response = await this.#member(to).verification.handle(
      JSON.parse(JSON.stringify(message)),
    );
    await this.#wait(this.random.between(1, 4));
    return JSON.parse(JSON.stringify(response)) as PeerMessage;
  }

  /** Elects another leader, possibly a corrupt node: elections do not consider data. */
  elect(but: NodeId = this.#leader): void {
    const others = [...this.members.values()].filter(({ id, isDown }) => id !== but && !isDown);
    if (others.length > 0) this.#leader = this.random.pick(others).id;
  }

  #append(kind: Entry["kind"], payload: Uint8Array): number {
    const index = toLogIndex(this.#log.length + 1);
    const entry = { index, term: toTerm(1), kind, payload };
    this.#log.push(entry);
    this.#model.applyBatch([entry]);
    for (const member of this.members.values()) this.#applySoon(member);
    return index;
  }

  async #write(op: Operation & { readonly id: string }): Promise<void> {
    const index = this.#append("command", this.#commands.command([op]).payload);
    const value = JSON.stringify(await this.#model.getNode(op.id, NO_POSITION)) ?? "none";
    const known = this.#history.get(op.id) ?? [];
    this.#history.set(op.id, [...known, { index, value }]);
  }

  #applySoon(member: Member): void {
    if (member.applying || member.isDown || member.applied >= this.#log.length) return;
    member.applying = true;
    this.time.after(this.random.between(1, 5), () => void this.#apply(member));
  }

  async #apply(member: Member): Promise<void> {
    const ahead = this.#log.slice(member.applied, member.applied + this.random.between(1, 16));
    const at = ahead.findIndex(({ kind }) => kind === "marker");
    const entries = at < 0 ? ahead : ahead.slice(0, at + 1);
    const last = entries.at(-1) as Entry;
    try {
      await member.state.applyBatch(entries);
      if (last.kind === "marker") await member.verification.atMarker(last);
    } catch (error) {
      member.applying = false;
      await this.#onApplyError(member, error);
      return;
    }
    member.applied = last.index;
    member.applying = false;
    this.#applySoon(member);
  }

  /** Mimics the driver: entries are reapplied after a rollback, and any other error is fatal. */
  async #onApplyError(member: Member, error: unknown): Promise<void> {
    if (member.isDown) return;
    if (error instanceof StateMachineError && error.code === "STORAGE_FULL") {
      member.applied = (await member.state.getWALPosition()).index;
      this.#applySoon(member);
      return;
    }
    this.violations.push(`${member.id} crashes, and would at every restart: ${String(error)}`);
  }

  /** Runs writes, and reads on every node, for `ms` milliseconds. */
  load(ms: number): void {
    const untilMs = this.time.monotonicMs() + ms;
    let value = 0;
    const next = async () => {
      if (this.time.monotonicMs() >= untilMs || this.#ended) return;
      value += 1;
      const id = `k${this.random.below(KEYS)}`;
      const kind = this.random.pick(["put", "patch", "patch", "delete"]);
      const labels = ["L"];
      if (kind === "put") await this.#write({ op: "put_node", id, labels, properties: { value } });
      else if (kind === "patch") await this.#write({ op: "patch_node", id, properties: { value } });
      else await this.#write({ op: "delete_node", id });
      for (const member of this.members.values()) await this.#read(member);
      this.time.after(this.random.between(10, 40), () => void next());
    };
    void next();
  }

  async #read(member: Member): Promise<void> {
    const { id, state, storage, scrubbing, verification, isDown, corruptedMs } = member;
    if (isDown || state.lost !== undefined) return;
    const key = `k${this.random.below(KEYS)}`;
    const { index } = await storage.getWALPosition();
    let seen: string;
    try {
      const node = await this.#readNode(storage, key);
      seen = JSON.stringify(node) ?? "none";
    } catch (error) {
      if (error instanceof ReplicationError && error.code === "STORAGE_FAILED") return;
      throw error;
    }
    const known = this.#history.get(key) ?? [];
    const expected = known.findLast((one) => one.index <= index)?.value ?? "none";
    if (seen === expected) return;
    const nowMs = this.time.monotonicMs();
    const what = `${id} answers ${seen} for ${key} at ${index}, not ${expected}`;
    // A stale row has a valid hash, so it and any update of it stay wrong until the next scrub.
    const { version = 0 } = seen === "none" ? {} : (JSON.parse(seen) as { version?: number });
    const isOfOld = member.staleFrom !== undefined && version > member.staleFrom;
    const isChanged = seen !== "none" && !isOfOld && !known.some(({ value }) => value === seen);
    if (isChanged) this.violations.push(`changed: ${what}`);
    else if (corruptedMs === undefined) this.violations.push(`spread: ${what}`);
    const looksHealthy =
      scrubbing.corruption === undefined && verification.quarantine() === undefined;
    if (looksHealthy && corruptedMs !== undefined && nowMs > corruptedMs + SCRUBBED_MS) {
      this.violations.push(`unnoticed since ${corruptedMs} ms, now ${nowMs}: ${what}`);
    }
  }

  async #readNode(storage: SqliteStorage, key: string): Promise<unknown> {
    if (this.#options.mistake !== "rows unchecked") return storage.getNode(key, NO_POSITION);
    const file = new Database(storage.path, { readonly: true });
    try {
      const sql = "SELECT id, labels, properties, version FROM nodes WHERE id = ?";
      const row = file.prepare(sql).get(key) as Record<string, string> | undefined;
      if (row === undefined) return undefined;
      const [labels, properties] = [JSON.parse(row.labels ?? ""), JSON.parse(row.properties ?? "")];
      return { id: row.id, labels, properties, version: row.version };
    } catch (error) {
      return `answers with ${String(error)}`;
    } finally {
      file.close();
    }
  }

  /** Whether the third node still has its data. Without it no replica could supply a repair. */
  isThirdIntact(...two: readonly NodeId[]): boolean {
    const third = [...this.members.values()].find(({ id }) => !two.includes(id));
    return third !== undefined && third.state.lost === undefined;
  }

  /** Saves a copy of the node's file, as the source of stale pages. */
  async saveEarlierFile(id: NodeId): Promise<void> {
    const member = this.#member(id);
    await this.#stop(member);
    member.earlier = readFileSync(member.path);
    await this.#start(member);
  }

  /** Stops the node, corrupts or deletes its file, and restarts it. */
  async corrupt(id: NodeId, kind: Rot | Corruption | "empty"): Promise<string> {
    const member = this.#member(id);
    await this.#stop(member);
    let done = "emptied";
    if (kind === "empty") {
      // Follows the runbook for a corrupt log. The peers' compacted entries are unavailable to it.
      const applied = [...this.members.values()].map((one) => one.applied);
      this.#base = { index: toLogIndex(Math.min(...applied)), term: toTerm(1) };
      if (this.#base.index === 0) this.#base = NO_POSITION;
      rmSync(member.path);
      member.corruptedMs = undefined;
    } else if (kind in CORRUPTIONS) {
      const file = new Database(member.path);
      file.exec(CORRUPTIONS[kind as Corruption]);
      file.close();
      done = kind;
      member.corruptedMs = this.time.monotonicMs();
    } else {
      const bytes = readFileSync(member.path);
      done = rot(bytes, kind as Rot, this.random, member.earlier);
      writeFileSync(member.path, bytes);
      member.corruptedMs = this.time.monotonicMs();
      if (kind === "old") member.staleFrom ??= member.applied;
    }
    await this.#start(member);
    return `${id}: ${done}`;
  }

  /** Virtual time is paused while files are closed and opened, which takes real time. */
  async #stop(member: Member): Promise<void> {
    member.isDown = true;
    if (this.#leader === member.id) this.elect();
    member.scrubbing.close();
    let isStill = false;
    const standstill = async () => {
      await member.verification.close();
      while (member.applying) await this.#wait(5);
      isStill = true;
    };
    void standstill();
    while (!isStill) await this.advance(5);
    await member.state.close();
  }

  async #start(member: Member): Promise<void> {
    Object.assign(member, await this.#open(member.id, member.path, member.disk));
    member.applied = (await member.state.getWALPosition()).index;
    member.isDown = false;
    member.verification.start();
    if (this.#options.mistake !== "no scrub") member.scrubbing.start();
    if (member.corruptedMs !== undefined) member.corruptedMs = this.time.monotonicMs();
    this.#applySoon(member);
  }

  /** Describes a node that is unhealthy or differs from the model; undefined if there is none. */
  async findUnhealthy(): Promise<string | undefined> {
    // A verification marker may have just been appended.
    const isBehind = () => [...this.members.values()].some((one) => one.applied < this.#log.length);
    for (let left = CATCH_UP_STEPS; left > 0 && isBehind(); left -= 1) await this.advance(STEP_MS);
    const expected = this.#model.digest();
    for (const { id, storage, scrubbing, verification } of this.members.values()) {
      const found = await storage.content?.check?.();
      const corruption =
        found === undefined || isValidContent(found) ? undefined : damageText(found);
      const problem = corruption ?? scrubbing.corruption ?? verification.quarantine()?.message;
      if (problem !== undefined) return `${id}: ${problem}`;
      const [kept, stored] = [await storage.digest(), await storage.recomputeDigest()];
      if (kept.position.index !== expected.position.index)
        return `${id} is at ${kept.position.index}`;
      for (const shards of [kept.shards, stored.shards]) {
        if (shards.some((sum, at) => sum !== expected.shards[at]))
          return `${id} differs from the model`;
      }
    }
    return undefined;
  }

  async close(): Promise<void> {
    this.#ended = true;
    for (const member of this.members.values()) await this.#stop(member);
    rmSync(this.#folder, { recursive: true });
  }
}
