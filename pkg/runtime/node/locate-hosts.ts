/** Finds out which host names and addresses belong to this machine. */

import { spawnSync } from "node:child_process";
import { BlockList, isIP, isIPv6 } from "node:net";
import { type NetworkInterfaceInfo, networkInterfaces } from "node:os";

/** A name that takes longer counts as unresolved. It allows for one silent name server. */
const LOOKUP_TIMEOUT_MS = 8_000;

/** Prints each answer at once, so that one slow name does not hide the others. */
const RESOLVER = `for (const host of process.argv.slice(1))
  require("node:dns").lookup(host, { all: true }, (_, found = []) =>
    require("node:fs").writeSync(1, [host, ...found.map((one) => one.address)].join(" ") + "\\n"));`;

interface Location {
  readonly addresses: readonly string[];
  readonly isLocal: boolean;
}

/** A process loads its settings several times, and a reload must not depend on the name server. */
const LOCATED = new Map<string, readonly Location[]>();

/**
 * Blocks until the names are resolved.
 * @returns the location of each host, in the same order
 */
export function locateHosts(hosts: readonly string[]): readonly Location[] {
  const key = hosts.join(" ");
  const known = LOCATED.get(key);
  if (known !== undefined) return known;
  const resolved = resolve(hosts.filter((host) => isIP(host) === 0));
  const own = ownAddresses();
  const locations = hosts.map((host) => {
    const addresses = isIP(host) === 0 ? (resolved.get(host) ?? []) : [host];
    return { addresses, isLocal: addresses.some((one) => own.check(one, familyOf(one))) };
  });
  if (locations.filter(({ isLocal }) => isLocal).length === 1) LOCATED.set(key, locations);
  return locations;
}

/**
 * Settings are loaded synchronously, and Node.js has no synchronous lookup. Unlike a thread, a
 * process can be ended while it waits for a name server.
 */
function resolve(names: readonly string[]): Map<string, readonly string[]> {
  if (names.length === 0) return new Map();
  const unique = [...new Set(names)];
  const { stdout } = spawnSync(process.execPath, ["--eval", RESOLVER, "--", ...unique], {
    // The application's preloads must not run. libuv uses half of its pool for lookups.
    env: { ...process.env, NODE_OPTIONS: "", UV_THREADPOOL_SIZE: String(2 * unique.length) },
    encoding: "utf8",
    timeout: LOOKUP_TIMEOUT_MS,
    killSignal: "SIGKILL",
  });
  const lines = (stdout ?? "").split("\n").map((line) => line.split(" "));
  return new Map(lines.map(([name = "", ...addresses]) => [name, addresses]));
}

const familyOf = (address: string): "ipv4" | "ipv6" => (isIPv6(address) ? "ipv6" : "ipv4");

function ownAddresses(): BlockList {
  const own = new BlockList();
  own.addSubnet("127.0.0.0", 8);
  own.addAddress("::1", "ipv6");
  for (const { address } of interfaceAddresses()) own.addAddress(address, familyOf(address));
  return own;
}

/** Empty in a sandbox that forbids the call. A node that needs an address then asks for a setting. */
export function interfaceAddresses(): readonly NetworkInterfaceInfo[] {
  try {
    return Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  } catch {
    return [];
  }
}
