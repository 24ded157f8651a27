// The launcher preloads this into every thread of a node. While the file `NORNIC_CUTS/PORT` exists,
// the node's connections to that loopback port fail. The file is checked at every read and write,
// so a cut is in effect as soon as it is written, without root and without a proxy.
import { existsSync } from "node:fs";
import { Socket } from "node:net";
import path from "node:path";

const directory = process.env.NORNIC_CUTS;
const { connect } = Socket.prototype;

function gate(socket: Socket, file: string): void {
  for (const name of ["write", "push"] as const) {
    const original = socket[name];
    socket[name] = (...args: unknown[]): boolean => {
      if (!existsSync(file)) return Reflect.apply(original, socket, args);
      socket.destroy(unreachable());
      return false;
    };
  }
}

function unreachable(): Error {
  return Object.assign(new Error("the launcher has cut this link"), { code: "EHOSTUNREACH" });
}

Socket.prototype.connect = function (this: Socket, ...args: unknown[]): Socket {
  // `net.connect` passes its arguments as one array.
  const { host, port } = Object(args.flat()[0]);
  if (directory === undefined || host !== "127.0.0.1") return Reflect.apply(connect, this, args);
  const file = path.join(directory, String(port));
  if (existsSync(file)) return this.destroy(unreachable());
  Reflect.apply(connect, this, args);
  // `connect` resets the socket's `write`, so the gate must follow it.
  gate(this, file);
  return this;
};
