import { expect, it, onTestFinished } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { openGraph } from "../../harness/library.ts";

it("DR-44 a graph and its queries wait for a leader until their deadline, across threads", async () => {
  const [first, ...others] = await clusterEnvironments("raft", {
    NORNICDB_CLUSTER_THREADS: "single",
  });
  const graphs = [await openGraph({ env: { ...first, NORNICDB_CLUSTER_THREADS: "worker" } })];
  onTestFinished(async () => void (await Promise.all(graphs.map((one) => one.close()))));
  const [graph] = graphs;
  const timeoutMs = 60_000;
  const patient = Promise.all([
    graph.put("patient", {}, { timeoutMs }),
    graph.get("patient", { timeoutMs }),
    graph.query("CREATE ()", {}, { timeoutMs }),
    graph.query("CREATE ()", {}, { timeoutMs, level: "ONE" }),
  ]);
  // This query fails after the longest of the default waits.
  await expect(graph.query("CREATE ()", {}, { level: "ONE" })).rejects.toMatchObject({
    outcome: "not_applied",
  });
  for (const env of others) graphs.push(await openGraph({ env }));
  await patient;
  expect((await graph.find({})).items).toHaveLength(3);
});
