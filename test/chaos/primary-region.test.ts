/** Regional failovers under load, with the steps of `docs/guides/primary-region.md`. */

import { describe, expect, it, onTestFinished } from "vitest";
import { requires } from "../harness/prerequisites.ts";
import { until } from "../harness/until.ts";
import { type AcknowledgedWrite, Clients } from "./support/clients.ts";
import { finalCheck } from "./support/final-check.ts";
import { readNodes, sendRead, sendWrite } from "./support/http-calls.ts";
import { LabSites } from "./support/lab-sites.ts";
import type { RaftNode } from "./support/raft-cluster.ts";
import { salvagedOn } from "./support/salvaged.ts";

/** The writes that each phase waits for. */
const WRITES = 40;
const SUCCEEDS = /^exit 0\n/;

const startAll = (nodes: readonly RaftNode[]) => Promise.all(nodes.map((node) => node.start()));

/** Regions with clients on all nodes, an operator, and the record of what each failover lost. */
class Drill {
  readonly sites: LabSites;
  readonly #clients: Clients;
  /** The acknowledged writes that no failover has discarded. */
  #writes: AcknowledgedWrite[] = [];
  /** The highest index that a survivor of the latest loss had applied. */
  #replicatedIndex = 0;

  private constructor(sites: LabSites) {
    this.sites = sites;
    const nodes = () => sites.nodes;
    this.#clients = new Clients({ clients: 12, seed: 1, nodes, thinkMs: 100, pauseMs: 100 });
    this.#clients.onWrite = (write) => this.#writes.push(write);
  }

  static async start(sizes: Readonly<Record<string, number>>): Promise<Drill> {
    const sites = await LabSites.create(sizes);
    const drill = new Drill(sites);
    onTestFinished(async () => {
      await drill.#clients.stop();
      await sites[Symbol.asyncDispose]();
    });
    await startAll(sites.nodes);
    await sites.serving("eu");
    drill.#clients.start();
    await drill.load();
    return drill;
  }

  /** Waits for further acknowledgements, of which some are elements of the checked set. */
  async load(): Promise<void> {
    const clients = this.#clients;
    const [acks, elements] = [clients.acks, clients.acknowledged.size];
    const hasWritten = async () =>
      clients.acks >= acks + WRITES && clients.acknowledged.size >= elements + 5;
    await until("the clients have written", hasWritten, 1_200);
  }

  /** Isolates the primary region, which acknowledges further writes, and then kills it. */
  async lose(region: string): Promise<void> {
    const { sites } = this;
    const lost = sites.region(region);
    sites.isolate(lost);
    await this.load();
    await sites.powerOff(lost);
    sites.heal();
    const reports = await Promise.all(sites.running().map((node) => node.health(5_000)));
    const survivors = reports.filter((one) => !/superseded/.test(one.reason ?? ""));
    this.#replicatedIndex = Math.max(...survivors.map(({ applied_index }) => applied_index));
    const report = this.#clients.cutEpoch()();
    expect(report.verdict, report.text).toBe("linearizable");
  }

