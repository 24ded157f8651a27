import cluster from "node:cluster";
import { once } from "node:events";
import type { AddressInfo, Server } from "node:net";
import type { Address } from "../../runtime/index.js";
import { hasCode } from "../../runtime/node/system-error.js";

/**
 * Binds exclusively: the workers of `node:cluster` would otherwise share the port, and different
 * nodes would respond on it in turn.
 * @returns the address with the port that was bound
 * @throws the operating system's error, such as `EADDRINUSE`
 */
export async function bind(server: Server, { host, port }: Address): Promise<Address> {
  try {
    await once(server.listen({ host, port, exclusive: true }), "listening");
    return { host, port: (server.address() as AddressInfo).port };
  } catch (error) {
    // Releases up to 0.4.0 shared the port, so workers with equal settings must still start.
    if (!cluster.isWorker || port === 0 || !hasCode(error, "EADDRINUSE")) throw error;
    const bound = await bind(server, { host, port: 0 });
    process.emitWarning(
      `Port ${port} is in use, so this worker's node listens on port ${bound.port} instead; give each worker its own address`,
      { type: "NornicWarning", code: "port_not_shared" },
    );
    return bound;
  }
}
