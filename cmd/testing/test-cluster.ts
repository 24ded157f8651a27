import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fill } from "./fill.ts";
import { type Gateway, openGateway } from "./gateway.ts";
import {
  freePorts,
  type LaunchOptions,
  LocalCluster,
  loopback,
  numberedIds,
} from "./launcher/index.ts";
import { closeNode, explainStartError, nodeProgram, sendCommand } from "./node-program.ts";
import type { Disturbance, StartTestClusterOptions, TestCluster } from "./test-server.ts";

/**
 * Raft timing settings, shorter than the production defaults so that tests do not wait long for a
 * failover.
 */
const TIMING = {
  NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "500ms",
  NORNICDB_CLUSTER_RAFT_HEARTBEAT_TIMEOUT: "50ms",
  NORNICDB_CLUSTER_RAFT_LEADER_LEASE_TIMEOUT: "250ms",
};
const POLL_MS = 10;
const SIZES: readonly number[] = [3, 5, 7];

/**
 * Starts a Raft test cluster.
 * @param remove - deletes the data directory if it is temporary
 */
export async function startCluster(
  options: StartTestClusterOptions,
  folder: string,
  remove: () => void,
): Promise<TestCluster> {
  const { nodes, cypher, snapshot, seed = 1 } = options;
  if (!SIZES.includes(nodes))
    throw new RangeError(`nodes: expected one of ${SIZES.join(", ")}; got ${nodes}`);
  if (!Number.isSafeInteger(seed)) throw new RangeError(`seed: expected an integer; got ${seed}`);
  const temporary = options.dataDir === undefined ? folder : undefined;
  const ports =
    temporary === undefined ? await persistentPorts(folder, nodes) : await freePorts(3 * nodes);
  const ids = numberedIds(nodes);
  // Like peer ports, client ports are fixed across restarts: drivers cache the routing table.
  const address = (kind: number, id: string) =>
    loopback(ports[kind * nodes + ids.indexOf(id)] as number);
  const launcher = new LocalCluster({
    topology: { mode: "raft", voters: ids },
    addresses: new Map(ids.map((id) => [id, address(0, id)])),
    directory: folder,
    environment: (id) => ({
      ...TIMING,
      NORNICDB_BOLT_ENABLED: "true",
      NORNICDB_BOLT_ADDR: address(1, id),
      NORNICDB_HTTP_ADDR: address(2, id),
    }),
    process: nodeProgram({ temporary }),
  });
  const partitioned = new Set<string>();
  const gatewayTo = (kind: number) =>
    openGateway(() => {
      const id = launcher.running().find((one) => !partitioned.has(one));
      return id === undefined ? undefined : new URL(`tcp://${address(kind, id)}`);
    });
  const gateways = { bolt: await gatewayTo(1), http: await gatewayTo(2) };
  const cluster = new Cluster({ launcher, partitioned, temporary, seed, remove, gateways });
  try {
    if (snapshot === undefined) await cluster.heal();
    else await cluster.bootstrapFrom(snapshot);
    await fill(cluster.http, cypher);
    return cluster;
  } catch (error) {
    await cluster.close();
    throw error;
  }
}

/**
 * Returns the cluster's ports, saved in `ports.json` on first use. A restart must reuse them
 * because the stored membership contains addresses.
 */
async function persistentPorts(folder: string, nodes: number): Promise<readonly number[]> {
  const file = path.join(folder, "ports.json");
  if (existsSync(file)) {
    const stored = JSON.parse(readFileSync(file, "utf8")) as readonly number[];
    if (stored.length === 3 * nodes) return stored;
    throw new RangeError(`nodes: ${folder} holds a cluster of ${stored.length / 3}, not ${nodes}`);
  }
  const ports = await freePorts(3 * nodes);
  mkdirSync(folder, { recursive: true });
  writeFileSync(file, JSON.stringify(ports));
  return ports;
}

interface ClusterDeps {
  readonly launcher: LocalCluster;
  /** The nodes that are partitioned from their peers. The client-facing proxies avoid them. */
  readonly partitioned: Set<string>;
  readonly temporary: string | undefined;
  readonly seed: number;
  readonly remove: () => void;
  readonly gateways: { readonly bolt: Gateway; readonly http: Gateway };
}

