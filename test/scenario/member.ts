import path from "node:path";
import { freePorts } from "../../cmd/testing/launcher/free-ports.ts";
import type { RunningServer } from "../../pkg/database/server/index.ts";
import { type LogLine, recordingLogger } from "../harness/embedded-cluster.ts";
import type { Links } from "./links.ts";
import { program, THREAD_SETTINGS } from "./program.ts";

/** Short timeouts for a cluster on loopback. */
const FAST: Readonly<Record<string, string>> = {
  NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "1s",
  NORNICDB_CLUSTER_RAFT_HEARTBEAT_TIMEOUT: "100ms",
  NORNICDB_CLUSTER_RAFT_LEADER_LEASE_TIMEOUT: "500ms",
  NORNICDB_CLUSTER_CROSS_REGION_BATCH_TIMEOUT: "20ms",
  NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "200",
  NORNICDB_CLUSTER_HA_FAILOVER_TIMEOUT: "3s",
  NORNICDB_CLUSTER_HA_LEASE_TTL: "3s",
  NORNICDB_CLUSTER_HA_RECONNECT_INTERVAL: "50ms",
  NORNICDB_CLUSTER_HA_MAX_RECONNECT_BACKOFF: "200ms",
};

/** An in-process server with its own sockets. */
export class Member {
  readonly id: string;
  readonly folder: string;
  readonly lines: LogLine[] = [];
  readonly #listenPort: number;
  readonly #dialPort: number;
  #environment: Readonly<Record<string, string>> = {};
  #server: RunningServer | undefined;

  private constructor(id: string, home: string, listenPort: number, dialPort: number) {
    this.id = id;
    this.folder = path.join(home, id);
    this.#listenPort = listenPort;
    this.#dialPort = dialPort;
  }

  static async make(id: string, home: string, links: Links): Promise<Member> {
    const [listenPort = 0] = await freePorts(1);
    return new Member(id, home, listenPort, await links.open(id, listenPort));
  }

  /** The advertised address, which is that of the node's proxy. */
  get address(): string {
    return `127.0.0.1:${this.#dialPort}`;
  }

  get isRunning(): boolean {
    return this.#server !== undefined;
  }

  get url(): string {
    const url = this.#server?.httpUrl;
    if (url === undefined || url === null) throw new Error(`${this.id} is not running`);
    return url;
  }

  /** Merges settings for later starts. An empty string unsets a setting. */
  configure(environment: Readonly<Record<string, string>>): void {
    this.#environment = { ...this.#environment, ...environment };
  }

  get settings(): Record<string, string> {
    const given = Object.entries({ ...FAST, ...this.#environment });
    return {
      ...Object.fromEntries(given.filter(([, value]) => value !== "")),
      NORNICDB_CLUSTER_NODE_ID: this.id,
      NORNICDB_CLUSTER_BIND_ADDR: `127.0.0.1:${this.#listenPort}`,
      NORNICDB_CLUSTER_ADVERTISE_ADDR: this.address,
      ...THREAD_SETTINGS,
      NORNICDB_DATA_DIR: this.folder,
      NORNICDB_CLUSTER_DATA_DIR: path.join(this.folder, "replication"),
      NORNICDB_HTTP_ADDR: "127.0.0.1:0",
      NORNICDB_BOLT_ENABLED: "false",
    };
  }

  /** @throws ReplicationError when the node refuses to start */
  async start(): Promise<void> {
    const { config } = program.loadConfig({ env: this.settings });
    const start = config.witness ? program.startWitness : program.startServer;
    this.#server = await start(config, recordingLogger(this.lines, this.id));
  }

  async stop(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    await server?.close();
  }
}
