import { subscribe } from "node:diagnostics_channel";
import type { Server } from "node:net";
import { startNodeOnRequest } from "../../main-thread-node.ts";
import { substitutes } from "./substitute-drivers.ts";
import { recordListening } from "./unopened-file.ts";

/**
 * Starts the node when the process first listens on a port, or when a worker thread needs it. A
 * service has read its `.env` file by then, and npm or a migration tool never listens.
 */
export function startNodeEarly(): void {
  let hasListened = false;
  subscribe("tracing:net.server.listen:asyncEnd", (message) => {
    const address = (message as { readonly server: Server }).server.address();
    const { NORNICDB_SQLITE_FILE, NORNICDB_CONFIG, NORNIC_NODE_DIR } = process.env;
    if (hasListened || typeof address === "string") return;
    if (!(NORNICDB_SQLITE_FILE || NORNICDB_CONFIG || NORNIC_NODE_DIR)) return;
    hasListened = true;
    recordListening();
    substitutes().startEarly("listening");
  });
  startNodeOnRequest(() => substitutes().startEarly("worker"));
}
