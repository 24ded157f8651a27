import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "undici";
import {
  type Environment,
  type Exit,
  freePorts,
  LocalCluster,
  loopback,
  numberedIds,
  type Server,
  type Topology,
} from "../../../cmd/testing/launcher/index.ts";
import { NORNICD } from "../../harness/nornicd.ts";
import type { NetworkLab } from "./network-lab.ts";

/** The fields that tests use from the `replication` object of `/health`. */
export interface NodeHealth {
  readonly node_id: string;
  readonly role: string;
  readonly is_leader: boolean;
  readonly leader_id: string | null;
  readonly term: number;
  readonly commit_index: number;
  readonly applied_index: number;
  readonly peers: readonly { readonly id: string; readonly role: string | null }[];
  /** Only in `ha_standby` mode. */
  readonly stage?: string;
  readonly in_sync?: boolean;
  readonly split_brain_possible?: boolean;
}

export interface NodesOptions {
  /** Applies to every node but the witness. */
  readonly environment?: Environment;
  /** Runs each node in its own network namespace, so that links can be cut. */
  readonly lab?: NetworkLab | undefined;
  /** Size of the HTTP connection pool to each node. */
  readonly connections?: number;
  /** Data directories outside the temporary directory, by node id. */
  readonly dataDirs?: Readonly<Record<string, string>>;
}

export interface ChaosClusterOptions extends NodesOptions {
  readonly nodes: number;
  /** How many of the nodes bootstrap the cluster. The test adds the others. */
  readonly initialVoters?: number;
}