  /** @returns the acknowledged writes that the failover has discarded */
  async failOver(region: string, lost: string, survivors = this.sites.running()) {
    const { sites } = this;
    const [node] = sites.region(region);
    const earlier = this.#writes.splice(0);
    await node.kill("SIGTERM");
    expect(await sites.ctl(node, "doctor", "--lost", lost, "--yes")).toMatch(SUCCEEDS);
    await node.start();
    await sites.serving(region, survivors);

    const kept = new Set((await readNodes(node.pool, "Element")).map(({ id }) => id));
    const elements = earlier.filter(({ requestId }) => this.#clients.acknowledged.has(requestId));
    const missing = elements.filter(({ requestId }) => !kept.has(requestId));
    expect(missing.length).toBeGreaterThan(0);
    // A failover discards only a suffix of the log, and nothing that a survivor had applied.
    const logged = missing.filter(({ replayed }) => !replayed);
    const firstLost = Math.min(...logged.map(({ index }) => index));
    expect(firstLost).toBeGreaterThan(this.#replicatedIndex);
    const discarded = earlier.filter(({ index, replayed }) => !replayed && index >= firstLost);
    expect(discarded.filter(({ requestId }) => kept.has(requestId))).toEqual([]);
    this.#clients.forget(missing.map(({ requestId }) => requestId));
    await this.load();
    return [...new Set([...missing, ...discarded].map(({ requestId }) => requestId))];
  }

  /** Waits until a node with unreplicated writes is fenced. It must then answer no request. */
  async expectFenced(node: RaftNode): Promise<void> {
    await this.sites.superseded(node);
    const write = { method: "PUT", id: "fenced", requestId: node.id, body: {} } as const;
    expect(await sendWrite(node.pool, write)).toMatchObject({ kind: "refused" });
    expect(await sendRead(node.pool, "fenced", "LEADER")).toMatchObject({ kind: "failed" });
  }

  async rejoin(node: RaftNode): Promise<void> {
    await this.expectFenced(node);
    await node.kill("SIGTERM");
    expect(await this.sites.ctl(node, "doctor", "--yes")).toMatch(SUCCEEDS);
    await node.start();
  }

  async expectSalvaged(region: string, discarded: readonly string[]): Promise<void> {
    const nodes = this.sites.region(region);
    const salvaged = salvagedOn(nodes);
    expect(discarded.filter((id) => !salvaged.has(id))).toEqual([]);
    expect(await this.sites.ctl(nodes[0], "salvage", "list")).toMatch(/^exit 2\n.*is pending/s);
  }

  async switchOver(region: string): Promise<void> {
    const { sites } = this;
    expect(await sites.ctl(sites.running()[0], "region", "promote", region)).toMatch(SUCCEEDS);
    await sites.serving(region);
    await this.load();
  }

  async check(): Promise<void> {
    expect(this.sites.running()).toEqual(this.sites.nodes);
    const { problems, text } = await finalCheck(this.sites, this.#clients);
    console.log(text);
    expect(problems).toEqual([]);
  }
}

describe("a primary region that is lost", requires("namespaces", "ip"), () => {
  it("returns, and takes over in a second failover", async () => {
    const drill = await Drill.start({ eu: 3, us: 3 });
    const { sites } = drill;
    for (const [lost, next] of [
      ["eu", "us"],
      ["us", "eu"],
    ]) {
      await drill.lose(lost);
      const discarded = await drill.failOver(next, lost);
      await startAll(sites.region(lost));
      await Promise.all(sites.region(lost).map((node) => drill.rejoin(node)));
      await sites.serving(next);
      await drill.expectSalvaged(lost, discarded);
      await drill.load();
    }
    await drill.check();
  });

  it.each(["is still down", "awaits its rejoin"])(
    "%s during a second failover, to a third region",
    async (state) => {
      const drill = await Drill.start({ eu: 2, us: 2, ap: 2 });
      const { sites } = drill;
      const [eu, us, ap] = ["eu", "us", "ap"].map((name) => sites.region(name));
      const isDown = state === "is still down";
      await drill.lose("eu");
      const first = await drill.failOver("us", "eu");
      if (!isDown) await startAll(eu);
      if (!isDown) await Promise.all(eu.map((node) => drill.expectFenced(node)));
      await drill.lose("us");
      const second = await drill.failOver("ap", isDown ? "eu,us" : "us", ap);
      await startAll(isDown ? [...eu, ...us] : us);
      await Promise.all([...eu, ...us].map((node) => drill.rejoin(node)));
      await sites.serving("ap");
      await drill.expectSalvaged("eu", first);
      await drill.expectSalvaged("us", second);
      await drill.switchOver("eu");
      await drill.check();
    },
  );

  it.each(["before", "after"])("returns empty %s the failover", async (moment) => {
    const drill = await Drill.start({ eu: 3, us: 3 });
    const { sites } = drill;
    const eu = sites.region("eu");
    await drill.lose("eu");
    for (const node of eu) node.wipe();
    if (moment === "before") await startAll(eu);
    await drill.failOver("us", "eu");
    if (moment === "after") await startAll(eu);
    await sites.serving("us");
    await drill.switchOver("eu");
    await drill.check();
  });

  it.each([
    { name: "with its disks", wiped: [] },
    { name: "empty", wiped: ["eu1", "eu2", "eu3"] },
    { name: "with one disk of three", wiped: ["eu1", "eu3"] },
  ])("returns node by node, $name", async ({ wiped }) => {
    const drill = await Drill.start({ eu: 3, us: 3 });
    const { sites } = drill;
    await drill.lose("eu");
    const discarded = await drill.failOver("us", "eu");
    for (const node of sites.region("eu")) {
      if (wiped.includes(node.id)) node.wipe();
      await node.start();
      if (!wiped.includes(node.id)) await drill.rejoin(node);
      await sites.serving("us");
      await drill.load();
    }
    if (wiped.length === 0) await drill.expectSalvaged("eu", discarded);
    await drill.switchOver("eu");
    await drill.check();
  });
});
