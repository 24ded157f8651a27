import { rmSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { clusterEnvironments } from "../harness/embedded-cluster.js";
import * as current from "../harness/library.js";
import { untilServing } from "../harness/readiness.js";
import { importReleased } from "../harness/released.js";
import { set, store } from "../support/release-cluster.js";

const SETTINGS = { NORNICDB_CLUSTER_THREADS: "single" };
const POISON = set(5 as never);
const FAILED = { code: "INVALID", message: expect.stringContaining("toLowerCase") };
const keysOf = ({ values }) => [...values.keys()];

async function open(library, definition, env) {
  const node = await library.openStateMachine(definition, { env });
  onTestFinished(() => node.close());
  return node;
}

it("SM-25 5328f304 and this release read each other's aborts, in logs and snapshots", async () => {
  const released = await importReleased("5328f304", "index");
  const [env] = await clusterEnvironments("standalone", SETTINGS);
  const corrected = {
    ...store,
    apply: (state, { key }, context) => store.apply(state, set(`${key}`), context),
  };
  for (const [at, library] of [released, current, released].entries()) {
    const node = await open(library, store, env);
    await expect(node.apply(POISON)).rejects.toMatchObject(FAILED);
    await node.apply(set(`k${at}`));
    await node.close();
  }
  for (const library of [current, released]) {
    rmSync(`${env.NORNICDB_DATA_DIR}/snapshots`, { recursive: true });
    const node = await open(library, corrected, env);
    expect(await node.read(keysOf)).toEqual(["k0", "k1", "k2"]);
    await node.close();
  }
});

it("SM-24 a mixed cluster with 5328f304 aborts a command under either leader", async () => {
  const released = await importReleased("5328f304", "index");
  const environments = await clusterEnvironments("raft", SETTINGS);
  const nodes = await Promise.all(
    environments.map((env, at) => open(at === 0 ? released : current, store, env)),
  );
  await untilServing(nodes);
  for (const [at, target] of ["a", "b"].entries()) {
    if (!nodes[at].replicator.isLeader())
      await nodes[at].replicator.order("transfer leadership", { target });
    await untilServing(nodes);
    await expect(nodes[1 - at].apply(POISON)).rejects.toMatchObject(FAILED);
    await nodes[2].apply(set(target));
  }
  for (const node of nodes)
    expect(await node.read(keysOf, { level: "LEADER" })).toEqual(["a", "b"]);
});
