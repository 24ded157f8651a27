export interface StartTestServerOptions {
  /** openCypher statements that run before the promise resolves. */
  readonly cypher?: readonly string[] | undefined;
  /** A file from `nornicctl snapshot save` to restore before the start. */
  readonly snapshot?: string | undefined;
  /** A directory that keeps the data. By default the data is temporary and `close` deletes it. */
  readonly dataDir?: string | undefined;
  /** The Bolt port. The default, 0, selects a free port. */
  readonly boltPort?: number | undefined;
  readonly httpPort?: number | undefined;
}

/** A private database for one test or test file. */
export interface TestServer extends AsyncDisposable {
  /** The Bolt URL for Neo4j's drivers, such as `bolt://127.0.0.1:40123`. */
  readonly bolt: string;
  readonly http: string;
  /** Stops the server and deletes its data, unless `dataDir` was given. Idempotent. */
  close(): Promise<void>;
}

export interface StartTestClusterOptions
  extends Pick<StartTestServerOptions, "cypher" | "snapshot" | "dataDir"> {
  /** The cluster size: 3, 5 or 7. Each node runs in its own process. */
  readonly nodes: number;
  /** Seeds the faults that `disturb` chooses. Default: 1. */
  readonly seed?: number | undefined;
}

export interface Disturbance {
  readonly kind: "killed" | "cut off";
  /** The node's name, such as `n2`. */
  readonly node: string;
  readonly wasLeader: boolean;
}

/** A local Raft cluster with fault injection. */
export interface TestCluster extends TestServer {
  /**
   * A `neo4j://` routing URL. It always reaches a running node, so drivers discover each new
   * leader.
   */
  readonly bolt: string;
  /** Waits for a leader. @returns its name */
  leader(): Promise<string>;
  /** Kills a node's process, by default the leader's. @returns its name */
  kill(node?: string): Promise<string>;
  /**
   * Partitions a node from its peers, by default the leader. Clients still reach it. @returns its
   * name
   */
  cutOff(node?: string): Promise<string>;
  /** Restarts killed nodes, ends all partitions, and waits until the cluster is healthy. */
  heal(): Promise<void>;
  /**
   * Heals the cluster, then kills or partitions one node. The same seed gives the same sequence of
   * faults.
   */
  disturb(): Promise<Disturbance>;
}