const CONNECTIONS = 64;
const LAB_CLUSTER_PORT = 7688;
const NO_BOOTSTRAP = { NORNICDB_CLUSTER_RAFT_PEERS: "", NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false" };
const POLL_MS = 20;
const LEADER_MS_MAX = 30_000;

/** The log messages that mark the start of a leadership, in `raft` and `ha_standby` mode. */
const LEADERSHIP_MESSAGES = ["Transitioning to LEADER state", "Promoting to PRIMARY role"];

/** A term and the node that led it. */
export type Leadership = readonly [term: number, node: string];

interface NodeEndpoint {
  readonly httpAddress: string;
  readonly socketPath?: string;
  readonly wrapper?: readonly string[];
}

/** A node of a `LocalCluster` with a connection pool. Its client ports stay the same across restarts. */
export class RaftNode {
  readonly id: string;
  readonly index: number;
  readonly dataDir: string;
  readonly clusterAddress: string;
  readonly pool: Pool;
  readonly url: string;
  /** Set by the first start with Bolt enabled. */
  boltAddress = "";
  /** Set by the first start with SQL enabled. */
  sqlPort = 0;
  readonly #launcher: LocalCluster;
  readonly #endpoint: NodeEndpoint;

  constructor(launcher: LocalCluster, id: string, endpoint: NodeEndpoint, connections: number) {
    this.#launcher = launcher;
    this.#endpoint = endpoint;
    this.id = id;
    this.index = launcher.ids().indexOf(id);
    this.dataDir = launcher.folder(id);
    this.clusterAddress = launcher.address(id);
    this.url = `http://${endpoint.httpAddress}`;
    const { socketPath } = endpoint;
    this.pool = new Pool(this.url, {
      connections,
      pipelining: 1,
      ...(socketPath === undefined ? {} : { connect: { socketPath } }),
    });
  }

  get server(): Server | undefined {
    return this.#launcher.find(this.id);
  }

  /** @param overrides - apply to this start only */
  async start(overrides: Environment = {}): Promise<void> {
    const { httpAddress, wrapper = [] } = this.#endpoint;
    const environment: Record<string, string> = {
      NORNICDB_HTTP_ADDR: httpAddress,
      ...this.#launcher.environmentOf(this.id),
      ...overrides,
    };
    if (environment.NORNICDB_BOLT_ENABLED === "true") {
      this.boltAddress ||= loopback((await freePorts(1))[0] as number);
      environment.NORNICDB_BOLT_ADDR = this.boltAddress;
    }
    if (environment.NORNICDB_SQL_ENABLED === "true") {
      this.sqlPort ||= (await freePorts(1))[0] as number;
      environment.NORNICDB_SQL_ADDR = loopback(this.sqlPort);
    }
    await this.#launcher.launch(this.id, { environment, wrapper });
  }

  kill(signal: "SIGKILL" | "SIGTERM" = "SIGKILL"): Promise<Exit> {
    return this.#launcher.stop(this.id, signal);
  }

  pause(): void {
    this.server?.process.kill("SIGSTOP");
  }

  resume(): void {
    this.server?.process.kill("SIGCONT");
  }

  wipe(): void {
    this.#launcher.wipe(this.id);
  }

  /** Undefined if the node is stopped or does not respond. */
  async health(timeoutMs = 500): Promise<NodeHealth | undefined> {
    if (this.server === undefined) return undefined;
    try {
      const body = (await this.get("/health", timeoutMs)) as { replication?: NodeHealth };
      return body.replication;
    } catch {
      return undefined;
    }
  }

  /** Returns the JSON body, regardless of the status. */
  async get(requestPath: string, timeoutMs = 5_000): Promise<unknown> {
    const response = await this.pool.request({
      method: "GET",
      path: requestPath,
      signal: AbortSignal.timeout(timeoutMs),
    });
    return response.body.json();
  }

  async post(requestPath: string, body: unknown, timeoutMs = 30_000): Promise<JsonResponse> {
    const response = await this.pool.request({
      method: "POST",
      path: requestPath,
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(timeoutMs),
    });
    const text = await response.body.text();
    return { status: response.statusCode, body: text === "" ? null : JSON.parse(text) };
  }

  log(): string {
    return this.#launcher.log(this.id);
  }

  /** The terms that this node led, according to its server log across restarts. */
  leaderships(): Leadership[] {
    const found: Leadership[] = [];
    for (const line of this.log().split("\n")) {
      if (!LEADERSHIP_MESSAGES.some((text) => line.includes(text))) continue;
      const { term } = JSON.parse(line) as { term: number };
      found.push([term, this.id]);
    }
    return found;
  }

  /** Resident memory, in bytes. */
  rssBytes(): number {
    const pid = this.server?.process.pid;
    const text = execFileSync("ps", ["-o", "rss=", "-p", String(pid)], { encoding: "utf8" });
    return Number(text) * 1024;
  }

  logBytes(): number {
    return bytesUnder(path.join(this.dataDir, "replication"));
  }
}

export interface JsonResponse {
  readonly status: number;
  // biome-ignore lint/suspicious/noExplicitAny: tests inspect responses field by field
  readonly body: any;
}

/** The nodes of a topology, not yet started. */
export interface Nodes {
  readonly launcher: LocalCluster;
  readonly nodes: readonly RaftNode[];
}

/** Places the nodes in a temporary directory, on loopback ports or in the namespaces of a lab. */
export async function createNodes(
  ids: readonly string[],
  topology: Topology,
  options: NodesOptions = {},
): Promise<Nodes> {
  const { lab, dataDirs = {}, connections = CONNECTIONS } = options;
  const ports = lab === undefined ? await freePorts(2 * ids.length) : [];
  const hosts = ids.map((id, at) => {
    const host = lab?.hosts[at];
    if (lab !== undefined && host !== undefined) {
      const address = `${host.address}:${LAB_CLUSTER_PORT}`;
      return { ...host, id, address, httpAddress: lab.httpAddress };
    }
    const [cluster, http] = ports.slice(2 * at) as [number, number];
    return { id, address: loopback(cluster), httpAddress: loopback(http) };
  });
  const witness = topology.mode === "ha_standby" ? topology.witness : undefined;
  const joinsLater = (id: string) => topology.mode === "raft" && !topology.voters.includes(id);
  const logging = { NORNICDB_LOG_LEVEL: "info", NORNICDB_LOG_FORMAT: "json" };
  const launcher = new LocalCluster({
    topology,
    addresses: new Map(hosts.map(({ id, address }) => [id, address])),
    directory: mkdtempSync(path.join(tmpdir(), `nornic-${topology.mode}-`)),
    dataDirs,
    environment: (id) => ({
      ...logging,
      ...(joinsLater(id) && NO_BOOTSTRAP),
      ...(id !== witness && options.environment),
    }),
    process: { program: NORNICD },
  });
  return {
    launcher,
    nodes: hosts.map((host) => new RaftNode(launcher, host.id, host, connections)),
  };
}

/** Kills the nodes and deletes their data. With `CHAOS_KEEP` it keeps the data and the logs. */
export async function destroyNodes({ launcher, nodes }: Nodes): Promise<void> {
  await launcher.close();
  await Promise.all(nodes.map(({ pool }) => pool.destroy()));
  if (process.env.CHAOS_KEEP === undefined) return launcher.destroy();
  for (const id of launcher.ids()) {
    writeFileSync(path.join(launcher.directory, `${id}.log`), launcher.log(id));
  }
  console.log(`kept: ${launcher.directory}`);
}

/**
 * One replication group of any mode under faults. Its requests have timeouts and can enter network
 * namespaces, so it also observes suspended and partitioned nodes.
 */
export class ChaosCluster implements AsyncDisposable {
  readonly nodes: readonly RaftNode[];
  readonly #all: Nodes;

  /** @param members - a subset of `all`, such as one region */
  protected constructor(all: Nodes, members = all.nodes) {
    this.#all = all;
    this.nodes = members;
  }

  /** Starts the initial members and waits for a leader. */
  static async start(options: ChaosClusterOptions): Promise<ChaosCluster> {
    const ids = numberedIds(options.nodes);
    const voters = ids.slice(0, options.initialVoters);
    const cluster = new ChaosCluster(await createNodes(ids, { mode: "raft", voters }, options));
    try {
      await Promise.all(voters.map((id) => cluster.node(id).start()));
      await cluster.leader();
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  node(id: string): RaftNode {
    const found = this.nodes.find((node) => node.id === id);
    if (found === undefined) throw new Error(`unknown node ${id}`);
    return found;
  }

  running(): RaftNode[] {
    return this.nodes.filter(({ server }) => server !== undefined);
  }

  followers(leader: RaftNode): RaftNode[] {
    return this.running().filter((node) => node !== leader);
  }

  /** Waits for a leader among `nodes`. If several claim to lead, the highest term wins. */
  async leader(nodes?: readonly RaftNode[], timeoutMs = LEADER_MS_MAX): Promise<RaftNode> {
    const untilMs = performance.now() + timeoutMs;
    let seen: readonly (NodeHealth | undefined)[] = [];
    while (performance.now() < untilMs) {
      const candidates = nodes ?? this.running();
      seen = await Promise.all(candidates.map((node) => node.health()));
      const leaders = seen.filter((health) => health?.is_leader === true);
      const newest = leaders.sort((a, b) => (b?.term ?? 0) - (a?.term ?? 0))[0];
      if (newest !== undefined) return this.node(newest.node_id);
      await sleep(POLL_MS);
    }
    const logs = (nodes ?? this.running()).flatMap((node) => node.log().split("\n").slice(-20));
    throw new Error(
      `no leader within ${timeoutMs} ms: ${JSON.stringify(seen)}\n${logs.join("\n")}`,
    );
  }

  async term(nodes?: readonly RaftNode[]): Promise<number> {
    const all = await Promise.all((nodes ?? this.running()).map((node) => node.health(2_000)));
    return Math.max(0, ...all.map((health) => health?.term ?? 0));
  }

  /** Waits until the nodes report the same applied index, and returns it. */
  async converged(nodes = this.running(), timeoutMs = 60_000): Promise<number> {
    const untilMs = performance.now() + timeoutMs;
    let seen: readonly (NodeHealth | undefined)[] = [];
    while (performance.now() < untilMs) {
      seen = await Promise.all(nodes.map((node) => node.health(2_000)));
      const applied = new Set(seen.map((health) => health?.applied_index ?? -1));
      const [index] = applied;
      if (applied.size === 1 && index !== undefined && index > 0) return index;
      await sleep(POLL_MS);
    }
    throw new Error(
      `the applied indexes still differ after ${timeoutMs} ms: ${JSON.stringify(seen)}`,
    );
  }

  /** Waits until these nodes have applied everything up to `index`. */
  async caughtUp(index: number, nodes = this.running(), timeoutMs = 60_000): Promise<void> {
    const untilMs = performance.now() + timeoutMs;
    let seen: readonly number[] = [];
    while (performance.now() < untilMs) {
      const all = await Promise.all(nodes.map((node) => node.health(2_000)));
      seen = all.map((health) => health?.applied_index ?? 0);
      if (seen.every((applied) => applied >= index)) return;
      await sleep(POLL_MS);
    }
    throw new Error(`index ${index} not applied within ${timeoutMs} ms: ${seen.join(", ")}`);
  }

  /**
   * Counts the terms that had a leader, and lists those with two, which violate election safety.
   */
  leaderships(): { readonly terms: number; readonly doubled: readonly string[] } {
    const byTerm = new Map<number, Set<string>>();
    for (const [term, id] of this.nodes.flatMap((node) => node.leaderships())) {
      byTerm.set(term, (byTerm.get(term) ?? new Set()).add(id));
    }
    const doubled = [...byTerm]
      .filter(([, ids]) => ids.size > 1)
      .map(([term, ids]) => `term ${term}: ${[...ids].join(", ")}`);
    return { terms: byTerm.size, doubled };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return destroyNodes(this.#all);
  }
}

export function bytesUnder(directory: string): number {
  let bytes = 0;
  for (const entry of readdirSync(directory, { withFileTypes: true, recursive: true })) {
    if (!entry.isFile()) continue;
    const file = path.join(entry.parentPath, entry.name);
    bytes += statSync(file, { throwIfNoEntry: false })?.size ?? 0;
  }
  return bytes;
}
