import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { ROOT } from "../../harness/nornicd.ts";
import { type Json, RegionsCluster } from "../../harness/regions-cluster.ts";
import { runNode } from "../../harness/run-program.ts";
import { until } from "../../harness/until.ts";
import { AT_FULL_SCALE } from "../../support/lane-sampling.ts";

interface Sale {
  readonly user: string;
  readonly product: string;
  readonly quantity: number;
}

const SHOP = path.join(ROOT, "examples/shop/shop.mjs");
const CARTS = `MATCH (c:Cart)
  RETURN [(u)-[:HAS]->(c) | [u.name, u.orders]], c.items,
    reduce(sum = 0, quantity IN [(c)-[h:HOLDS]->() | h.quantity] | sum + quantity)`;

const total = (sales: readonly Sale[]): number =>
  sales.reduce((sum, { quantity }) => sum + quantity, 0);

async function rows(cluster: RegionsCluster, id: string, statement: string): Promise<Json[]> {
  return (await cluster.request(id, "/db/neo4j/query/v2", "POST", { statement })).body.data.values;
}

async function audit(
  cluster: RegionsCluster,
  sales: readonly Sale[],
  users: number,
): Promise<void> {
  await cluster.converged();
  for (const id of cluster.running()) {
    const carts = await rows(cluster, id, CARTS);
    expect(carts).toHaveLength(users);
    expect(await rows(cluster, id, "MATCH (u:User) RETURN count(u)")).toEqual([[users]]);
    for (const cart of carts) {
      const name = cart[0][0]?.[0];
      const own = sales.filter(({ user }) => user === name);
      expect(cart).toEqual([[[name, own.length]], total(own), total(own)]);
    }
    expect(
      await rows(cluster, id, "MATCH (p:Product) RETURN p.name, p.stock ORDER BY p.name"),
    ).toEqual(
      ["cocoa", "coffee", "tea"].map((name) => [
        name,
        1000 - total(sales.filter(({ product }) => product === name)),
      ]),
    );
  }
}

async function openShop(nodes: Record<string, number>, settings: Record<string, string> = {}) {
  const folder = mkdtempSync(path.join(tmpdir(), "shop-"));
  const environment = {
    NORNICDB_BOLT_ENABLED: "true",
    NORNICDB_BOLT_ADDR: "127.0.0.1:0",
    ...settings,
  };
  const cluster = await RegionsCluster.make(folder, { nodes, environment });
  onTestFinished(async () => {
    await cluster.close();
    rmSync(folder, { recursive: true, force: true });
  });
  await cluster.startAll();
  const sales: Sale[] = [];
  const trade = async (id: string, region: number, day: number): Promise<Json> => {
    const result = await runNode([
      SHOP,
      `${cluster.node(id).listening.bolt}`,
      `${region}`,
      `${day}`,
    ]);
    expect(result.code, result.err).toBe(0);
    const report = JSON.parse(result.out);
    sales.push(...report.sales);
    return report.price;
  };
  const price = () =>
    rows(cluster, "eu1", "MATCH (p:Product {name: 'tea'}) RETURN p {.amount, .currency}");
  return { cluster, sales, trade, price };
}

it("MR-56 examples/shop stays exact through three partitions", { timeout: 240_000 }, async () => {
  const { cluster, sales, trade, price } = await openShop({ eu: 1, us: 1 });
  const keepEu = async ({ id, losers: [{ seq }] }: Json): Promise<void> =>
    expect(
      await cluster.ctl("eu1", "conflicts", "resolve", id, "--loser", `eu:${seq}`),
    ).toMatchObject({ code: 0 });

  for (const day of [1, 2, 3]) {
    cluster.cut();
    const lost = await trade("eu1", 0, day);
    const won = await trade("us1", 1, day);
    cluster.heal();
    // Five users sign up each day. Of the two deletions, that of eu loses to a later order in us.
    await audit(cluster, sales, 5 * day - (day - 1));
    expect(await price()).toEqual([[won]]);
    const values = (await cluster.conflicts("eu1")).filter(({ kind }) => kind === "value");
    expect(values.map(({ losers }) => losers[0].value)).toEqual([
      { $float: lost.amount },
      lost.currency,
    ]);
    await keepEu(values[0]);
    expect(await price()).toEqual([[lost]]);
    await cluster.converged();
  }

  const deletions = (await cluster.conflicts("eu1")).filter(({ field }) => field === "life");
  expect(deletions).toHaveLength(8);
  for (const conflict of deletions) if (conflict.winner.value === undefined) await keepEu(conflict);
  await audit(cluster, sales, 15);
});

it("MR-70 examples/shop stays exact in three regions past retention, with a kill during the merge", {
  timeout: 240_000,
  ...AT_FULL_SCALE,
}, async () => {
  const { cluster, sales, trade, price } = await openShop(
    { eu: 1, us: 1, ap: 1 },
    { NORNICDB_CLUSTER_CROSS_REGION_KEPT_CHANGES: "5" },
  );
  const ids = ["eu1", "us1", "ap1"];
  const logged = (id: string, event: string): number =>
    cluster.node(id).log().split(event).length - 1;
  await trade("eu1", 0, 1);
  await audit(cluster, sales, 4);
  for (const region of cluster.regions()) await cluster.streams(region);

  cluster.cut();
  // The proxy delivers what is in flight when it heals, so the streams must have failed first.
  const failed = ids.map((id) => logged(id, "region_unreachable"));
  for (const id of ids) await cluster.put(id, id);
  await until("all streams fail", async () =>
    ids.every((id, at) => logged(id, "region_unreachable") >= (failed[at] as number) + 2),
  );
  const prices: Json[] = [];
  for (const [region, id] of ids.entries()) {
    const before = logged(id, "region_past_retention");
    prices.unshift(await trade(id, region, 2));
    await until(`${id} drops changes`, async () => logged(id, "region_past_retention") > before);
  }
  const begun = logged("ap1", "region_merging");
  const merged = logged("ap1", "region_merged");
  // A merge takes at least six round trips, which leaves time for the kill.
  cluster.delay(60);
  cluster.heal();
  await until("ap1 merges", async () => logged("ap1", "region_merging") > begun);
  expect(logged("ap1", "region_merged")).toBe(merged);
  await cluster.kill("ap1", "SIGKILL");
  await cluster.start("ap1");

  for (const region of cluster.regions()) await cluster.streams(region);

  // Six more users sign up. Of the three deletions, only that of ap is not followed by an order.
  await audit(cluster, sales, 4 + 6 - 1);
  expect(logged("ap1", "region_merged")).toBeGreaterThan(0);
  const [won, ...lost] = prices;
  expect(await price()).toEqual([[won]]);
  const conflicts = await cluster.conflicts("ap1");
  const values = conflicts.filter(({ kind }) => kind === "value");
  expect(values.map(({ losers }) => losers.map(({ value }: Json) => value))).toEqual([
    lost.map(({ amount }) => ({ $float: amount })),
    lost.map(({ currency }) => currency),
  ]);
  expect(conflicts.filter(({ field }) => field === "life")).toHaveLength(6);
});
