import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

/** An address that stays while the nodes behind it come and go. */
export interface Gateway {
  readonly address: string;
  close(): void;
}

/** @param target - where the next connection leads; undefined while nobody can be reached */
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