class Cluster implements TestCluster {
  readonly bolt: string;
  readonly http: string;
  readonly #deps: ClusterDeps;
  readonly #launcher: LocalCluster;
  readonly #random: (below: number) => number;
  #launchOptions: LaunchOptions = {};
  #closing: Promise<void> | undefined;

  constructor(deps: ClusterDeps) {
    this.#deps = deps;
    this.#launcher = deps.launcher;
    this.#random = mulberry32(deps.seed);
    this.bolt = `neo4j://${deps.gateways.bolt.address}`;
    this.http = `http://${deps.gateways.http.address}`;
  }

  async leader(): Promise<string> {
    for (;;) {
      const connected = this.#launcher.ids().filter((id) => !this.#deps.partitioned.has(id));
      const leader = await this.#launcher.findLeader(connected);
      if (leader !== undefined) return leader;
      await sleep(POLL_MS);
    }
  }

  async kill(name?: string): Promise<string> {
    const id = await this.#resolve(name);
    if (this.#launcher.find(id) !== undefined) await this.#launcher.kill(id);
    return id;
  }

  async cutOff(name?: string): Promise<string> {
    const id = await this.#resolve(name);
    const server = this.#launcher.find(id);
    if (server !== undefined) sendCommand(server, "cut");
    this.#deps.partitioned.add(id);
    return id;
  }

  async heal(): Promise<void> {
    await Promise.all(this.#launcher.ids().map((id) => this.#revive(id)));
    await this.#untilHealthy();
  }

  /** Restores the snapshot on the first node, then adds the others to its cluster. */
  async bootstrapFrom(snapshot: string): Promise<void> {
    const [first, ...others] = this.#launcher.ids() as [string, ...string[]];
    const topology = { mode: "raft", voters: [] } as const;
    const restoring = { ...nodeProgram({ temporary: this.#deps.temporary, snapshot }), topology };
    const { url, listening } = await this.#launcher
      .launch(first, restoring)
      .catch(explainStartError);
    const environment = { NORNICDB_CLUSTER_RAFT_CLUSTER_ID: listening.clusterId as string };
    this.#launchOptions = { topology, environment };
    await this.leader();
    for (const id of others) {
      await this.#revive(id);
      const added = await fetch(`${url}/admin/cluster/add`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ node_id: id, address: this.#launcher.address(id) }),
      });
      if (!added.ok) throw new Error(`${id} cannot join: ${await added.text()}`);
    }
    await this.#untilHealthy();
  }

  async disturb(): Promise<Disturbance> {
    await this.heal();
    const leader = await this.leader();
    const followers = this.#launcher.ids().filter((id) => id !== leader);
    // The random seed chooses whether the leader or a follower fails. It cannot choose a fixed
    // node, because elections are not deterministic.
    const wasLeader = this.#random(2) === 0;
    const follower = followers[this.#random(followers.length)] as string;
    const kind = this.#random(2) === 0 ? "killed" : "cut off";
    const node = wasLeader ? leader : follower;
    await (kind === "killed" ? this.kill(node) : this.cutOff(node));
    return { kind, node, wasLeader };
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    const { gateways, temporary, remove, launcher } = this.#deps;
    gateways.bolt.close();
    gateways.http.close();
    // Data that is about to be deleted needs no clean shutdown.
    if (temporary === undefined) {
      await Promise.all(launcher.running().map((id) => closeNode(launcher.node(id))));
    }
    await launcher.close();
    remove();
  }

  /** @throws RangeError if no node has that name */
  async #resolve(name: string | undefined): Promise<string> {
    if (name === undefined) return this.leader();
    this.#launcher.address(name);
    return name;
  }

  /** Reconnects the node if it is running, and starts it otherwise. */
  async #revive(id: string): Promise<void> {
    this.#deps.partitioned.delete(id);
    const server = this.#launcher.find(id);
    if (server !== undefined) sendCommand(server, "heal");
    else await this.#launcher.launch(id, this.#launchOptions).catch(explainStartError);
  }

  /** Waits until every node knows the leader and the leader reaches every node. */
  async #untilHealthy(): Promise<void> {
    for (const id of this.#launcher.ids()) {
      const isOk = (route: string) => this.#launcher.isOk(id, route);
      while (!(await isOk("/readyz")) || !(await isOk("/cluster/health"))) await sleep(POLL_MS);
    }
  }
}

/** A seeded generator of integers below a bound, identical on every platform. */
function mulberry32(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) % below;
  };
}
