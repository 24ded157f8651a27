import { rmSync } from "node:fs";
import { describe, expect, it, onTestFinished } from "vitest";
import { clusterEnvironments, type Environment } from "../harness/embedded-cluster.js";
import { openStateMachine } from "../harness/library.js";
import { importReleased } from "../harness/released.js";
import { type Release, set, store } from "../support/release-cluster.js";

const WAIT = { timeout: 60_000, interval: 50 };
const second: Release = {
  ...store,
  version: 2,
  migrate: ({ values }) => void values.set("migrated", ""),
};

async function releasedOpen(commit: "20ce6cc" | "37652fb"): Promise<typeof openStateMachine> {
  const library = await importReleased<typeof import("../../pkg/api/index.js")>(commit, "index");
  return library.openStateMachine;
}

it("SM-8 a state machine of 20ce6cc can be downgraded until its version rises, and is refused afterwards", async () => {
  const openReleased = await releasedOpen("20ce6cc");
  const environments = await clusterEnvironments("raft", { NORNICDB_CLUSTER_THREADS: "single" });
  const nodes = await Promise.all(environments.map((env) => openReleased(store, { env })));
  onTestFinished(async () => void (await Promise.allSettled(nodes.map((node) => node.close()))));
  const written: string[] = [];
  const write = async (at: number) => {
    const requestId = `k${written.length}`;
    await expect.poll(() => nodes[at]?.replicator.read("QUORUM"), WAIT).toBeDefined();
    await nodes[at]?.apply(set(requestId), { requestId });
    written.push(requestId);
  };
  const deploy = async (at: number, open: typeof openStateMachine, release: Release) => {
    await nodes[at]?.close();
    nodes[at] = await open(release, { env: { ...environments[at] } });
    await write(at);
  };
  for (const at of [0, 1, 2]) await write(at);
  await deploy(0, openStateMachine, second);
  await deploy(1, openStateMachine, second);
  expect(await nodes[0]?.replicator.order("verify", {}, { timeoutMs: 30_000 })).toMatchObject({
    rounds: [{ result: "equal" }],
  });
  await deploy(0, openReleased, store);
  await deploy(0, openStateMachine, second);
  expect(nodes[0]?.version).toBe(1);
  await deploy(2, openStateMachine, second);
  for (const node of nodes)
    await expect
      .poll(() => node.read(({ values }) => [...values.keys()].sort()), WAIT)
      .toEqual([...written, "migrated"]);
  await expect(deploy(0, openReleased, store)).rejects.toThrow("from a newer version");
});

describe("the log of 37652fb", () => {
  const settings = { NORNICDB_CLUSTER_THREADS: "single" };
  const first = { initial: () => ({ outer: { inner: { count: 0 } } }), commands: { ping() {} } };

  /** Starts a node without its snapshots, so that it replays the whole log, and adds a command. */
  async function replay(open: typeof openStateMachine, definition: object, env: Environment) {
    rmSync(`${env.NORNICDB_DATA_DIR}/snapshots`, { recursive: true, force: true });
    const node = await open(definition as Release, { env });
    onTestFinished(() => node.close());
    await node.apply({ op: "ping" } as never);
    return node.read(structuredClone).finally(() => node.close());
  }

  it("SM-15 replays a migration that returned a part of the state", async () => {
    const [env = {}] = await clusterEnvironments("standalone", settings);
    const released = await releasedOpen("37652fb");
    const next = { ...first, version: 2, migrate: (state: object) => Object(state).outer.inner };
    await replay(released, first, env);
    for (const open of [released, openStateMachine])
      expect(await replay(open, next, env)).toEqual({ count: 0 });
  });

  it("can be downgraded after a checked migration", async () => {
    const [env = {}] = await clusterEnvironments("standalone", settings);
    const released = await releasedOpen("37652fb");
    const next = { ...first, version: 2, migrate: () => ({ count: 1 }) };
    await replay(released, first, env);
    for (const open of [openStateMachine, released])
      expect(await replay(open, next, env)).toEqual({ count: 1 });
  });
});
