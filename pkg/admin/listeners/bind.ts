import { once } from "node:events";
import type { AddressInfo, Server } from "node:net";
import type { Address } from "../../runtime/index.ts";

/**
 * Binds exclusively: the workers of `node:cluster` would otherwise share the port, and different
 * nodes would respond on it in turn.
 * @returns the address with the port that was bound
 * @throws the operating system's error, such as `EADDRINUSE`
 */
export async function bind(server: Server, { host, port }: Address): Promise<Address> {
  await once(server.listen({ host, port, exclusive: true }), "listening");
  return { host, port: (server.address() as AddressInfo).port };
}
