import { sendCommand } from "../../driver/peers/admin-rpc.js";
import {
  FIRST_FORMAT,
  kindConflictOf,
  type PeerConnection,
  toFormat,
  WRONG_KIND_HINT,
} from "../../ports/index.js";

/** This node's kind of state. */
export interface OwnKind {
  readonly description: string;
  /** Whether its format has an application's version. Undefined if the application decides. */
  readonly isVersioned?: boolean | undefined;
}

/**
 * TR-55: checks a node before it shares a cluster with this one. Releases up to 0.4.0 announce no
 * kind, but their format shows whether the state has versions.
 * @returns the difference; undefined if there is none, or if the node does not respond
 */
export async function probeKind(
  connection: PeerConnection,
  own: OwnKind,
  timeoutMs: number,
): Promise<string | undefined> {
  try {
    const response = await sendCommand({ action: "format", args: {} }, (message) =>
      connection.call(message, { timeoutMs }),
    );
    const { newest, version } = toFormat(response);
    if (connection.peerKind !== undefined || newest === FIRST_FORMAT.newest) return undefined;
    const isVersioned = version !== undefined;
    if (isVersioned === (own.isVersioned ?? isVersioned)) return undefined;
    const found = isVersioned
      ? "an application's versioned state"
      : "a graph or other unversioned state";
    return `${connection.address} holds ${found}, but this node holds ${own.description}; ${WRONG_KIND_HINT}`;
  } catch (error) {
    return kindConflictOf(error);
  }
}
