import type { Receipt, ReplicationError } from "../../../pkg/replication/index.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import type { Deployment, Member } from "../slowness/deployment.ts";

export interface Outcome<Value> {
  readonly value?: Value;
  readonly error?: ReplicationError;
  readonly elapsedMs: number;
  readonly isOnStoppingNode: boolean;
  /** Whether the call ended at the moment when its process resumed from a stall. */
  readonly endsWithStall: boolean;
}

/** A write, and a read that began at the same time. */
export interface Call {
  readonly id: string;
  readonly startMs: number;
  /** Undefined for the default timeout. */
  readonly timeoutMs: number | undefined;
  /** The write of this group that was acknowledged last before the call, through any node. */
  readonly previous: string | undefined;
  write?: Outcome<Receipt>;
  /** Its value is whether the read saw the previous write. */
  read?: Outcome<boolean>;
}

/** An application in a node's process. It never awaits a call before the next, and never retries. */
export class Caller {
  readonly member: Member;
  /** In call order. A call has no outcome if its process was killed. */
  readonly calls: Call[] = [];
  readonly #deployment: Deployment;
  readonly #acknowledged: Map<Member["group"], string>;
  readonly #pending = new Map<Call, Member["system"]>();

  constructor(member: Member, deployment: Deployment, acknowledged: Map<Member["group"], string>) {
    this.member = member;
    this.#deployment = deployment;
    this.#acknowledged = acknowledged;
  }

  get isIdle(): boolean {
    return ![...this.#pending.values()].includes(this.member.system);
  }

  async call(timeoutMs?: number): Promise<void> {
    const { name, group, replicator, storage, isRunning, system } = this.member;
    if (this.member.isRestarting || !isRunning) return;
    const { time, random } = this.#deployment;
    const id = `${name}-${this.calls.length}`;
    const previous = this.#acknowledged.get(group);
    const startMs = time.monotonicMs();
    const call: Call = { id, startMs, timeoutMs, previous };
    const write = async (): Promise<void> => {
      // A write that is applied twice fails its own precondition.
      const command = encodeOperations([{ op: "put_node", id, if: { exists: false } }]);
      call.write = await this.#outcomeOf(call, "write", replicator.apply(command, { timeoutMs }));
      if (call.write.error === undefined) this.#acknowledged.set(group, id);
    };
    const read = async (): Promise<void> => {
      const seesPrevious = replicator
        .read(random.pick(["LEADER", "QUORUM"] as const), { timeoutMs })
        .then(async (at) => !previous || (await storage.getNode(previous, at)) !== undefined);
      call.read = await this.#outcomeOf(call, "read", seesPrevious);
    };
    this.calls.push(call);
    this.#pending.set(call, system);
    await Promise.all([read(), write()]);
    this.#pending.delete(call);
  }

  async #outcomeOf<T>(call: Call, kind: string, request: Promise<T>): Promise<Outcome<T>> {
    const { time, trace } = this.#deployment;
    const result = await request.then(
      (value) => ({ value }),
      (error: ReplicationError) => ({ error }),
    );
    const text = "error" in result ? `${result.error.code}: ${result.error.message}` : "ok";
    trace?.(`${kind} ${call.id} from ${call.startMs.toFixed(0)}: ${text}`);
    return {
      ...result,
      elapsedMs: time.monotonicMs() - call.startMs,
      isOnStoppingNode: this.member.isRestarting,
      endsWithStall: time.monotonicMs() - this.member.resumedAtMs < 1,
    };
  }
}
