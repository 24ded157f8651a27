import { setTimeout as sleep } from "node:timers/promises";
import { type SeededRandom, seededRandom } from "../../support/index.ts";
import {
  type CheckReport,
  checkLinearizability,
  checkPresence,
  HistoryRecorder,
  type PresenceReport,
} from "../../support/linearizability/index.ts";
import {
  type Receipt,
  readNodes,
  type StoredNode,
  sendRead,
  sendWrite,
  type WriteReply,
  type WriteRequest,
} from "./http-calls.ts";
import type { RaftNode } from "./raft-cluster.ts";

const PAUSE_MS = 10;
const ATTEMPTS_MAX = 8;
const KEYS = 40;
const ELEMENT = "Element";
const REGISTER = "Register";

export interface ClientsOptions {
  readonly clients: number;
  /** The servers to use. After a failure a client moves to the next one. */
  readonly nodes: () => readonly RaftNode[];
  /** Percentages of the operations. The remainder adds elements to the set. */
  readonly mix?: { readonly write: number; readonly cas: number; readonly read: number };
  readonly keys?: number;
  readonly seed: number;
  /** Bytes of padding in each set element. */
  readonly padBytes?: number;
  /** Think time between two operations of a client. */
  readonly thinkMs?: number;
  /** Makes followers redirect writes instead of forwarding them. */
  readonly redirect?: boolean;
  /** Backoff after a failed request. */
  readonly pauseMs?: number;
}

/** Times are from the monotonic clock. */
export interface Acknowledgement {
  readonly atMs: number;
  readonly term: number;
}

/** An acknowledged write with its log position. */
export interface AcknowledgedWrite extends Acknowledgement, Receipt {
  readonly requestId: string;
  /** The node that responded. */
  readonly node: string;
  /** When the successful attempt was sent. */
  readonly sentMs: number;
}

/**
 * A concurrent workload on all nodes. Clients read, write, compare-and-set and delete registers,
 * whose history is checked for linearizability. They also add elements to a set, which must contain
 * every acknowledged element at the end. A write with an unknown outcome is retried on other nodes
 * with the same request id.
 */
export class Clients {
  readonly acknowledged = new Set<string>();
  readonly unknown = new Set<string>();
  readonly reasons = new Map<string, number>();
  lastAck: Acknowledgement = { atMs: 0, term: 0 };
  /** The longest interval between two acknowledgements since the caller last reset it. */
  longestGapMs = 0;
  acks = 0;
  padBytes: number;
  /** The latency of each acknowledged write, from its first attempt. The caller resets it. */
  latenciesMs: number[] = [];
  onAck: ((ack: Acknowledgement) => void) | undefined;
  /** Called for every acknowledged write. */
  onWrite: ((write: AcknowledgedWrite) => void) | undefined;
  #epoch: Epoch = { recorder: new HistoryRecorder(), number: 0 };
  readonly #options: ClientsOptions;
  readonly #mix: NonNullable<ClientsOptions["mix"]>;
  #isStopped = false;
  #running: Promise<unknown> = Promise.resolve();

  constructor(options: ClientsOptions) {
    this.#options = options;
    this.padBytes = options.padBytes ?? 0;
    this.#mix = options.mix ?? { write: 25, cas: 15, read: 35 };
  }

  start(): void {
    const { clients, seed } = this.#options;
    this.lastAck = { atMs: performance.now(), term: 0 };
    const random = seededRandom(seed);
    this.#running = Promise.all(
      Array.from({ length: clients }, (_, at) => this.#run(at, random.fork(`client ${at}`))),
    );
  }

  /** Resolves when no request is in flight. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  /** Switches to new keys, waits for the operations on the old keys, and checks their history. */
  async nextEpoch(waitMs = 30_000): Promise<CheckReport> {
    const recorder = this.#startEpoch();
    const untilMs = performance.now() + waitMs;
    while (recorder.open > 0 && performance.now() < untilMs) await sleep(PAUSE_MS);
    return checkLinearizability(recorder.history());
  }

  /**
   * Switches to new keys and cuts off the history of the old keys. @returns a function that checks
   * it
   */
  cutEpoch(): () => CheckReport {
    const history = this.#startEpoch().history();
    return () => checkLinearizability(history);
  }

