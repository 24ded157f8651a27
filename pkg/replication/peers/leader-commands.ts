import type { NodeId } from "../../base/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import { Backoff } from "../forwarding/backoff.ts";
import type { AdminCommand, AdminResult, AdminTimeout, SettleAdminCommand } from "../mode/mode.ts";
import { REQUESTS } from "../requests.ts";

export interface LeaderCommandsDeps {
  readonly clock: Clock;
  readonly self: NodeId;
  /** How long a command with the default timeout waits for a leader, in milliseconds. */
  readonly leaderWaitMs: number;
  leader(): NodeId | null;
  nameOf(id: NodeId): NodeId;
  /** Sends a request without effect. Resolves with the reason if the node does not respond. */
  probe(node: NodeId): Promise<string | undefined>;
  /** Makes one attempt: on the leader, or on this node if no leader is known. */
  attempt(command: AdminCommand, settle: SettleAdminCommand): void;
}

type Stage =
  | { readonly kind: "waiting" }
  | { readonly kind: "probing"; readonly leader: NodeId }
  | { readonly kind: "sent" };

interface PendingCommand {
  readonly command: AdminCommand;
  readonly settle: SettleAdminCommand;
  readonly untilMs: number;
  readonly backoff: Backoff;
  stage: Stage;
  /** The result if the command expires in this stage. */
  refusal: ReplicationError;
}

/** Maximum number of commands that wait for a leader. Further ones fail with `OVERLOADED`. */
const COMMANDS_MAX = 1_000;
/** The wait ends this long before the caller's timeout, so that the caller learns the cause. */
const REPORT_MS = 100;
const RETRY_AFTER_MS = 1_000;

/**
 * DR-45: holds admin commands until a leader takes them, and follows leader changes.
 *
 * A command has no request id, so it cannot be resent if its response is lost. It is therefore sent
 * only after the leader has responded to a probe. The probe is what a dead leader or a closed
 * connection loses.
 */
export class LeaderCommands {
  readonly #deps: LeaderCommandsDeps;
  readonly #pending = new Set<PendingCommand>();
  #isClosed = false;

  constructor(deps: LeaderCommandsDeps) {
    this.#deps = deps;
  }

  submit(command: AdminCommand, timeout: AdminTimeout, settle: SettleAdminCommand): void {
    const { clock, leaderWaitMs } = this.#deps;
    const refusal = this.#admissionRefusal();
    if (refusal !== undefined) {
      settle(refusal);
      return;
    }
    const callerMs = Math.max(timeout.ms / 2, timeout.ms - REPORT_MS);
    const waitMs = timeout.isDefault ? Math.min(leaderWaitMs, callerMs) : callerMs;
    const pending: PendingCommand = {
      command,
      settle,
      untilMs: clock.monotonicMs() + waitMs,
      backoff: new Backoff(),
      stage: { kind: "waiting" },
      refusal: noLeader("no leader is known"),
    };
    this.#pending.add(pending);
    this.#advance(pending);
  }

  #admissionRefusal(): ReplicationError | undefined {
    if (this.#isClosed) return stopping();
    if (this.#pending.size < COMMANDS_MAX) return undefined;
    const text = `${COMMANDS_MAX} admin commands are already waiting for the leader`;
    return new ReplicationError("OVERLOADED", text, { retryAfterMs: RETRY_AFTER_MS });
  }

  /** Retries or expires the commands that no leader has taken. Called on every tick. */
  tick(): void {
    for (const pending of this.#pending) this.#advance(pending);
  }

  /** Refuses the commands that no leader has taken, now and later. */
  close(): void {
    this.#isClosed = true;
    for (const pending of this.#pending)
      if (pending.stage.kind !== "sent") this.#finish(pending, stopping());
  }

  #advance(pending: PendingCommand): void {
    const { clock, self } = this.#deps;
    const { stage } = pending;
    if (stage.kind === "sent") return;
    const nowMs = clock.monotonicMs();
    const leader = this.#deps.leader() ?? self;
    if (nowMs >= pending.untilMs) {
      this.#finish(pending, pending.refusal);
      return;
    }
    if (stage.kind === "probing" && stage.leader === leader) return;
    if (!pending.backoff.take(leader, nowMs)) return;
    if (leader === self) this.#send(pending, leader);
    else void this.#probe(pending, leader);
  }

  async #probe(pending: PendingCommand, leader: NodeId): Promise<void> {
    const stage: Stage = { kind: "probing", leader };
    const unreachable = `${this.#deps.nameOf(leader)}, the last known leader, is unreachable`;
    pending.stage = stage;
    pending.refusal = noLeader(unreachable);
    const failure = await this.#deps.probe(leader);
    if (pending.stage !== stage || !this.#pending.has(pending)) return;
    pending.stage = { kind: "waiting" };
    if (failure !== undefined) pending.refusal = noLeader(`${unreachable}: ${failure}`);
    else if (this.#deps.leader() === leader) this.#send(pending, leader);
  }

  #send(pending: PendingCommand, leader: NodeId): void {
    const { attempt, self } = this.#deps;
    pending.stage = { kind: "sent" };
    attempt(pending.command, (result) => {
      if (!(result instanceof ReplicationError)) return this.#finish(pending, result);
      const isLeaderStopping = result.code === "SHUTTING_DOWN" && leader !== self;
      const refusal = isLeaderStopping ? noLeader("the leader is stopping") : result;
      if (this.#isClosed || !mayRetry(pending.command, refusal))
        return this.#finish(pending, refusal);
      pending.stage = { kind: "waiting" };
      pending.refusal = refusal;
    });
  }

  #finish(pending: PendingCommand, result: AdminResult): void {
    if (this.#pending.delete(pending)) pending.settle(result);
  }
}

function mayRetry({ action }: AdminCommand, { code }: ReplicationError): boolean {
  if (code === "COMMIT_UNKNOWN") return REQUESTS.get(action)?.isIdempotent === true;
  return code === "NO_LEADER" || code === "NOT_LEADER";
}

function noLeader(cause: string): ReplicationError {
  return new ReplicationError("NO_LEADER", cause, { retryAfterMs: RETRY_AFTER_MS });
}

function stopping(): ReplicationError {
  return new ReplicationError("SHUTTING_DOWN", "this node is stopping");
}
