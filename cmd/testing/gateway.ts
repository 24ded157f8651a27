import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

/** A TCP proxy that gives clients one stable address while nodes stop and start. */
export interface Gateway {
  readonly address: string;
  close(): void;
}

/** @param target - the destination of the next connection; undefined if no node is reachable */
export async function openGateway(target: () => URL | undefined): Promise<Gateway> {
  const sockets = new Set<Socket>();
  const server = createServer({ noDelay: true }, (near) => {
    const url = target();
    if (url === undefined) {
      near.destroy();
      return;
    }
    const far = connect({ host: url.hostname, port: Number(url.port), noDelay: true });
    for (const [socket, other] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.add(socket);
      socket.pipe(other);
      socket.on("error", () => {});
      socket.on("close", () => {
        sockets.delete(socket);
        other.destroy();
      });
    }
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () => {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
