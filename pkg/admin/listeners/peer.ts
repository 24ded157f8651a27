import type { Socket } from "node:net";
import type { Awaitable } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import { isLoopback } from "../../config/address.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { peerUser } from "../../runtime/node/socket-owner.ts";
import type { Peer } from "../auth/principal.ts";

const verdicts = new WeakMap<Socket, Awaitable<boolean>>();

/** The client of a connection. Its system user is looked up on demand, once per connection. */
export function peerOf(socket: Socket): Peer {
  return { isOwner: () => verdicts.get(socket) ?? lookUp(socket) };
}

function lookUp(socket: Socket): Awaitable<boolean> {
  if (!isLoopback(socket.localAddress ?? "")) return false;
  const verdict = peerUser(socket).then(
    (user) => {
      const isOwner = user === "trusted";
      verdicts.set(socket, isOwner);
      return isOwner;
    },
    (error: unknown) => {
      verdicts.delete(socket);
      const message = `the client's system user could not be looked up: ${messageOf(error)}`;
      throw new ReplicationError("OVERLOADED", message, { retryAfterMs: 1_000 });
    },
  );
  verdicts.set(socket, verdict);
  return verdict;
}
