import { onAbort } from "../../base/on-abort.ts";
import { GENERATED_PREFIX } from "../../replication/attempt.ts";
import { type ErrorDetails, ReplicationError } from "../../replication/errors.ts";
import { extraTimeoutMs, GRACE_MS_MAX } from "../../replication/mode/large-entries.ts";
import { COORDINATE_ACTION } from "../../replication/mode/write-gate.ts";
import type { CommandOptions } from "../../state-machine/replicated-state-machine.ts";
import type { WriteReceipt } from "../api/types.ts";
import type { GateRequest, WriteClaim } from "../format/gate-protocol.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import type { ConnectionDeps } from "./deps.ts";
import { resolveOutcome } from "./retries.ts";

export interface LongCall {
  /** By which the gate knows the transaction or the write. */
  readonly id: string;
  readonly options: CommandOptions;
  /** Added to the commit timeout. */
  readonly extraMs: number;
  isAbandoned(): boolean;
}

export class SilentLeader extends ReplicationError {
  readonly silence: string;

  constructor(silence: string, details: ErrorDetails) {
    super("COMMIT_UNKNOWN", `the write may or may not take effect: ${silence}`, details);
    this.silence = silence;
  }
}

/**
 * WG-6: the commit timeout bounds replication, not execution. A call without a timeout of its own
 * therefore fails only once the leader has not confirmed for that long that it works on it.
 */
export async function whileLeaderWorks<T>(
  { replicator, timers, commitTimeoutMs }: ConnectionDeps,
  { id, options, extraMs, isAbandoned }: LongCall,
  call: (options: CommandOptions) => Promise<T>,
): Promise<T> {
  if (options.timeoutMs || options.signal?.aborted) return call(options);
  const { keepaliveMs, statementMsMax } = SQLITE_LIMITS;
  const timeoutMs = commitTimeoutMs + extraMs;
  const controller = new AbortController();
  // Counted in timer intervals, so that a blocked event loop does not look like a silent leader.
  let silentMs = 0;
  const poll = (): void => {
    if (silentMs >= timeoutMs) return void controller.abort();
    silentMs += keepaliveMs;
    cancel = timers.after(keepaliveMs, poll);
    if (isAbandoned()) return;
    const request: GateRequest = { kind: "keepalive", id };
    replicator.order(COORDINATE_ACTION, { request, timeoutMs }, { timeoutMs }).then(
      (isAlive) => {
        if (isAlive === true) silentMs = 0;
      },
      () => {},
    );
  };
  let cancel = timers.after(keepaliveMs, poll);
  const unsubscribe = options.signal && onAbort(options.signal, () => controller.abort());
  try {
    return await call({ ...options, timeoutMs: statementMsMax, signal: controller.signal });
  } catch (error) {
    if (!controller.signal.aborted || options.signal?.aborted) throw error;
    const { details } = error as ReplicationError;
    if (details.committed !== undefined) throw error;
    const silence = `no answer within ${timeoutMs / 1_000} s`;
    throw new SilentLeader(silence, details);
  } finally {
    cancel();
    unsubscribe?.();
  }
}

export async function sendLongWrite<T>(
  deps: ConnectionDeps,
  write: LongCall,
  data: Buffer,
  given: WriteClaim,
): Promise<WriteReceipt & { readonly result: T }> {
  const { sender } = deps;
  const claim = { keepalive: write.id, ...given };
  // The leader cannot confirm a large write while it is still in transit.
  const extraMs = write.extraMs + (extraTimeoutMs(data.length) > 0 ? GRACE_MS_MAX : 0);
  const send = (options: CommandOptions): Promise<WriteReceipt & { readonly result: T }> =>
    whileLeaderWorks(deps, { ...write, options, extraMs }, (timed) =>
      sender.send<T>(data, timed, options.timeoutMs ? given : claim),
    );
  const barrier = sender.beforeCommit?.();
  if (barrier !== undefined) await barrier;
  if (deps.resolveMs === undefined) return send(write.options);
  const options = { requestId: GENERATED_PREFIX + sender.nextId(), ...write.options };
  return resolveOutcome(deps, write.isAbandoned, () => send(options));
}
