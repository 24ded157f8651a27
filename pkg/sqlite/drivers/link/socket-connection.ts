import type { Socket } from "node:net";
import { type Response, unwrap } from "../../remote/protocol.ts";
import {
  HELLO_ID,
  type Hello,
  type NodeFrame,
  readFrames,
  type Welcome,
  writeFrame,
} from "./frames.ts";
import { type ConnectionEvents, LOST, type NodeConnection } from "./link.ts";

/**
 * Introduces this client to the node behind the socket.
 * @returns undefined if the node closes the connection first
 * @throws the reason for which the node refuses this client
 */
export async function connectToNode(
  socket: Socket,
  hello: Hello,
  events: ConnectionEvents,
): Promise<(NodeConnection & Welcome) | undefined> {
  const pending = new Map<number, (response: Response | typeof LOST) => void>();
  const respondsTo = (id: number): Promise<Response | typeof LOST> =>
    new Promise((resolve) => pending.set(id, resolve));
  let lastId = HELLO_ID;
  let isWelcome = false;
  // `socket.closed` is true before the event, and the link would repeat a call here without end.
  let isClosed = false;
  readFrames<NodeFrame>(socket, (frame) => {
    if (typeof frame === "string") return events.onNotification(frame);
    const [id, response] = frame;
    isWelcome ||= response.failure === undefined;
    pending.get(id)?.(response);
    pending.delete(id);
  });
  socket.once("close", () => {
    isClosed = true;
    if (isWelcome) events.onLost();
    for (const respond of pending.values()) respond(LOST);
  });
  if (socket.destroyed) return undefined;
  writeFrame(socket, hello);
  const welcome = await respondsTo(HELLO_ID);
  if (welcome === LOST) return undefined;
  if (welcome.failure !== undefined) socket.destroy();
  return {
    ...unwrap<Welcome>(welcome),
    isInProcess: false,
    async call(method, args) {
      if (isClosed) return LOST;
      lastId += 1;
      writeFrame(socket, [lastId, method, args]);
      return respondsTo(lastId);
    },
    close: async () => void socket.destroy(),
  };
}
