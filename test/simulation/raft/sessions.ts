import { NO_POSITION, type Position, type RequestId } from "../../../pkg/base/index.ts";
import { ReplicationError } from "../../../pkg/replication/index.ts";
import { delay } from "../../../pkg/runtime/index.ts";
import { encodeOperations, type Operation } from "../../../pkg/storage/index.ts";
import type { SeededRandom, VirtualTime } from "../../support/index.ts";
import { HistoryRecorder } from "../../support/linearizability/index.ts";
import type { NodeProcess } from "./machine.ts";
import type { StateChecker } from "./state-checker.ts";
import type { Swarm } from "./swarm.ts";
import type { Violations } from "./violation.ts";

export interface SessionDeps {
  readonly time: VirtualTime;
  readonly random: SeededRandom;
  readonly swarm: Swarm;
  readonly violations: Violations;
  readonly state: StateChecker;
  /** The nodes that a client can reach, running or starting. */
  readonly processes: () => readonly NodeProcess[];
}

/** The final outcome of a request across all its attempts. */
type RequestOutcome =
  | { readonly kind: "done"; readonly index: number; readonly value: unknown }
  | { readonly kind: "result"; readonly code: string }
  | { readonly kind: "refused"; readonly reason: string }
  | { readonly kind: "unknown"; readonly reason: string };

interface Failure {
  /** Empty if no node responded. */
  readonly code: string;
  readonly reason: string;
  /** The request may have taken effect, or still may. */
  readonly maybe: boolean;
}

const ATTEMPTS_MAX = 5;
/** Error codes from the state machine. All others come from replication. */
const RESULTS: ReadonlySet<string> = new Set(["VERSION_MISMATCH", "NOT_FOUND"]);

/**
 * Clients that write, compare-and-set, delete and read, retry on other nodes, and record a history.
 */
export class Sessions {
  readonly history = new HistoryRecorder();
  readonly acknowledged = new Set<string>();
  readonly unknown = new Set<string>();
  readonly #deps: SessionDeps;
  #over = false;
  #requests = 0;
  bookmarkReads = 0;
  retries = 0;
  readonly #running: Promise<void>[] = [];

  constructor(deps: SessionDeps) {
    this.#deps = deps;
  }

  start(): void {
    const { swarm } = this.#deps;
    for (let number = 1; number <= swarm.sessions; number += 1) {
      this.#running.push(this.#run(number));
    }
  }

