import { existsSync, readdirSync } from "node:fs";
import path from "node:path";
import { expect } from "vitest";
import { GatedNetwork } from "../../../cmd/testing/gated-network.ts";
import * as sources from "../../../pkg/api/index.ts";
import { isNodeFile } from "../../../pkg/data-dir/node-files.ts";
import { type Environment, type LogLine, recordingLogger } from "../../harness/embedded-cluster.ts";
import * as built from "../../harness/library.ts";
import { run } from "../../support/nornicctl.ts";
import type { Content, Driver, Handle, Library, Written } from "../drivers/driver.ts";

/** Small segments, so that `compact` can drop entries. */
const LIMITS = { segmentEntries: 4 };

/** One node in this process, across its restarts. */
export class TestNode {
  readonly driver: Driver;
  readonly env: Environment;
  readonly lines: LogLine[] = [];
  readonly logger: sources.Logger = recordingLogger(this.lines);
  /** In use only on a single thread. */
  readonly network = new GatedNetwork();
  /** The files that a case has put into the data directory, relative to it. */
  readonly operatorFiles = new Set<string>();
  #handle: Handle | undefined;

  constructor(driver: Driver, env: Environment) {
    this.driver = driver;
    this.env = env;
  }

  get id(): string {
    return this.env.NORNICDB_CLUSTER_NODE_ID as string;
  }

  get dataDir(): string {
    return this.env.NORNICDB_DATA_DIR as string;
  }

  get isRunning(): boolean {
    return this.#handle !== undefined;
  }

  get handle(): Handle {
    if (this.#handle === undefined) throw new Error(`${this.id} is not running`);
    return this.#handle;
  }

  /** The operations of a mode are called only in that mode. */
  get replicator(): sources.RaftReplicator {
    return this.handle.replicator as sources.RaftReplicator;
  }

  get #hasThreads(): boolean {
    return this.env.NORNICDB_CLUSTER_THREADS !== "single";
  }

  /** Only the built package can start worker threads. */
  get library(): Library {
    return this.#hasThreads ? (built as unknown as Library) : sources;
  }

  async open(source: unknown, options?: object): Promise<void> {
    this.#handle = await this.driver.open(this.library, source, options);
  }

  start(settings: Environment = {}): Promise<void> {
    const { logger, network } = this;
    const options = this.#hasThreads ? { logger } : { logger, network, limits: LIMITS };
    return this.open({ env: { ...this.env, ...settings } }, options);
  }

  async stop(): Promise<void> {
    const handle = this.#handle;
    this.#handle = undefined;
    await handle?.close();
  }

  /** Bypasses the model; `Cluster.put` updates it. */
  put(key: string, value: string, options?: object): Promise<Written> {
    return this.driver.put(this.handle, key, value, options);
  }

  read(options?: object): Promise<Content> {
    return this.driver.read(this.handle, options);
  }

  saveSnapshot(file: string): Promise<unknown> {
    return this.replicator.saveSnapshot(file);
  }

  logged(event: string): readonly string[] {
    return this.lines.filter((line) => line.event === event).map(({ message }) => message);
  }

  async httpStatus(route: string): Promise<number> {
    const response = await fetch(`${this.replicator.adminUrl()}${route}`);
    await response.arrayBuffer();
    return response.status;
  }

  /** Runs `nornicctl` with this node's settings, and rejects with its output unless it succeeds. */
  async ctl(...args: readonly (string | number)[]): Promise<string> {
    const { exit, out, err } = await run(args.map(String), { ...this.env });
    if (exit !== 0) throw new Error(`nornicctl ${args.join(" ")}: exit ${exit}: ${err}${out}`);
    return out;
  }

  /** Runs `nornicctl` against this node's admin listener. */
  admin(...args: readonly string[]): Promise<string> {
    return this.ctl(...args, "--endpoint", this.replicator.adminUrl() as string);
  }

  /** Runs a `nornicctl` command that opens the state of the stopped node. */
  offline(...args: readonly string[]): Promise<string> {
    return this.ctl(...args, ...(this.driver.offlineFlags ?? []));
  }

  async setAside(): Promise<readonly { name: string; kind: string; paths: string[] }[]> {
    return JSON.parse(await this.ctl("set-aside", "list", "--json")).items;
  }

  /** Gives up the data of the stopped node. */
  async rejoin(): Promise<void> {
    await this.ctl("rejoin", "--yes");
    this.driver.removeUndeclaredFiles?.(this.dataDir);
  }

  /** The files of both directories, relative to the data directory. */
  files(): readonly string[] {
    if (!existsSync(this.dataDir)) return [];
    return readdirSync(this.dataDir, { recursive: true, withFileTypes: true })
      .filter((entry) => !entry.isDirectory())
      .map(({ parentPath, name }) => path.relative(this.dataDir, path.join(parentPath, name)));
  }

  expectListedFiles(): void {
    const isListed = (file: string): boolean =>
      file.startsWith(`replication${path.sep}`)
        ? isNodeFile("replicationDir", path.relative("replication", file), this.driver.kind)
        : isNodeFile("dataDir", file, this.driver.kind);
    const unlisted = this.files().filter((file) => !isListed(file));
    expect(unlisted.sort(), `the files of ${this.id} that node-files.ts does not list`).toEqual(
      [...this.operatorFiles].sort(),
    );
  }
}