  #startEpoch(): HistoryRecorder {
    const { recorder, number } = this.#epoch;
    this.#epoch = { recorder: new HistoryRecorder(), number: number + 1 };
    return recorder;
  }

  /** Marks acknowledged writes as lost in a failover. They must be absent from now on. */
  forget(requestIds: Iterable<string>): void {
    for (const id of requestIds) this.acknowledged.delete(id);
  }

  /** Reads a node's data: the result of the set check, and a string for comparing replicas. */
  async inspect(node: RaftNode): Promise<{ readonly set: PresenceReport; readonly all: string }> {
    const elements = await readNodes(node.pool, ELEMENT);
    const registers = await readNodes(node.pool, REGISTER);
    const { acknowledged, unknown } = this;
    const set = checkPresence({ acknowledged, unknown, found: elements.map(({ id }) => id) });
    const all = JSON.stringify([elements, registers].map((nodes) => nodes.map(idAndVersion)));
    return { set, all };
  }

  /** Resolves with the first acknowledgement of a write that was logged in a later term. */
  ackAfterTerm(term: number, withinMs = 60_000): Promise<Acknowledgement> {
    return new Promise((resolve, reject) => {
      const late = setTimeout(
        () => reject(new Error(`no write was acknowledged after term ${term}`)),
        withinMs,
      );
      this.onAck = (ack) => {
        if (ack.term <= term) return;
        clearTimeout(late);
        this.onAck = undefined;
        resolve(ack);
      };
    });
  }

  async #run(at: number, random: SeededRandom): Promise<void> {
    const client = new Client(`${this.#options.seed}.${at}`, at, random);
    while (!this.#isStopped) {
      const kind = random.below(100);
      const { write, cas, read } = this.#mix;
      if (kind < write) await this.#write(client);
      else if (kind < write + cas) await this.#cas(client);
      else if (kind < write + cas + read) await this.#read(client, this.#register(client));
      else await this.#add(client);
      const { thinkMs } = this.#options;
      if (thinkMs !== undefined) await sleep(thinkMs);
    }
  }

  #register({ random }: Client): Register {
    const { recorder, number } = this.#epoch;
    const { keys = KEYS, seed } = this.#options;
    return { recorder, key: `k${seed}-${number}-${random.below(keys)}` };
  }

  async #read(client: Client, { recorder, key }: Register) {
    const level = client.random.below(2) === 0 ? "LEADER" : "QUORUM";
    const pending = recorder.read(client.name, key);
    const reply = await sendRead(client.node(this.#options.nodes()).pool, key, level);
    if (reply.kind === "failed") {
      await this.#failed(client, `read ${reply.reason}`);
      pending.end(reply);
    } else pending.end(reply);
    return reply;
  }

  async #write(client: Client): Promise<void> {
    const { recorder, key } = this.#register(client);
    const isDelete = client.random.below(10) === 0;
    const value = client.nextId();
    const common = { id: key, requestId: value };
    if (isDelete) {
      const pending = recorder.delete(client.name, key);
      const reply = await this.#change(client, { ...common, method: "DELETE" });
      if (reply.kind === "done") pending.end({ ...done(reply), existed: true });
      else if (reply.kind === "absent") pending.end({ kind: "done", existed: false });
      else pending.end(toFailure(reply));
      client.ended(reply);
      return;
    }
    const body = { labels: [REGISTER], properties: { value } };
    const pending = recorder.write(client.name, key, value);
    const reply = await this.#change(client, { ...common, method: "PUT", body });
    pending.end(reply.kind === "done" ? done(reply) : toFailure(reply));
    client.ended(reply);
  }

  async #cas(client: Client): Promise<void> {
    const register = this.#register(client);
    const seen = await this.#read(client, register);
    const { recorder, key } = register;
    if (seen.kind === "failed") return;
    const value = client.nextId();
    const exists = seen.kind === "value";
    const headers: Record<string, string> = exists
      ? { "if-match": `"${seen.version}"` }
      : { "if-none-match": "*" };
    const expect = exists ? { version: seen.version } : { exists: false };
    const pending = recorder.cas(client.name, key, expect, value);
    const body = { labels: [REGISTER], properties: { value } };
    const write = { method: "PUT", id: key, requestId: value, headers, body } as const;
    const reply = await this.#change(client, write);
    if (reply.kind === "done") pending.end(done(reply));
    else if (reply.kind === "mismatch" || reply.kind === "absent") {
      pending.end({ kind: "mismatch" });
    } else pending.end(toFailure(reply));
    client.ended(reply);
  }

  async #add(client: Client): Promise<void> {
    const id = client.nextId();
    this.unknown.add(id);
    const pad = "x".repeat(this.padBytes);
    const body = { labels: [ELEMENT], properties: { value: id, pad } };
    const reply = await this.#change(client, { method: "PUT", id, requestId: id, body });
    if (reply.kind === "done") this.acknowledged.add(id);
    if (reply.kind !== "unknown") this.unknown.delete(id);
    client.ended(reply);
  }

  /**
   * Retries a write. Once an attempt may have been logged, only a definite response settles the
   * outcome.
   */
  async #change(client: Client, write: WriteRequest): Promise<WriteReply> {
    const { redirect = false } = this.#options;
    const givesUp = client.random.below(4) === 0;
    const startMs = performance.now();
    for (let attempt = 1; ; attempt += 1) {
      const node = client.node(this.#options.nodes());
      const sentMs = performance.now();
      const reply = await sendWrite(node.pool, { ...write, redirect });
      if (reply.kind !== "refused" && reply.kind !== "unknown") {
        if (reply.kind !== "done") return reply;
        const atMs = this.#acknowledge(reply.receipt.term, startMs);
        const { requestId } = write;
        this.onWrite?.({ ...reply.receipt, requestId, node: node.id, sentMs, atMs });
        return reply;
      }
      if (reply.kind === "unknown") client.isInDoubt = true;
      await this.#failed(client, `${reply.kind} ${reply.reason}`);
      const retries = client.isInDoubt && !givesUp && attempt < ATTEMPTS_MAX && !this.#isStopped;
      if (!retries) return { kind: client.isInDoubt ? "unknown" : "refused", reason: reply.reason };
    }
  }

  #acknowledge(term: number, startMs: number): number {
    const ack = { atMs: performance.now(), term };
    this.latenciesMs.push(ack.atMs - startMs);
    this.longestGapMs = Math.max(this.longestGapMs, ack.atMs - this.lastAck.atMs);
    this.lastAck = ack;
    this.acks += 1;
    this.onAck?.(ack);
    return ack.atMs;
  }

  async #failed(client: Client, reason: string): Promise<void> {
    this.reasons.set(reason, (this.reasons.get(reason) ?? 0) + 1);
    client.moveOn();
    await sleep(this.#options.pauseMs ?? PAUSE_MS);
  }
}