  /** Resolves when every session has finished its last operation. */
  async stop(): Promise<void> {
    this.#over = true;
    await Promise.all(this.#running);
  }

  async #run(number: number): Promise<void> {
    const { time, random, swarm } = this.#deps;
    const session = new Session(this, this.#deps, `c${number}`, random.fork(`session-${number}`));
    while (!this.#over) {
      await delay(time, random.below(swarm.thinkMsMax + 1));
      await session.operation();
    }
  }

  nextRequest(): string {
    this.#requests += 1;
    return `r${this.#requests}`;
  }

  /** A final write that checks liveness. */
  async probe(): Promise<boolean> {
    const session = new Session(this, this.#deps, "probe", this.#deps.random.fork("probe"));
    return session.write("probe");
  }
}

class Session {
  readonly #sessions: Sessions;
  readonly #deps: SessionDeps;
  readonly #random: SeededRandom;
  #name: string;
  #renamed = 0;
  #bookmark: Position = NO_POSITION;
  /** Versions that this session has seen, by key. */
  readonly #seen = new Map<string, number>();

  constructor(sessions: Sessions, deps: SessionDeps, name: string, random: SeededRandom) {
    this.#sessions = sessions;
    this.#deps = deps;
    this.#name = name;
    this.#random = random;
  }

  async operation(): Promise<void> {
    const random = this.#random;
    const key = `k${random.below(this.#deps.swarm.keys)}`;
    const kind = random.below(20);
    if (kind < 7) await this.write(key);
    else if (kind < 10) await this.#compareAndSet(key);
    else if (kind < 11) await this.#delete(key);
    else if (kind < 17) await this.#read(key, random.chance(1, 2) ? "LEADER" : "QUORUM");
    else await this.#readOwn();
  }

  /** @returns true when it was acknowledged */
  async write(key: string): Promise<boolean> {
    const request = this.#sessions.nextRequest();
    const pending = this.#sessions.history.write(this.#name, key, request);
    const outcome = await this.#apply(request, [this.#put(key, request), this.#mark(request)]);
    if (outcome.kind === "done") {
      pending.end({ kind: "done", version: this.#versionOf(outcome.value) });
    } else if (outcome.kind === "result") {
      this.#deps.violations.add(`write ${request} had the result ${outcome.code}`);
      pending.end({ kind: "unknown", reason: outcome.code });
    } else pending.end(outcome);
    this.#renameAfterUnknown(outcome);
    return outcome.kind === "done";
  }

  async #compareAndSet(key: string): Promise<void> {
    const request = this.#sessions.nextRequest();
    const version = this.#seen.get(key);
    const expect = version === undefined ? { exists: this.#random.chance(1, 2) } : { version };
    const pending = this.#sessions.history.cas(this.#name, key, expect, request);
    const put = { ...this.#put(key, request), if: expect };
    const outcome = await this.#apply(request, [put, this.#mark(request)]);
    this.#seen.delete(key);
    if (outcome.kind === "done") {
      pending.end({ kind: "done", version: this.#versionOf(outcome.value) });
    } else if (outcome.kind === "result") pending.end({ kind: "mismatch" });
    else pending.end(outcome);
    this.#renameAfterUnknown(outcome);
  }

  async #delete(key: string): Promise<void> {
    const request = this.#sessions.nextRequest();
    const pending = this.#sessions.history.delete(this.#name, key);
    const outcome = await this.#apply(request, [
      { op: "delete_node", id: key },
      this.#mark(request),
    ]);
    if (outcome.kind === "done") pending.end({ kind: "done", existed: true });
    else if (outcome.kind === "result") pending.end({ kind: "done", existed: false });
    else pending.end(outcome);
    this.#renameAfterUnknown(outcome);
  }

  async #read(key: string, level: "LEADER" | "QUORUM"): Promise<void> {
    const pending = this.#sessions.history.read(this.#name, key);
    const found = await this.#query(async (process) => {
      const position = await process.client.read(level);
      return storageOf(process).getNode(key, position);
    });
    if (found.kind === "failed") pending.end(found);
    else if (found.value === undefined) pending.end({ kind: "absent" });
    else {
      const { properties, version } = found.value;
      this.#seen.set(key, version);
      pending.end({ kind: "value", value: properties.value as string, version });
    }
  }

  /** Checks read-your-writes with a bookmark at level ONE, on any node. */
  async #readOwn(): Promise<void> {
    const after = this.#bookmark;
    const own = this.#lastOwn;
    if (own === undefined) return;
    const found = await this.#query(async (process) => {
      const position = await process.client.read("ONE", { after });
      return { position, node: await storageOf(process).getNode(own, position) };
    });
    if (found.kind === "failed") return;
    this.#sessions.bookmarkReads += 1;
    const { position, node } = found.value;
    const { violations } = this.#deps;
    if (position.index < after.index) violations.add(`${this.#name} read before its bookmark`);
    if (node === undefined) violations.add(`${this.#name} does not see its own write ${own}`);
    if (position.index > this.#bookmark.index) this.#bookmark = position;
  }

  #lastOwn: string | undefined;

  #put(key: string, value: string) {
    const ballast = "x".repeat(this.#random.below(this.#deps.swarm.paddingBytesMax + 1));
    return { op: "put_node", id: key, properties: { value, ballast } } as const;
  }

  /** A marker node written with each change, to check at the end that the change took effect. */
  #mark(request: string) {
    return { op: "put_node", id: `mark/${request}`, properties: {} } as const;
  }

  #versionOf(value: unknown): number {
    return (value as readonly { readonly version: number }[])[0]?.version ?? 0;
  }

  /**
   * After an unknown outcome the client takes a new name, since its operation stays open in the
   * history.
   */
  #renameAfterUnknown(outcome: RequestOutcome): void {
    if (outcome.kind !== "unknown") return;
    this.#renamed += 1;
    this.#name = `${this.#name.split("/")[0]}/${this.#renamed}`;
  }

  async #apply(request: string, operations: readonly Operation[]): Promise<RequestOutcome> {
    const outcome = await this.#attempts(request, operations);
    const { acknowledged, unknown } = this.#sessions;
    if (outcome.kind === "done") {
      acknowledged.add(request);
      this.#lastOwn = `mark/${request}`;
      if (this.#deps.state.applied.get(request) === undefined) {
        this.#deps.violations.add(`${request} was acknowledged but no node applied it`);
      }
    } else if (outcome.kind === "unknown") unknown.add(request);
    else if (outcome.kind === "refused") {
      this.#deps.state.refused.set(request, outcome.reason);
      const index = this.#deps.state.applied.get(request);
      if (index !== undefined) {
        this.#deps.violations.add(`${request} is at ${index} and was refused: ${outcome.reason}`);
      }
    }
    return outcome;
  }

  async #attempts(request: string, operations: readonly Operation[]): Promise<RequestOutcome> {
    const { swarm, time } = this.#deps;
    const command = { ...encodeOperations(operations), requestId: request as RequestId };
    const timeoutMs = this.#random.between(1, 4) * swarm.timing.electionMs;
    let maybe = false;
    let reason = "";
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
      if (attempt > 1) {
        this.#sessions.retries += 1;
        await delay(time, this.#random.below(swarm.timing.electionMs));
      }
      const response = await this.#once(({ client }) => client.apply(command, { timeoutMs }));
      if ("value" in response) {
        const { index, term, result } = response.value;
        if (index > this.#bookmark.index) this.#bookmark = { index, term };
        return { kind: "done", index, value: result };
      }
      reason = response.reason;
      if (RESULTS.has(response.code)) return { kind: "result", code: response.code };
      maybe ||= response.maybe;
      if (!maybe && this.#random.chance(1, 3)) break;
      if (maybe && this.#random.chance(1, 10)) break;
    }
    return { kind: maybe ? "unknown" : "refused", reason };
  }

  async #query<T>(
    request: (process: NodeProcess) => Promise<T>,
  ): Promise<{ kind: "failed"; reason: string } | { kind: "found"; value: T }> {
    const response = await this.#once(request);
    if ("value" in response) return { kind: "found", value: response.value };
    return { kind: "failed", reason: response.reason };
  }

  /** Calls one random node, which may die or hang before it responds. */
  async #once<T>(request: (process: NodeProcess) => Promise<T>): Promise<{ value: T } | Failure> {
    const { processes, time, swarm } = this.#deps;
    const running = processes();
    if (running.length === 0) return { code: "", reason: "no node is running", maybe: false };
    const process = this.#random.pick(running);
    const lost = { code: "", reason: "the node died or hung", maybe: true };
    let cancel = () => {};
    const tooLong = new Promise<typeof lost>((resolve) => {
      cancel = time.after(10 * swarm.timing.electionMs, () => resolve(lost));
    });
    const pending = request(process).then(
      (value) => ({ value }),
      (error: unknown) => this.#toFailure(error),
    );
    const response = await Promise.race([pending, tooLong, process.ended.promise.then(() => lost)]);
    cancel();
    return response;
  }

  #toFailure(error: unknown): Failure {
    if (error instanceof ReplicationError) {
      const { code, message, outcome } = error;
      return { code, reason: `${code}: ${message}`, maybe: outcome === "unknown" };
    }
    this.#deps.violations.add(`a client saw ${String(error)}`);
    return { code: "", reason: String(error), maybe: true };
  }
}

/** Call only after the node has responded, because a starting node has no storage yet. */
function storageOf({ storage }: NodeProcess) {
  if (storage === undefined) throw new ReplicationError("NO_LEADER", "the node has no storage");
  return storage.memory;
}
