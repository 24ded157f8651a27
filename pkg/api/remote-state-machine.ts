/** The published signatures of the state machine proxy. They omit its internal parameters. */

import type { StateMachine } from "../replication/ports/index.js";
import * as proxy from "../state-machine/state-machine-port.js";
import type { CallPort } from "../threads/thread-calls.js";

/** Serves a state machine of this thread to `connectStateMachine` at the other end of `port`. */
export function serveStateMachine(port: CallPort, stateMachine: StateMachine): void {
  proxy.serveStateMachine(port, stateMachine);
}

/**
 * Returns a proxy for the state machine that `serveStateMachine` serves on `port`.
 * @param applyAheadMax - the number of pipelined batches that the remote state machine accepts
 * @param members - the optional members that the remote state machine has. Default: all of them.
 */
export function connectStateMachine(
  port: CallPort,
  applyAheadMax?: number,
  members?: proxy.OptionalMembers,
): StateMachine {
  return proxy.connectStateMachine(port, applyAheadMax, members);
}