/** A set of keys whose history is checked as a unit. */
interface Epoch {
  readonly recorder: HistoryRecorder;
  readonly number: number;
}

interface Register {
  readonly recorder: HistoryRecorder;
  readonly key: string;
}

function idAndVersion({ id, version }: StoredNode): string {
  return `${id} ${version}`;
}

class Client {
  isInDoubt = false;
  #nodeIndex: number;
  #incarnation = 0;
  #calls = 0;
  readonly #id: string;
  readonly random: SeededRandom;

  constructor(id: string, at: number, random: SeededRandom) {
    this.#id = id;
    this.#nodeIndex = at;
    this.random = random;
  }

  /** The process name in the history. It changes after an operation that may still be in flight. */
  get name(): string {
    return `c${this.#id}.${this.#incarnation}`;
  }

  nextId(): string {
    this.#calls += 1;
    return `c${this.#id}-${this.#calls}`;
  }

  node(nodes: readonly RaftNode[]): RaftNode {
    return nodes[this.#nodeIndex % nodes.length] as RaftNode;
  }

  moveOn(): void {
    this.#nodeIndex += 1;
  }

  ended(reply: WriteReply): void {
    if (reply.kind === "unknown") this.#incarnation += 1;
    this.isInDoubt = false;
  }
}

function done({ version }: { readonly version: number | undefined }) {
  return { kind: "done", version } as const;
}

function toFailure(reply: WriteReply) {
  if (reply.kind === "refused" || reply.kind === "unknown") return reply;
  throw new Error(`an unconditional write returned ${reply.kind}`);
}
