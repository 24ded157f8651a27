/** TR-62: a port without a secret or TLS admits only the node's own system user and root. */

import { TransportError } from "../../replication/ports/index.ts";
import { delay, type PeerUser } from "../../runtime/index.ts";
import type { TransportContext } from "./context.ts";
import type { Link } from "./link.ts";

const REMEDY = "set NORNICDB_CLUSTER_SECRET on all nodes";
const ACCEPT_POLL_MS = 50;
const ACCEPT_POLLS_MAX = 20;

export function mustCheckUser({ options, secrets, tls }: TransportContext, link: Link): boolean {
  const isAuthenticated = secrets.length > 0 || tls?.verifyPeer === true;
  return options.ownerOnly === true && !isAuthenticated && link.peerUser !== undefined;
}

/**
 * @param isAccepted - false for a dialled connection without a response: its other end has no owner
 * until the peer accepts it
 * @returns why the peer is refused, or undefined if it is admitted
 * @throws TransportError `DISCONNECTED` if its user cannot be looked up now
 */
export async function userRefusal(
  context: TransportContext,
  link: Link,
  isAccepted = true,
): Promise<string | undefined> {
  const { nodeId, timers } = context.options;
  let user = await lookUp(context, link);
  for (let polls = 0; !isAccepted && user === "absent" && polls < ACCEPT_POLLS_MAX; polls += 1) {
    await delay(timers, ACCEPT_POLL_MS);
    user = await lookUp(context, link);
  }
  const rule = `without a secret, "${nodeId}" admits only its own system user and root`;
  switch (user) {
    case "trusted":
      return undefined;
    case "stranger":
      return `${rule}; run all nodes as one user, or ${REMEDY}`;
    case "unnamed":
      return `${rule}, and Linux cannot name the peer's user; ${REMEDY}`;
    case "absent": {
      const text = `the peer has closed the connection, or is on another machine; in that case, ${REMEDY}`;
      throw new TransportError("DISCONNECTED", text);
    }
  }
}

async function lookUp({ options }: TransportContext, link: Link): Promise<PeerUser> {
  try {
    return (await link.peerUser?.(options.actsFor)) ?? "unnamed";
  } catch (cause) {
    const text = `the peer's system user could not be looked up: ${(cause as Error).message}`;
    throw new TransportError("DISCONNECTED", text, {}, { cause });
  }
}
