import { cpSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { expect } from "vitest";
import {
  loopback,
  loopbackAddresses,
  nodeEnvironment,
} from "../../../cmd/testing/launcher/index.ts";
import { loadConfig, type Mode } from "../../../pkg/api/index.ts";
import { noMetrics, silentLogger } from "../../../pkg/runtime/index.ts";
import { openWitness, type RunningWitness } from "../../../pkg/wiring/open-witness.ts";
import { type Environment, FAST_RECONNECT } from "../../harness/embedded-cluster.ts";
import { memoryVolume, type Volume } from "../../harness/faults/volumes.ts";
import { Links } from "../../scenario/links.ts";
import type { Content, Driver, Written } from "../drivers/driver.ts";
import { type Layout, type Setup, THREADED } from "./guarantee.ts";
import { TestNode } from "./node.ts";

const MEMBERS: Readonly<Record<Mode, readonly string[]>> = {
  standalone: ["a"],
  ha_standby: ["a", "b"],
  raft: ["a", "b", "c"],
  multi_region: ["a", "b", "c"],
};
const WITNESS = "witness";
const REMOTE = "remote";

/** A deployment of one driver in one mode, and the model of what it must contain. */
export class Cluster {
  readonly driver: Driver;
  readonly mode: Mode;
  readonly layout: Layout;
  readonly links = new Links();
  readonly home: string;
  /** The oracle: the acknowledged writes, applied to a plain object. */
  model: Content = {};
  /** The nodes that share one log. With a primary region, the last is the other region's learner. */
  readonly members: TestNode[] = [];
  /** The node of the second region, if there is one. */
  readonly #remotes: TestNode[] = [];
  /** The nodes that the running case has created. */
  readonly #extras: TestNode[] = [];
  readonly #setup: Setup;
  readonly #volume: Volume | undefined;
  #witnessEnv: Environment | undefined;
  #witness: RunningWitness | undefined;
  #names = 0;

  constructor(driver: Driver, layout: Layout, setup: Setup) {
    this.driver = driver;
    this.layout = layout;
    this.mode = layout === "primary_region" ? "multi_region" : layout;
    this.#setup = setup;
    this.#volume = setup.volumeMib === undefined ? undefined : memoryVolume(setup.volumeMib);
    this.home = mkdtempSync(path.join(this.#volume?.directory ?? tmpdir(), "guarantees-"));
  }

  async bootstrap(): Promise<void> {
    const { driver, mode, home } = this;
    const { settings, hasBackup, hasOneRegion, hasLinks } = this.#setup;
    const ids = MEMBERS[mode];
    const hasPrimary = this.layout === "primary_region";
    const remotes = hasPrimary || (mode === "multi_region" && !hasOneRegion) ? [REMOTE] : [];
    const addresses = await loopbackAddresses([...ids, ...remotes, WITNESS]);
    const bound = new Map(addresses);
    for (const id of hasLinks ? [...ids, ...remotes] : [])
      addresses.set(id, loopback(await this.links.open(id, Number(bound.get(id)?.split(":")[1]))));
    const topology = {
      mode,
      voters: ids,
      members: ids,
      witness: WITNESS,
      regions: { eu: ids, us: remotes },
      primaryRegion: hasPrimary ? "eu" : undefined,
    };
    const envOf = (id: string): Environment =>
      nodeEnvironment(topology, id, path.join(home, id), (one) => addresses.get(one) as string);
    const create = (id: string): TestNode =>
      new TestNode(driver, {
        ...envOf(id),
        ...(hasLinks && {
          NORNICDB_CLUSTER_BIND_ADDR: bound.get(id) as string,
          NORNICDB_CLUSTER_ADVERTISE_ADDR: addresses.get(id) as string,
        }),
        NORNICDB_CLUSTER_THREADS: "single",
        NORNICDB_ADMIN_ADDR: "127.0.0.1:0",
        ...(mode === "ha_standby" && FAST_RECONNECT),
        ...(hasBackup && { NORNICDB_BACKUP_URL: pathToFileURL(path.join(home, "backup")).href }),
        ...settings,
      });
    this.members.push(...ids.map(create));
    (hasPrimary ? this.members : this.#remotes).push(...remotes.map(create));
    const secret = settings?.NORNICDB_CLUSTER_SECRET;
    if (mode === "ha_standby")
      this.#witnessEnv = { ...envOf(WITNESS), ...(secret && { NORNICDB_CLUSTER_SECRET: secret }) };
    await (this.#setup.isUnstarted ? this.#startWitness() : this.start());
  }

  get #replicas(): readonly TestNode[] {
    return [...this.members, ...this.#remotes];
  }

  get leaders(): readonly TestNode[] {
    return this.members.filter((node) => node.isRunning && node.replicator.isLeader());
  }

  get leader(): TestNode {
    expect(
      this.leaders.map(({ id }) => id),
      "the leaders",
    ).toHaveLength(1);
    return this.leaders[0] as TestNode;
  }

  /** In `standalone`, the only node. Cases on the default threads go through a remote learner. */
  get follower(): TestNode {
    if (this.layout === "primary_region" && this.#setup === THREADED) return this.remote;
    return this.except(this.leader)[0] ?? this.leader;
  }

  /** The node of the second region. */
  get remote(): TestNode {
    return this.#replicas.find(({ id }) => id === REMOTE) as TestNode;
  }

  except(node: TestNode): readonly TestNode[] {
    return this.members.filter((other) => other !== node);
  }

  /** A key, value, request id or file name that this cluster has not used. */
  unique(prefix: string): string {
    this.#names += 1;
    return `${prefix}-${this.#names}`;
  }

  newPath(): string {
    return path.join(this.home, this.unique("path"));
  }

  /** A stopped node with an empty directory; standalone, unless the settings name a mode. */
  newNode(settings: Environment = {}, driver: Driver = this.driver): TestNode {
    const dataDir = this.newPath();
    const node = new TestNode(driver, {
      NORNICDB_CLUSTER_NODE_ID: this.unique("extra"),
      NORNICDB_CLUSTER_THREADS: "single",
      NORNICDB_DATA_DIR: dataDir,
      ...settings,
    });
    this.#extras.push(node);
    return node;
  }

  /** Writes through a node, and to the model. */
  async put(
    node: TestNode,
    key: string = this.unique("key"),
    value: string = this.unique("value"),
    options?: object,
  ): Promise<Written> {
    const written = await node.put(key, value, options);
    expect(written.receipt.replayed).toBe(false);
    this.model[key] = value;
    return written;
  }

  async #startWitness(): Promise<void> {
    if (this.#witnessEnv !== undefined) {
      const { config } = loadConfig({ env: this.#witnessEnv });
      this.#witness ??= await openWitness(config, { logger: silentLogger, metrics: noMetrics });
    }
  }

  /** Starts whatever is stopped, and waits for full working order. */
  async start(): Promise<void> {
    await this.#startWitness();
    await Promise.all(this.#replicas.map((node) => node.isRunning || node.start()));
    await Promise.all(this.#replicas.map(({ handle }) => handle.ready({ timeoutMs: 60_000 })));
    await expect.poll(() => this.#findProblem()).toBeUndefined();
  }

  async #findProblem(): Promise<string | undefined> {
    for (const { id, handle } of this.#replicas) {
      const { healthy, state, reason, isLeader, inSync } = await handle.health();
      if (!healthy) return `${id} is ${state}: ${reason}`;
      if (!isLeader && inSync === false) return `${id} is not in sync`;
    }
    const { peers } = await this.leader.handle.health();
    const full = peers.filter(
      ({ id, role, healthy }) => healthy && (id === REMOTE || /^(follower|sync_)/.test(role)),
    );
    return full.length === this.members.length - 1 ? undefined : JSON.stringify(peers);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#replicas.map((node) => node.stop()));
  }

  async stopWitness(): Promise<void> {
    await this.#witness?.close();
    this.#witness = undefined;
  }

  /** Stops all nodes, and leaves their files as a kill at the time of the call would. */
  async crash(): Promise<void> {
    const image = `${this.home}-image`;
    // The locks name this process, which stays alive. An upload may be renamed during the copy.
    cpSync(this.home, image, {
      recursive: true,
      filter: (file) => !/LOCK|\.lock|\.partial$|\.sock$/.test(file),
    });
    await this.stop();
    await this.stopWitness();
    rmSync(this.home, { recursive: true });
    renameSync(image, this.home);
  }

  /** Waits until another member than this one leads. */
  async successorOf(former: TestNode): Promise<TestNode> {
    const find = (): TestNode | undefined => this.leaders.find((node) => node !== former);
    await expect.poll(() => find()?.id).toBeDefined();
    return find() as TestNode;
  }

  /** Ends all partitions, and requires that every replica is healthy and equals the model. */
  async converge(): Promise<void> {
    for (const { network } of this.members) network.heal();
    await this.start();
    for (const node of this.members)
      expect(await node.read({ level: "QUORUM" }), node.id).toEqual(this.model);
    for (const node of this.#remotes) await expect.poll(() => node.read()).toEqual(this.model);
  }

  /** The checks that follow every case. They leave the cluster ready for the next one. */
  async endCase(): Promise<void> {
    await this.converge();
    for (const node of [...this.#replicas, ...this.#extras]) node.expectListedFiles();
    await Promise.all(this.#extras.splice(0).map((node) => node.stop()));
    for (const { lines } of this.#replicas) lines.length = 0;
  }

  /** The end of each node's log, for the report of a failure. */
  logs(): string {
    const nodes = new Set([...this.#replicas, ...this.#extras]);
    const tail = ({ id, lines }: TestNode): readonly string[] =>
      lines.slice(-15).map((line) => `${id} ${JSON.stringify(line)}`);
    return [...nodes].flatMap(tail).join("\n");
  }

  async destroy(): Promise<void> {
    await Promise.allSettled([...this.#replicas, ...this.#extras].map((node) => node.stop()));
    await this.stopWitness();
    rmSync(this.home, { recursive: true, force: true });
    this.links.close();
    this.#volume?.destroy();
  }
}
