import type { Socket } from "node:net";
import { invalid } from "../../errors.ts";
import { type Response, toFailure } from "../../remote/protocol.ts";
import {
  type ClientFrame,
  HELLO_ID,
  type Hello,
  LINK_VERSION,
  readFrames,
  type Welcome,
  writeFrame,
} from "../link/frames.ts";
import type { Client, LocalClients } from "./clients.ts";

export interface SocketDeps extends Welcome {
  readonly clients: LocalClients;
  /** The forms of the application's path, as in `Hello`. */
  readonly file: readonly string[];
}

/** Serves the drivers of another process or thread. When the socket closes, its locks are released. */
export function serveSocket(socket: Socket, deps: SocketDeps): void {
  let client: Client | undefined;
  const respond = (id: number, response: Response): void => {
    try {
      writeFrame(socket, [id, response]);
    } catch (error) {
      // The result exceeds the longest string.
      writeFrame(socket, [id, toFailure(error)]);
    }
  };
  const greet = (hello: Hello): void => {
    try {
      checkHello(hello, deps);
      client = deps.clients.add(hello, {
        isInProcess: false,
        notify: (kind) => writeFrame(socket, kind),
        disconnect: () => socket.destroy(),
      });
      respond(HELLO_ID, { value: { isSupervised: deps.isSupervised } satisfies Welcome });
    } catch (error) {
      respond(HELLO_ID, toFailure(error));
      socket.end();
    }
  };
  readFrames<Hello | ClientFrame>(socket, (frame) => {
    if (client === undefined) return greet(frame as Hello);
    const [id, method, args] = frame as ClientFrame;
    void client.call(method, args).then((response) => respond(id, response));
  });
  socket.once("close", () => void client?.close());
}

function checkHello({ version, file }: Hello, deps: SocketDeps): void {
  if (version !== LINK_VERSION)
    throw invalid(
      `the node in process ${process.pid} is of another release of nornic-replication: stop all processes of the application on this machine, and start them with one release`,
    );
  // Containers may mount the same volume at different paths.
  if (file.length > 0 && !file.some((form, at) => form === deps.file[at]))
    throw invalid(
      `the node of this data directory replicates ${deps.file[0] ?? "only listed files"}, not ${file[0]}: correct NORNICDB_SQLITE_FILE, or set another NORNICDB_DATA_DIR`,
    );
}
