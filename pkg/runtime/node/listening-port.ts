import { open, readdir, readFile, readlink } from "node:fs/promises";
import { connect } from "node:net";
import { endianness } from "node:os";
import { codeOf } from "./system-error.ts";

const LISTEN = "0A";
/** A row with the flag of a listener, up to its inode. */
const UNIX_LISTENER = /^\w+: \w+ \w+ 00010000 \w+ \w+ +(\d+)/gm;
const CONNECT_TIMEOUT_MS = 1_000;

export interface Listener {
  /** Undefined if the system does not show who holds the socket. */
  readonly isOwn: boolean | undefined;
  /** An address at which this machine reaches it. */
  readonly host: string;
  /** If it is known to be an own one. */
  readonly pid?: number;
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
  readonly #port: number | "any";
  readonly #ownPids: () => readonly number[] | undefined;
  /** Checking this descriptor is cheaper than reading a table with all connections. */
  #known:
    | { readonly descriptor: string; readonly socket: string; readonly listener: Listener }
    | undefined;

  /**
   * @param port - `any` includes Unix sockets, and needs Linux
   * @param ownPids - returns undefined if the processes are not known
   */
  constructor(port: number | "any", ownPids: () => readonly number[] | undefined) {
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
    if (this.#port === "any") return undefined;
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
        this.#known = { descriptor, socket, listener: { isOwn: true, host, pid } };
        return this.#known.listener;
      }
    }
    return { isOwn: isHidden ? undefined : false, host: first };
  }
}

/** @returns the host of each socket, by the target of a descriptor's link to it */
async function listeningSockets(port: number | "any"): Promise<Map<string, string>> {
  const local = port === "any" ? await readFile("/proc/net/unix", "latin1") : "";
  const ofUnix = [...local.matchAll(UNIX_LISTENER)].map(([, inode]): [string, string] => [
    `socket:[${inode}]`,
    "",
  ]);
  // The table for IPv6 is missing if that is disabled.
  const ofVersion6 = await listedIn("/proc/net/tcp6", port).catch(() => []);
  return new Map([...(await listedIn("/proc/net/tcp", port)), ...ofVersion6, ...ofUnix]);
}

async function listedIn(table: string, port: number | "any"): Promise<[string, string][]> {
  const found: [string, string][] = [];
  const file = await open(table);
  try {
    for await (const line of file.readLines({ autoClose: false })) {
      const [_slot, local = "", _remote, state, ...rest] = line.trim().split(/ +/, 10);
      const [host = "", hexPort = ""] = local.split(":");
      if (state === LISTEN && (port === "any" || port === Number.parseInt(hexPort, 16)))
        found.push([`socket:[${rest.at(-1)}]`, hostOf(host)]);
    }
    return found;
  } finally {
    await file.close();
  }
}

/** The table prints an address as words in the machine's byte order. */
function hostOf(hex: string): string {
  const bytes = Buffer.from(hex, "hex");
  if (endianness() === "LE") bytes.swap32();
  // A wildcard socket for IPv6 may accept either version, and many containers have no `::1`.
  if (bytes.every((byte) => byte === 0)) return bytes.length === 4 ? "127.0.0.1" : "localhost";
  return bytes.length === 4 ? bytes.join(".") : bytes.toString("hex").replace(/.{4}\B/g, "$&:");
}

function accepts(host: string, port: number): Promise<boolean> {
  const socket = connect({ host, port, timeout: CONNECT_TIMEOUT_MS });
  return new Promise<boolean>((resolve) => {
    socket.on("connect", () => resolve(true));
    for (const event of ["error", "timeout"]) socket.on(event, () => resolve(false));
  }).finally(() => socket.destroy());
}
