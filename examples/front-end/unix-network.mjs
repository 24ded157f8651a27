// A transport over Linux's abstract Unix sockets, for members on one machine; see docs/guides/replicator.md.
import { once } from "node:events";
import { connect, createServer } from "node:net";

const pathOf = ({ host, port }) => `\0nornic:${host}:${port}`;

function refuseTls({ tls }) {
  if (tls !== undefined)
    throw new Error("this transport does not support TLS; use NORNICDB_CLUSTER_SECRET");
}

function toStream(socket) {
  let failure;
  socket.pause();
  socket.on("error", (error) => {
    failure = error;
  });
  const closed = new Promise((resolve) => socket.once("close", resolve));
  return {
    remote: "unix",
    peerNames: [],
    start({ onData, onDrain, onClose }) {
      socket.on("data", onData).on("drain", onDrain).resume();
      void closed.then(() => onClose(failure));
    },
    write: (bytes) => socket.write(bytes),
    get pendingBytes() {
      return socket.writableLength;
    },
    pause: () => socket.pause(),
    resume: () => socket.resume(),
    destroy: () => socket.destroy(),
  };
}

export const unixNetwork = {
  async connect(address, options) {
    refuseTls(options);
    const socket = connect(pathOf(address));
    await once(socket, "connect");
    return toStream(socket);
  },
  async listen(address, options, onStream) {
    refuseTls(options);
    const server = createServer((socket) => onStream(toStream(socket)));
    await once(server.listen(pathOf(address)), "listening");
    return { address, close: async () => void server.close() };
  },
};
