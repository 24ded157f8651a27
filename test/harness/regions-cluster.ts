import { writeFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import {
  type Environment,
  LocalCluster,
  loopbackAddresses,
  numberedIds,
  type Topology,
} from "../../cmd/testing/launcher/index.ts";
import { runNornicctl } from "../support/nornicctl.ts";
import { RegionProxy } from "./faults/region-proxy.ts";
import { getJson, type HttpResponse, healthOf, httpRequest } from "./http-request.ts";
import { NORNICD, type Nornicd, spawnNode } from "./nornicd.ts";
import type { ProgramResult } from "./run-program.ts";
import { until } from "./until.ts";

const SKEWED_CLOCK = new URL("./faults/skewed-clock.mjs", import.meta.url);
const PAGE = 1_000;

const TIMING = { NORNICDB_CLUSTER_CROSS_REGION_BATCH_TIMEOUT: "20ms" };

export interface RegionsOptions {
  /** The number of nodes in each region. */
  readonly nodes: Readonly<Record<string, number>>;
  readonly environment?: Environment;
  /** Nodes whose wall clock `skew` can set. */
  readonly skewed?: readonly string[];
}

// biome-ignore lint/suspicious/noExplicitAny: tests inspect responses field by field
export type Json = any;

const membersByRegion = ({ nodes }: RegionsOptions): Record<string, readonly string[]> =>
  Object.fromEntries(
    Object.entries(nodes).map(([region, count]) => [region, numberedIds(count, region)]),
  );

/** A `multi_region` deployment. Node `eu2` is the second node of region `eu`. */
export class RegionsCluster extends LocalCluster {
  readonly #options: RegionsOptions;
  /** Traffic from other regions reaches each node through its own proxy. */
  readonly #proxies = new Map<string, RegionProxy>();

  private constructor(directory: string, options: RegionsOptions, addresses: Map<string, string>) {
    super({
      topology: { mode: "multi_region", regions: membersByRegion(options) },
      addresses,
      directory,
      environment: (id) => ({ ...TIMING, ...this.#skewOf(id), ...options.environment }),
      process: { program: NORNICD },
      spawn: spawnNode,
    });
    this.#options = options;
  }

  static async make(directory: string, options: RegionsOptions): Promise<RegionsCluster> {
    const ids = Object.values(membersByRegion(options)).flat();
    const cluster = new RegionsCluster(directory, options, await loopbackAddresses(ids));
    for (const id of ids) cluster.#proxies.set(id, await RegionProxy.start(cluster.port(id)));
    for (const id of options.skewed ?? []) cluster.skew(id, 0);
    return cluster;
  }

  regions(): readonly string[] {
    return Object.keys(this.#options.nodes);
  }

  members(region: string): readonly string[] {
    return membersByRegion(this.#options)[region] ?? [];
  }

  /** @param others - the remote regions to configure; all by default */
  environment(id: string, others?: readonly string[]): Record<string, string> {
    return this.environmentOf(id, this.#topology(id, others));
  }

  start(id: string, others?: readonly string[], environment: Environment = {}): Promise<Nornicd> {
    return this.launch(id, { topology: this.#topology(id, others), environment });
  }

  /** The address through which other regions reach a node. */
  proxyAddress(id: string): string {
    return (this.#proxies.get(id) as RegionProxy).address;
  }

  /** Starts the regions, all by default, and waits until each leader is streaming to the others. */
  async startAll(regions: readonly string[] = this.regions()): Promise<void> {
    const ids = regions.flatMap((region) => this.members(region));
    await Promise.all(ids.map((id) => this.start(id)));
    for (const region of regions) await this.streams(region);
  }

  /** Sets the offset of the node's wall clock. */
  skew(id: string, ms: number): void {
    writeFileSync(this.#skewFile(id), String(ms));
  }

  /**
   * Partitions the regions from each other, in both directions. A link that a follower has redirected
   * to its leader bypasses the proxies, so this is reliable only for regions of one node.
   */
  cut(): void {
    for (const proxy of this.#proxies.values()) proxy.partition();
  }

  heal(): void {
    for (const proxy of this.#proxies.values()) proxy.heal();
  }

  /** Sets the one-way latency between regions. */
  delay(ms: number): void {
    for (const proxy of this.#proxies.values()) proxy.delayMs = ms;
  }

  /** Total cross-region traffic, in bytes. */
  crossRegionBytes(): number {
    return [...this.#proxies.values()].reduce((sum, { bytes }) => sum + bytes, 0);
  }

  request(
    id: string,
    route: string,
    method = "GET",
    body?: unknown,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<HttpResponse> {
    return httpRequest(`${this.node(id).url}${route}`, method, body, headers);
  }

  ctl(id: string, ...args: string[]): Promise<ProgramResult> {
    return runNornicctl(["--endpoint", this.node(id).url, ...args]);
  }

  leader(region: string): Promise<string> {
    return until(`${region} has a leader`, () => this.findLeader(this.members(region)));
  }

  async put(
    id: string,
    entityId: string,
    properties: Json = {},
    query = "",
  ): Promise<HttpResponse> {
    return this.request(id, `/nodes/${entityId}${query}`, "PUT", { labels: ["X"], properties });
  }

  async properties(id: string, entityId: string): Promise<Json> {
    const { status, body } = await this.request(id, `/nodes/${entityId}?consistency=ONE`);
    return status === 200 ? body.properties : undefined;
  }

  waitForProperties(id: string, entityId: string, properties: Json): Promise<boolean> {
    const expected = JSON.stringify(properties);
    return until(`${id} shows ${entityId} as ${expected}`, async () => {
      return JSON.stringify(await this.properties(id, entityId)) === expected;
    });
  }

  async health(id: string): Promise<Json> {
    return healthOf(this.node(id).url);
  }

  /** The entry for a remote region in a node's health report. */
  async regionOf(id: string, region: string): Promise<Json> {
    const { regions } = await this.health(id);
    return regions.find((one: { readonly region: string }) => one.region === region);
  }

  /** Waits until the region's leader is streaming to all other regions. */
  async streams(region: string): Promise<void> {
    await until(`${region} streams`, async () => {
      const { regions } = await this.health(await this.leader(region));
      return regions.every(({ state }: Json) => state === "streaming");
    });
  }

  async conflicts(id: string): Promise<readonly Json[]> {
    return (await getJson(`${this.node(id).url}/admin/conflicts?limit=${PAGE}`)).conflicts;
  }

  conflict(id: string, entityId: string): Promise<Json> {
    return until(`${id} lists a conflict on ${entityId}`, async () =>
      (await this.conflicts(id)).find(({ key }) => key === `n:${entityId}`),
    );
  }

  /**
   * A node's graph and conflicts, without versions, which are indexes in the log of its own region.
   */
  async content(id: string): Promise<string> {
    const nodes: Json[] = [];
    let cursor: string | undefined;
    do {
      const after = cursor === undefined ? "" : `&cursor=${encodeURIComponent(cursor)}`;
      const body = await getJson(
        `${this.node(id).url}/nodes?consistency=ONE&limit=${PAGE}${after}`,
      );
      for (const { version: _version, ...node } of body.items) nodes.push(node);
      cursor = body.cursor;
    } while (cursor !== undefined);
    const { edges } = (await this.request(id, "/counts?consistency=ONE")).body;
    // An entity's conflicts are listed in the order in which its properties reached the region.
    const conflicts = (await this.conflicts(id)).toSorted((a, b) => (a.id < b.id ? -1 : 1));
    // Releases differ in the context that the route derives from the graph.
    for (const conflict of this.programs.size > 0 ? conflicts : [])
      for (const name of ["entity", "other", "current"]) delete conflict[name];
    return JSON.stringify({ nodes, edges, conflicts });
  }

  /** Waits until all running nodes return the same graph and the same conflicts. */
  async converged(): Promise<void> {
    await until("all regions have converged", async () => {
      const contents = await Promise.all(this.running().map((id) => this.content(id)));
      return new Set(contents).size === 1;
    });
  }

  override async close(): Promise<void> {
    for (const proxy of this.#proxies.values()) proxy.close();
    await super.close();
  }

  #topology(id: string, others = this.regions()): Topology {
    const regions = Object.entries(membersByRegion(this.#options)).filter(
      ([region, members]) => members.includes(id) || others.includes(region),
    );
    const remoteAddress = (peer: string) => this.proxyAddress(peer);
    return { mode: "multi_region", regions: Object.fromEntries(regions), remoteAddress };
  }

  #skewFile(id: string): string {
    return path.join(this.directory, `${id}.skew`);
  }

  #skewOf(id: string): Environment {
    if (this.#options.skewed?.includes(id) !== true) return {};
    const script = `--import ${fileURLToPath(SKEWED_CLOCK)}`;
    return { NODE_OPTIONS: script, CLOCK_SKEW_FILE: this.#skewFile(id) };
  }
}
