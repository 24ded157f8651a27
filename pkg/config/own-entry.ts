/** Finds a node's own entry in a peer list that all machines share (rule CF-31). */

import { sh } from "../base/shell.ts";
import { formatHostPort, isLoopback, type PeerAddress } from "./address.ts";
import { environmentName as name, type SettingName, type Values } from "./settings.ts";

/** Where a host name or an IP address leads. */
export interface HostLocation {
  /** Empty if the name could not be resolved. */
  readonly addresses: readonly string[];
  /** True if one of the addresses belongs to this machine. */
  readonly isLocal: boolean;
}

/** @returns the location of each host, in the same order */
export type LocateHosts = (hosts: readonly string[]) => readonly HostLocation[];

export interface OwnEntry {
  /** The list that has the entry. */
  readonly list: SettingName;
  /** The values that the entry implies. A value that is set takes precedence. */
  readonly values: Partial<Values>;
}

export interface NoEntry {
  readonly sentence: string;
  /** No entry is this machine, which a late address or name server can cause. */
  readonly isUnlisted?: true;
}

type LocatedPeer = PeerAddress & HostLocation;

/** The settings that cannot be checked if the entry is unknown. */
export const DERIVED_SETTINGS: readonly SettingName[] = [
  "cluster.node_id",
  "cluster.bind_addr",
  "cluster.advertise_addr",
  "cluster.ha.role",
];

/**
 * @param isGiven - whether a source sets the setting
 * @returns undefined unless the node is to take its id and addresses from its peers
 */
export function findOwnEntry(
  v: Values,
  isGiven: (setting: SettingName) => boolean,
  locate: LocateHosts,
): OwnEntry | NoEntry | undefined {
  if (!v["cluster.node_from_peers"] || v["cluster.mode"] === "standalone") return undefined;
  const isPair = v["cluster.mode"] === "ha_standby";
  const list = isPair ? "cluster.ha.peers" : "cluster.raft.peers";
  const peers = v[list];
  if (peers.length === 0) return { sentence: `needs ${name(list)}, with an entry for every node` };

  const id = v["cluster.node_id"];
  const entry =
    id === null
      ? entryOfMachine(locatePeers(peers, locate), list, isGiven("cluster.bind_addr"))
      : entryWithId(peers, list, id);
  if ("sentence" in entry) return entry;

  const address = { host: entry.host, port: entry.port };
  return {
    list,
    values: {
      "cluster.node_id": entry.id,
      "cluster.bind_addr": address,
      "cluster.advertise_addr": address,
      ...(isPair && { "cluster.ha.role": entry.id === peers[0]?.id ? "primary" : "standby" }),
    },
  };
}

function entryWithId(
  peers: readonly PeerAddress[],
  list: SettingName,
  id: string,
): PeerAddress | NoEntry {
  const remedy = `add one, or correct ${name("cluster.node_id")}`;
  const sentence = `finds no entry for ${id} in ${name(list)}; ${remedy}`;
  return peers.find((peer) => peer.id === id) ?? { sentence };
}

function locatePeers(peers: readonly PeerAddress[], locate: LocateHosts): LocatedPeer[] {
  const locations = locate(peers.map(({ host }) => host));
  return peers.map((peer, at) => ({ ...peer, ...(locations[at] as HostLocation) }));
}

function entryOfMachine(
  peers: readonly LocatedPeer[],
  list: SettingName,
  hasBindAddress: boolean,
): PeerAddress | NoEntry {
  const [own, ...others] = peers.filter(({ isLocal }) => isLocal);
  const choose = `set ${name("cluster.node_id")} to choose an entry`;
  if (own === undefined) {
    const found = peers.map(describe).join(", ");
    const sentence = `no entry of ${name(list)} is this machine: ${found}; add or correct its entry, or ${choose}`;
    return { sentence, isUnlisted: true };
  }
  if (others.length > 0) {
    const found = [own, ...others].map(describe).join(", ");
    return { sentence: `several entries of ${name(list)} are this machine: ${found}; ${choose}` };
  }
  // Debian's installer maps a machine's own name to 127.0.1.1.
  if (peers.length > 1 && !hasBindAddress && isLoopback(own.addresses[0] ?? own.host)) {
    const wildcard = formatHostPort({ host: "0.0.0.0", port: own.port });
    const remedy = `correct the entry or /etc/hosts, or set ${sh`${name("cluster.bind_addr")}=${wildcard}`}`;
    const cause = `${describe(own)}, a loopback address, at which the other machines cannot connect`;
    return { sentence: `${cause}; ${remedy}` };
  }
  return own;
}

function describe({ id, host, addresses }: LocatedPeer): string {
  if (addresses.includes(host)) return `${id} is ${host}`;
  const result = addresses.length > 0 ? `is ${addresses.join(" and ")}` : "does not resolve";
  return `${id} (${host}) ${result}`;
}
