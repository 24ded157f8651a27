import { expect, it } from "vitest";
import { WITNESS } from "../../pkg/simulation/topology.ts";
import { ReleaseCluster, set, store } from "../support/release-cluster.ts";

const AT_ONE = { NORNICDB_CLUSTER_READ_CONSISTENCY: "ONE" };
const keysOn = (cluster: ReleaseCluster, name: string): Promise<string[]> =>
  cluster.run(cluster.node(name).read(({ values }) => [...values.keys()]));
const asyncPair = (): Promise<ReleaseCluster> =>
  ReleaseCluster.of("ha_standby", store, { ...AT_ONE, NORNICDB_CLUSTER_HA_SYNC_MODE: "async" });

it("SM-20 a former primary serves reads after a failover has lost its writes", async () => {
  const cluster = await asyncPair();
  await cluster.apply(set("kept"));
  await cluster.settle();
  for (const other of ["b", WITNESS]) cluster.partition("a", other);
  for (const key of ["x", "y", "z"]) await cluster.run(cluster.node("a").apply(set(key)));
  await cluster.time.advance(10_000);
  expect(cluster.leader()).toBe("b");
  for (const other of ["b", WITNESS]) cluster.partition("a", other, false);
  await cluster.time.advance(10_000);
  expect(await keysOn(cluster, "a")).toEqual(["kept"]);
});

it("SM-20 a standby names the forwarded write that it lacks, until it is promoted", async () => {
  const cluster = await ReleaseCluster.of("ha_standby", store, AT_ONE);
  await cluster.apply(set("k"));
  for (const other of ["a", WITNESS]) cluster.partition("b", other);
  await cluster.stop("a");
  await expect(keysOn(cluster, "b")).rejects.toMatchObject({
    code: "LAGGING",
    message: expect.stringContaining("which it has acknowledged"),
  });
  cluster.partition("b", WITNESS, false);
  await cluster.settle();
  expect(await keysOn(cluster, "b")).toEqual(["k"]);
});
