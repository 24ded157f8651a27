import { mkdirSync, rmSync } from "node:fs";
import path from "node:path";
import { loopbackAddresses } from "./free-ports.ts";
import {
  type Exit,
  type ProcessOptions,
  type Server,
  type ServerProcess,
  spawnServer,
} from "./server-process.ts";
import { type Environment, nodeEnvironment, type Topology } from "./topology.ts";

export interface ClusterOptions {
  readonly topology: Topology;
  /** The address for node-to-node traffic of every node, including those that join later. */
  readonly addresses: ReadonlyMap<string, string>;
  /** The parent directory of the nodes' data directories, which are named after the node ids. */
  readonly directory: string;
  /** Data directories outside `directory`, by node id. */
  readonly dataDirs?: Readonly<Record<string, string>>;
  /** Settings that override those derived from the topology. */
  readonly environment?: (id: string) => Environment;
  readonly process: Omit<ProcessOptions, "environment">;
  /** Starts a node. Defaults to `spawnServer`. */
  readonly spawn?: typeof spawnServer;
}

export interface LaunchOptions extends Partial<ProcessOptions> {
  /** Overrides the cluster's topology for this launch of the node only. */
  readonly topology?: Topology;
}

/** One process per node. A node keeps its address and data directory across restarts. */
export class LocalCluster {
  /**
   * Per-node overrides of the server executable, such as an older release. An override takes effect
   * at the node's next start.
   */
  readonly programs = new Map<string, string>();
  readonly directory: string;
  readonly #options: ClusterOptions;
  readonly #addresses: Map<string, string>;
  /** Every process of a node, oldest first, including one that is still starting. */
  readonly #processes = new Map<string, ServerProcess[]>();
  readonly #running = new Map<string, Server>();

  constructor(options: ClusterOptions) {
    this.directory = options.directory;
    this.#options = options;
    this.#addresses = new Map(options.addresses);
  }

  ids(): readonly string[] {
    return [...this.#addresses.keys()];
  }

  /** @throws RangeError for an unknown id */
  address(id: string): string {
    const address = this.#addresses.get(id);
    if (address !== undefined) return address;
    throw new RangeError(`node: expected one of ${this.ids().join(", ")}; got ${id}`);
  }

  port(id: string): number {
    return Number(this.address(id).split(":").at(-1));
  }

  /** The node's data directory. */
  folder(id: string): string {
    return this.#options.dataDirs?.[id] ?? path.join(this.directory, id);
  }

  /** The environment that the node starts with. Offline `nornicctl` commands need it too. */
  environmentOf(id: string, topology = this.#options.topology): Record<string, string> {
    return {
      ...nodeEnvironment(topology, id, this.folder(id), (peer) => this.address(peer)),
      ...this.#options.environment?.(id),
    };
  }

  /**
   * Starts a node and waits until it is listening.
   * @throws StartError if the process exits first
   */
  async launch(id: string, options: LaunchOptions = {}): Promise<Server> {
    const server = await this.spawn(id, options).ready;
    this.#running.set(id, server);
    return server;
  }

  /** Starts a node's process without waiting for it. `running` does not list it. */
  spawn(id: string, options: LaunchOptions = {}): ReturnType<typeof spawnServer> {
    const defaults = this.#options.process;
    mkdirSync(this.directory, { recursive: true });
    const spawned = (this.#options.spawn ?? spawnServer)({
      ...defaults,
      program: this.programs.get(id) ?? defaults.program,
      ...options,
      environment: { ...this.environmentOf(id, options.topology), ...options.environment },
    });
    this.#processes.set(id, [...this.#processesOf(id), spawned]);
    return spawned;
  }

  /** The nodes that have started and have not been stopped. A crashed node is still listed. */
  running(): readonly string[] {
    return [...this.#running.keys()];
  }

  find(id: string): Server | undefined {
    return this.#running.get(id);
  }

  node(id: string): Server {
    const server = this.find(id);
    if (server === undefined) throw new Error(`${id} is not running`);
    return server;
  }

  /** The node's standard error, across restarts. */
  log(id: string): string {
    return this.#processesOf(id)
      .map((one) => one.log())
      .join("");
  }

  /** Signals a node and waits for its exit. */
  async stop(id: string, signal: NodeJS.Signals): Promise<Exit> {
    const exit = await this.node(id).kill(signal);
    this.#running.delete(id);
    return exit;
  }

  /** @returns the exit code, or null if the signal ended the process */
  async kill(id: string, signal: NodeJS.Signals = "SIGKILL"): Promise<number | null> {
    return (await this.stop(id, signal)).code;
  }

  wipe(id: string): void {
    rmSync(this.folder(id), { recursive: true, force: true });
  }

  /** Gives the node a new cluster address, from its next start. */
  async move(id: string): Promise<void> {
    for (const [, address] of await loopbackAddresses([id])) this.#addresses.set(id, address);
  }

  /**
   * Queries each running node once.
   * @returns the id of the first node that accepts writes, or undefined
   */
  async findLeader(ids: readonly string[] = this.running()): Promise<string | undefined> {
    for (const id of ids) if (await this.isOk(id, "/leader")) return id;
    return undefined;
  }

  /** Whether the node is running and answers a GET request with a 2xx status. */
  async isOk(id: string, route: string): Promise<boolean> {
    const url = this.find(id)?.url;
    if (url === undefined) return false;
    const response = await fetch(`${url}${route}`).catch(() => undefined);
    await response?.arrayBuffer().catch(() => {});
    return response?.ok === true;
  }

  /** Signals every process, including those that are still starting, and waits for their exit. */
  async stopAll(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    const processes = [...this.#processes.values()].flat();
    await Promise.allSettled(processes.map((one) => one.kill(signal)));
    this.#running.clear();
  }

  /** Kills every process and keeps the data. */
  close(): Promise<void> {
    return this.stopAll();
  }

  /** Stops every process and deletes `directory`. */
  async destroy(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    await this.stopAll(signal);
    rmSync(this.directory, { recursive: true, force: true });
  }

  #processesOf(id: string): readonly ServerProcess[] {
    return this.#processes.get(id) ?? [];
  }
}
