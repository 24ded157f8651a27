import { readdir, readlink } from "node:fs/promises";
import { connect } from "node:net";
import { tcpSockets } from "./socket-tables.ts";
import { codeOf } from "./system-error.ts";

const CONNECT_TIMEOUT_MS = 1_000;

export interface Listener {
  /** Undefined if the system does not show who holds the socket. */
  readonly isOwn: boolean | undefined;
  /** An address at which this machine reaches it. */
  readonly host: string;
}

/** @returns undefined unless the variable names a TCP port. Some frameworks also accept a path. */
export function portOf(variable: string | undefined): number | undefined {
  const port = Number(variable);
  return Number.isInteger(port) && port > 0 && port < 2 ** 16 ? port : undefined;
}

/**
 * Finds the listener on a TCP port of this machine. Linux lists its sockets, so the server may use any
 * address and sees no connection. Elsewhere, it must listen on the loopback interface.
 */
export class PortWatch {
  readonly #port: number;
  readonly #ownPids: () => readonly number[] | undefined;
  /** Checking this descriptor is cheaper than reading a table with all connections. */
  #known:
    | { readonly descriptor: string; readonly socket: string; readonly listener: Listener }
    | undefined;

  /** @param ownPids - returns undefined if the processes are not known */
  constructor(port: number, ownPids: () => readonly number[] | undefined) {
    this.#port = port;
    this.#ownPids = ownPids;
  }

  /** @returns undefined if nothing listens. Never rejects. */
  async find(): Promise<Listener | undefined> {
    const known = this.#known;
    if (known && (await readlink(known.descriptor).catch(() => "")) === known.socket)
      return known.listener;
    this.#known = undefined;
    const hosts = await listeningSockets(this.#port).catch(() => undefined);
    if (hosts !== undefined) return this.#findAmong(hosts);
    for (const host of ["127.0.0.1", "::1"])
      if (await accepts(host, this.#port)) return { isOwn: undefined, host };
    return undefined;
  }

  async #findAmong(hosts: ReadonlyMap<string, string>): Promise<Listener | undefined> {
    const [first] = hosts.values();
    if (first === undefined) return undefined;
    const pids = this.#ownPids();
    let isHidden = pids === undefined;
    // A process with capabilities, or of another user, hides its descriptors.
    const onError = (error: unknown): undefined => {
      isHidden ||= codeOf(error) === "EACCES";
      return undefined;
    };
    for (const pid of pids ?? []) {
      for (const number of (await readdir(`/proc/${pid}/fd`).catch(onError)) ?? []) {
        const descriptor = `/proc/${pid}/fd/${number}`;
        const socket = (await readlink(descriptor).catch(onError)) ?? "";
        const host = hosts.get(socket);
        if (host === undefined) continue;
        this.#known = { descriptor, socket, listener: { isOwn: true, host } };
        return this.#known.listener;
      }
    }
    return { isOwn: isHidden ? undefined : false, host: first };
  }
}

/** @returns the host of each socket, by the target of a descriptor's link to it */
async function listeningSockets(port: number): Promise<Map<string, string>> {
  const hosts = new Map<string, string>();
  for await (const { state, inode, host, localPort } of tcpSockets())
    if (state === "listening" && localPort === port) hosts.set(`socket:[${inode}]`, host());
  return hosts;
}

function accepts(host: string, port: number): Promise<boolean> {
  const socket = connect({ host, port, timeout: CONNECT_TIMEOUT_MS });
  return new Promise<boolean>((resolve) => {
    socket.on("connect", () => resolve(true));
    for (const event of ["error", "timeout"]) socket.on(event, () => resolve(false));
  }).finally(() => socket.destroy());
}
