import { randomInt } from "node:crypto";
import { createSocket, type Socket } from "node:dgram";
import { createServer, type Server } from "node:net";

/**
 * Start of the range from which ports are chosen. The range lies above the ports of common services
 * and below the ephemeral ports.
 */
const PORT_MIN = 15_000;
const PORT_END = 32_000;

/** Beyond this number, a process releases its oldest reservation. */
const RESERVATIONS_MAX = 256;
const reservations: Socket[] = [];

/**
 * Returns free TCP ports that no other caller on this machine gets, even while their server is
 * stopped. Port 0 is not used, because a concurrent test's outgoing connection could take that
 * ephemeral port before the server listens on it.
 */
export async function freePorts(count: number): Promise<readonly number[]> {
  const ports = new Set<number>();
  while (ports.size < count) {
    const port = randomInt(PORT_MIN, PORT_END);
    if ((await reserve(port)) && (await isFree(port))) ports.add(port);
  }
  return [...ports];
}

/**
 * The UDP port of the same number serves as a lock, which ends with this process.
 * @returns false if the port is already reserved; true also if the system forbids UDP
 */
function reserve(port: number): Promise<boolean> {
  const socket = createSocket("udp4").unref();
  return new Promise((resolve) => {
    socket.once("error", (error: NodeJS.ErrnoException) => {
      socket.close();
      resolve(error.code !== "EADDRINUSE");
    });
    socket.bind({ port, address: "127.0.0.1", exclusive: true }, () => {
      if (reservations.push(socket) > RESERVATIONS_MAX) reservations.shift()?.close();
      resolve(true);
    });
  });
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
