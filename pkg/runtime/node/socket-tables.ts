/** The sockets of this network namespace, and those of a process, as Linux lists them. */

import { open, readdir, readFile, readlink } from "node:fs/promises";
import { endianness } from "node:os";
import { codeOf } from "./system-error.ts";

const STATES: Readonly<Record<string, TcpSocket["state"]>> = {
  "0A": "listening",
  "01": "established",
};
/** A row with the flag of a listener, up to its inode. */
const UNIX_LISTENER = /^\w+: \w+ \w+ 00010000 \w+ \w+ +(\d+)/gm;
/** The process or the descriptor has gone, or the process has capabilities or another user. */
const NOT_SHOWN = ["ENOENT", "ESRCH", "EACCES"];
const STANDARD_STREAMS = 3;

export interface TcpSocket {
  /** 0 if no process has it. */
  readonly inode: number;
  readonly state: "listening" | "established" | "other";
  readonly localPort: number;
  readonly remotePort: number;
  /** An address at which this machine reaches it. */
  host(): string;
  isLoopback(): boolean;
}

/** @throws Error without `/proc` */
export async function* tcpSockets(): AsyncGenerator<TcpSocket> {
  for (const table of ["/proc/net/tcp", "/proc/net/tcp6"]) {
    await using file = await open(table).catch((error: unknown) => {
      // The table for IPv6 is missing if that is disabled.
      if (table.endsWith("6") && codeOf(error) === "ENOENT") return undefined;
      throw error;
    });
    for await (const line of file?.readLines({ autoClose: false }) ?? []) {
      const [_slot, local = "", remote = "", state = "", ...rest] = line.trim().split(/ +/, 10);
      const [address = "", port] = local.split(":");
      if (port === undefined) continue;
      yield {
        inode: Number(rest.at(-1)),
        state: STATES[state] ?? "other",
        localPort: Number.parseInt(port, 16),
        remotePort: Number.parseInt(remote.slice(-4), 16),
        host: () => hostOf(bytesOf(address)),
        isLoopback: () => /^(0{20}ffff)?7f.{6}$|^0{31}1$/.test(bytesOf(address).toString("hex")),
      };
    }
  }
}

export async function unixListeners(): Promise<Set<number>> {
  const table = await readFile("/proc/net/unix", "latin1");
  return new Set(table.matchAll(UNIX_LISTENER).map(([, inode]) => Number(inode)));
}

/** @returns the inodes of its sockets other than the standard streams, and how many descriptors it has */
export async function socketsOf(pid: number): Promise<{ inodes: number[]; descriptors: number }> {
  const orNothing = (error: unknown): undefined => {
    if (NOT_SHOWN.includes(codeOf(error) ?? "")) return undefined;
    throw error;
  };
  const numbers = (await readdir(`/proc/${pid}/fd`).catch(orNothing)) ?? [];
  const inodes: number[] = [];
  for (const number of numbers.filter((one) => Number(one) >= STANDARD_STREAMS)) {
    const target = await readlink(`/proc/${pid}/fd/${number}`).catch(orNothing);
    const [, inode] = /^socket:\[(\d+)\]$/.exec(target ?? "") ?? [];
    if (inode !== undefined) inodes.push(Number(inode));
  }
  return { inodes, descriptors: numbers.length };
}

/** The table prints an address as words in the machine's byte order. */
function bytesOf(hex: string): Buffer {
  const bytes = Buffer.from(hex, "hex");
  return endianness() === "LE" ? bytes.swap32() : bytes;
}

function hostOf(bytes: Buffer): string {
  // A wildcard socket for IPv6 may accept either version, and many containers have no `::1`.
  if (bytes.every((byte) => byte === 0)) return bytes.length === 4 ? "127.0.0.1" : "localhost";
  return bytes.length === 4 ? bytes.join(".") : bytes.toString("hex").replace(/.{4}\B/g, "$&:");
}
