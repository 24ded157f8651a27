/** HO-5: tells the node which process and which listeners this thread holds. */

import { subscribe } from "node:diagnostics_channel";
import { fstatSync } from "node:fs";
import type { Server, Socket } from "node:net";
import { attempt } from "../unlisted/record.ts";
import type { OutputLink } from "./link.ts";

const CHANNEL = "tracing:net.server.listen";

/** @returns undefined without a descriptor, as for the server of a worker of `node:cluster` */
function inodeOf(socket: Server | Socket): number | undefined {
  return attempt(() => fstatSync(Reflect.get(socket, "_handle").fd).ino);
}

/** @param isHeld - the hooks have seen a write */
export function claimSockets(link: OutputLink, isHeld: boolean): void {
  const inode = link.socket && inodeOf(link.socket);
  if (inode === undefined) return;
  const starting = new Set<unknown>();
  let inspectorPort = process.debugPort;
  const claim = (listener?: number): void =>
    link.claim({
      link: inode,
      unheldOn: isHeld ? undefined : process.version,
      isAboutToListen: starting.size > 0,
      inspectorPort,
      listener,
    });
  claim();
  // The node may see the listener before this thread can name it, so it is announced first.
  subscribe(`${CHANNEL}:asyncStart`, (message) => {
    starting.add(Object(message).server);
    claim();
  });
  for (const end of ["asyncEnd", "error"])
    subscribe(`${CHANNEL}:${end}`, (message) => {
      const { server } = Object(message);
      starting.delete(server);
      claim(inodeOf(server));
    });
  if (!process.features.inspector) return;
  const inspector = process.getBuiltinModule("node:inspector");
  inspector.open = new Proxy(inspector.open, {
    apply(open, self, args) {
      inspectorPort = args[0] || inspectorPort;
      starting.add(open);
      claim();
      try {
        return Reflect.apply(open, self, args);
      } finally {
        inspectorPort = Number(URL.parse(inspector.url() ?? "")?.port ?? inspectorPort);
        starting.delete(open);
        claim();
      }
    },
  });
}
