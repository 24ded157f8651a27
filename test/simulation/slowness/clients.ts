import { NO_POSITION } from "../../../pkg/base/index.ts";
import type { ReplicationError } from "../../../pkg/replication/index.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { checkLinearizability, HistoryRecorder } from "../../support/linearizability/index.ts";
import type { Deployment, Member } from "./deployment.ts";

const LARGE_TIMEOUT_MS = 60_000;
/** Any other error is a finding. A write that is applied twice fails its own precondition. */
const OUTAGE_ERRORS =
  /^(NO_LEADER|NOT_LEADER|NO_STANDBY|NO_QUORUM|KEY_BLOCKED|OVERLOADED|COMMIT_UNKNOWN)$/;

/**
 * Clients of every node, whom no network fault affects. Each node's clients write one register, so
 * that a deposed leader has no uncommitted write that would hold back a stale read of the others.
 */
export class Clients {
  readonly #deployment: Deployment;
  readonly #history = new HistoryRecorder();
  /** Whether each write with a known outcome took effect. */
  readonly #outcomes = new Map<string, boolean>();
  /** When the newest acknowledged write through each node began. */
  readonly #wroteAtMs = new Map<Member, number>();
  #writes = 0;
  #isStopped = false;

  constructor(deployment: Deployment) {
    this.#deployment = deployment;
  }

  start(): void {
    const { members, listeners, time } = this.#deployment;
    for (const member of members) void this.#run(member);
    // A write just after an election is the one that an unexpired lease would miss.
    listeners.add((member, event) => {
      if (event.kind === "leader" && event.leaderId === member.name)
        time.soon(() => void this.write(member));
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #run(member: Member): Promise<void> {
    const { random } = this.#deployment;
    while (!this.#isStopped) {
      await this.#deployment.sleep(random.between(100, 2_000));
      void this.write(member);
    }
  }

  hasWritten(member: Member, sinceMs: number): boolean {
    return (this.#wroteAtMs.get(member) ?? -1) >= sinceMs;
  }

  /** @returns whether the write was acknowledged */
  async write(member: Member, paddingBytes = 0): Promise<boolean> {
    if (!member.isRunning || this.#isStopped) return false;
    const { time, trace } = this.#deployment;
    const id = `w${++this.#writes}`;
    const startMs = time.monotonicMs();
    const command = encodeOperations([
      { op: "put_node", id, properties: { text: "x".repeat(paddingBytes) }, if: { exists: false } },
      { op: "put_node", id: member.name, properties: { value: id } },
    ]);
    const pending = this.#history.write(id, member.name, id);
    try {
      await member.replicator.apply(
        command,
        paddingBytes > 0 ? { timeoutMs: LARGE_TIMEOUT_MS } : {},
      );
    } catch (error) {
      const { code, message, outcome } = error as ReplicationError;
      trace?.(`${member.name} ${id} from ${startMs.toFixed(0)}: ${code}: ${message}`);
      if (!OUTAGE_ERRORS.test(code)) this.#deployment.violate("error", `${code}: ${message}`);
      if (outcome !== "unknown") this.#outcomes.set(id, false);
      pending.end({ kind: outcome === "unknown" ? "unknown" : "refused", reason: code });
      return false;
    }
    trace?.(`${member.name} ${id} from ${startMs.toFixed(0)}: ok`);
    pending.end({ kind: "done" });
    this.#outcomes.set(id, true);
    if (!this.hasWritten(member, startMs)) this.#wroteAtMs.set(member, startMs);
    for (const reader of this.#deployment.membersOf(member.group))
      if (reader.isLeader || this.#deployment.random.chance(1, 8))
        void this.#read(reader, member.name);
    return true;
  }

  /** Reads every register of the node's group. */
  readAll(member: Member): void {
    for (const key of member.group) void this.#read(member, key);
  }

  async #read({ name, replicator, storage, isRunning }: Member, key: string): Promise<void> {
    if (!isRunning) return;
    const level = this.#deployment.random.chance(1, 8) ? "QUORUM" : "LEADER";
    const pending = this.#history.read(`${level} at ${name}`, key);
    try {
      const node = await storage.getNode(key, await replicator.read(level, { key: `n:${key}` }));
      pending.end(node ? { kind: "value", value: `${node.properties.value}` } : { kind: "absent" });
    } catch (error) {
      pending.end({ kind: "failed", reason: `${error}` });
    }
  }

  checkHistory(): void {
    const { verdict, text } = checkLinearizability(this.#history.history());
    if (verdict !== "linearizable") this.#deployment.violate("linearizability", text);
  }

  /** An acknowledged write that a node of any region lacks, or a refused one that it has. */
  async findWrongOutcome(): Promise<string | undefined> {
    for (const [id, isApplied] of [...this.#outcomes].reverse()) {
      for (const { name, storage } of this.#deployment.members) {
        if (isApplied !== ((await storage.getNode(id, NO_POSITION)) !== undefined))
          return `${name} ${isApplied ? "lacks the acknowledged" : "has the refused"} write ${id}`;
      }
    }
    return undefined;
  }
}
