import { randomInt } from "node:crypto";
import { createServer, type Server } from "node:net";

/**
 * Start of the range from which ports are chosen. The range lies above the ports of common services
 * and below the ephemeral ports.
 */
const PORT_MIN = 15_000;
const PORT_END = 32_000;

/**
 * Returns distinct ports that were free a moment ago. Port 0 is not used, because a concurrent
 * test's outgoing connection could take that ephemeral port before the server listens on it.
 */
export async function freePorts(count: number): Promise<readonly number[]> {
  const held = new Map<number, Server>();
  while (held.size < count) {
    const port = randomInt(PORT_MIN, PORT_END);
    const server = held.has(port) ? undefined : await listenOn(port);
    if (server !== undefined) held.set(port, server);
  }
  await Promise.all([...held.values()].map((server) => new Promise((done) => server.close(done))));
  return [...held.keys()];
}

/** @returns undefined if the port is in use */
function listenOn(port: number): Promise<Server | undefined> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once("error", () => resolve(undefined));
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}

export async function isFree(port: number): Promise<boolean> {
  const server = await listenOn(port);
  await new Promise((done) => (server === undefined ? done(undefined) : server.close(done)));
  return server !== undefined;
}

export const loopback = (port: number): string => `127.0.0.1:${port}`;

/** A free loopback address for each id. */
export async function loopbackAddresses(ids: readonly string[]): Promise<Map<string, string>> {
  const ports = await freePorts(ids.length);
  return new Map(ids.map((id, at) => [id, loopback(ports[at] as number)]));
}
