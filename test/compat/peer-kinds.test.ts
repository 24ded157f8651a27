import { pathToFileURL } from "node:url";
import { describe, expect, it, onTestFinished } from "vitest";
import { clusterEnvironments, type Environment } from "../harness/embedded-cluster.js";
import * as current from "../harness/library.js";
import { requires } from "../harness/prerequisites.js";
import { buildReleased } from "../harness/released.js";
import { store } from "../support/release-cluster.js";

const WAIT = { timeout: 60_000, interval: 50 };

async function open(program: string, env: Environment) {
  const url = new URL("../../lib/index.js", pathToFileURL(await buildReleased("37652fb")));
  const library: typeof current = program.startsWith("released") ? await import(url.href) : current;
  const node = await (program.endsWith("graph")
    ? library.openReplicator({ env })
    : library.openStateMachine(store, { env }));
  onTestFinished(() => node.close());
  return node;
}

async function join(joining: string, leading: string) {
  const environments = await clusterEnvironments("raft", { NORNICDB_CLUSTER_THREADS: "single" });
  const [first, second] = environments.map(({ NORNICDB_CLUSTER_RAFT_PEERS: _, ...env }) => env);
  const founding = { ...first, NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true" };
  if (leading === "current graph") {
    // A cluster that this release founds has a format level that excludes the released one.
    const founder = await open("released graph", founding);
    await expect.poll(() => founder.replicator.upgradeStatus(), WAIT).toMatchObject({ level: 8 });
    await founder.close();
  }
  const { replicator: leader } = await open(leading, founding);
  await expect.poll(() => leader.isLeader(), WAIT).toBe(true);
  const { replicator: joiner } = await open(joining, {
    ...second,
    NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false",
    NORNICDB_CLUSTER_RAFT_JOIN: (await leader.health()).address as string,
  });
  return { leader, joiner };
}

describe("TR-55 with 37652fb, which announces no kind of state,", requires("history"), () => {
  it.each([
    ["current machine", "released graph", /holds a graph.*defineStateMachine/],
    ["current graph", "released machine", /versioned state.*holds a graph/],
    ["released machine", "current graph", /was not added.*versioned state.*holds a graph/],
  ])("a %s cannot join a %s", async (joining, leading, reason) => {
    const { leader, joiner } = await join(joining, leading);
    await expect.poll(async () => (await joiner.health()).reason, WAIT).toMatch(reason);
    expect(await leader.health()).toMatchObject({ healthy: true, peers: [] });
  });

  it.each([
    ["current machine", "released machine"],
    ["current graph", "released graph"],
    ["released graph", "current graph"],
  ])("a %s joins a %s", async (joining, leading) => {
    const { joiner } = await join(joining, leading);
    await expect.poll(() => joiner.health(), WAIT).toMatchObject({ healthy: true });
  });
});
