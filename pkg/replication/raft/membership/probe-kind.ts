import { sendCommand } from "../../admin/admin-rpc.ts";
import { kindConflictOf, type PeerConnection } from "../../ports/index.ts";

/**
 * TR-55: connects to a node before it is added, so that the handshake compares the kinds of state.
 * @returns the difference; undefined if there is none, or if the node does not respond
 */
export function probeKind(
  connection: PeerConnection,
  timeoutMs: number,
): Promise<string | undefined> {
  return sendCommand({ action: "format", args: {} }, (message) =>
    connection.call(message, { timeoutMs }),
  ).then(() => undefined, kindConflictOf);
}
