import { closeSync, openSync, readFileSync, readSync } from "node:fs";
import { isIPv4, type Socket } from "node:net";
import { endianness } from "node:os";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { PeerUser } from "../network.ts";
import { codeOf } from "./system-error.ts";

/** A user id; `absent` if no process holds the socket; `unknown` if the system does not tell. */
type SocketOwner = number | "absent" | "unknown";

type Endpoints = Pick<Socket, "localAddress" | "localPort" | "remoteAddress" | "remotePort">;

/** An IPv4 client may use an IPv6 socket, as Java's do. */
const TABLES = ["/proc/self/net/tcp", "/proc/self/net/tcp6"];
const NO_TABLE = ["ENOENT", "EACCES", "EPERM", "ERR_ACCESS_DENIED"];
/** The kernel may skip a row if the table changes between two reads. */
const SCANS_MAX = 3;
/** How long a scan may block the event loop. */
const SLICE_MS = 2;
const READ_BYTES = 16 * 1024;
const ROW = /^ *\d+: (\w+:\w+ \w+:\w+)(?: +\S+){4} +(\d+) +\S+ +(\d+)/gm;

const DEFAULT_OVERFLOW_UID = 65_534;
/** The number of valid user ids, all of which the initial user namespace maps. */
const ALL_UIDS = 2 ** 32 - 1;

interface Lookup {
  /** The addresses of the client's socket, as each table would print them. */
  readonly keys: readonly string[];
  readonly resolve: (owner: SocketOwner) => void;
  readonly reject: (error: unknown) => void;
  scans: number;
}

let waiting: Lookup[] = [];
let isScanning = false;

/**
 * Whether the other end of a connection belongs to this process's user or root. Only Linux reveals
 * that, so every peer is trusted on other systems.
 * @param alsoTrusted - a further user id
 * @throws the operating system's error, such as `EMFILE`
 */
export async function peerUser(socket: Socket, alsoTrusted?: number): Promise<PeerUser> {
  const owner = await peerOwner(socket);
  // The addresses of a closed connection may already belong to another one.
  if (owner === "absent" || socket.destroyed) return "absent";
  if (owner === "unknown") return process.platform === "linux" ? "unnamed" : "trusted";
  if (![0, process.geteuid?.(), alsoTrusted].includes(owner)) return "stranger";
  return standsForUnmappedUsers(owner) ? "unnamed" : "trusted";
}

/** A user namespace shows every user that it does not map as the overflow user. */
function standsForUnmappedUsers(uid: number): boolean {
  if (uid !== Number(readProc("/proc/sys/kernel/overflowuid") ?? DEFAULT_OVERFLOW_UID))
    return false;
  const ranges = readProc("/proc/self/uid_map")?.matchAll(/(\d+)$/gm) ?? [];
  return [...ranges].reduce((sum, [count]) => sum + Number(count), 0) < ALL_UIDS;
}

function readProc(path: string): string | undefined {
  try {
    return readFileSync(path, "latin1");
  } catch (error) {
    if (NO_TABLE.includes(codeOf(error) ?? "")) return undefined;
    throw error;
  }
}

/**
 * Finds the user who owns the other end of a TCP connection, in Linux's socket tables.
 * A scan's cost grows with the number of sockets, so concurrent lookups share one.
 * @throws the operating system's error, such as `EMFILE`
 */
export function peerOwner(socket: Endpoints): Promise<SocketOwner> {
  const { localAddress, localPort, remoteAddress, remotePort } = socket;
  if (!localAddress || !localPort || !remoteAddress || !remotePort)
    return Promise.resolve("absent");
  if (process.platform !== "linux") return Promise.resolve("unknown");
  const targets = spellings(localAddress, localPort);
  const keys = spellings(remoteAddress, remotePort).map((source, at) => `${source} ${targets[at]}`);
  return new Promise((resolve, reject) => {
    waiting.push({ keys, resolve, reject, scans: 0 });
    if (!isScanning) void scanAll();
  });
}

async function scanAll(): Promise<void> {
  isScanning = true;
  while (waiting.length > 0) {
    await nextTurn();
    const batch = new Set(waiting);
    waiting = [];
    try {
      const hasRows = await scan(batch);
      for (const lookup of batch) {
        lookup.scans += 1;
        // A real table lists at least the listener. That of WSL 1 is always empty.
        if (!hasRows) lookup.resolve("unknown");
        else if (lookup.scans < SCANS_MAX) waiting.push(lookup);
        else lookup.resolve("absent");
      }
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
  }
  isScanning = false;
}

/**
 * Resolves and removes the lookups that it finds.
 * @returns whether the tables list any socket
 */
async function scan(batch: Set<Lookup>): Promise<boolean> {
  const byKey = new Map([...batch].flatMap((lookup) => lookup.keys.map((key) => [key, lookup])));
  let hasRows = false;
  let sliceEndMs = performance.now() + SLICE_MS;
  for (const table of TABLES) {
    for (const lines of linesOf(table)) {
      for (const [, key, uid, inode] of lines.matchAll(ROW)) {
        hasRows = true;
        const lookup = byKey.get(key as string);
        // A socket that its process has closed has no inode, and is listed as root's.
        if (lookup !== undefined && inode !== "0" && batch.delete(lookup))
          lookup.resolve(Number(uid));
      }
      if (batch.size === 0) return true;
      if (performance.now() < sliceEndMs) continue;
      await nextTurn();
      sliceEndMs = performance.now() + SLICE_MS;
    }
  }
  return hasRows;
}

/**
 * Yields whole lines. The kernel returns one page per read, so asynchronous reads would take one turn
 * of a busy event loop for every 27 sockets.
 */
function* linesOf(table: string): Generator<string> {
  let descriptor: number;
  try {
    descriptor = openSync(table, "r");
  } catch (error) {
    if (NO_TABLE.includes(codeOf(error) ?? "")) return;
    throw error;
  }
  try {
    const buffer = Buffer.allocUnsafe(READ_BYTES);
    let rest = "";
    for (
      let bytes = readSync(descriptor, buffer);
      bytes > 0;
      bytes = readSync(descriptor, buffer)
    ) {
      const text = rest + buffer.toString("latin1", 0, bytes);
      const end = text.lastIndexOf("\n") + 1;
      rest = text.slice(end);
      yield text.slice(0, end);
    }
  } finally {
    closeSync(descriptor);
  }
}

/** An endpoint in the table for IPv6 and, if it has an IPv4 address, in that for IPv4. */
function spellings(address: string, port: number): string[] {
  const bytes = ipv6Bytes(isIPv4(address) ? `::ffff:${address}` : address.replace(/%.*/, ""));
  const isMapped = bytes.toString("hex", 0, 12) === "ffff".padStart(24, "0");
  // The tables print an address as words in the machine's byte order.
  if (endianness() === "LE") bytes.swap32();
  const full = `${bytes.toString("hex")}:${port.toString(16).padStart(4, "0")}`.toUpperCase();
  return isMapped ? [full, full.slice(24)] : [full];
}

function ipv6Bytes(address: string): Buffer {
  const [head = "", tail = ""] = new URL(`http://[${address}]`).hostname
    .slice(1, -1)
    .split("::")
    .map((half) => half.replace(/(\w+):?/g, (_, group: string) => group.padStart(4, "0")));
  return Buffer.from(head + tail.padStart(32 - head.length, "0"), "hex");
}
