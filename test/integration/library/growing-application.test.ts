import { pathToFileURL } from "node:url";
import { expect, it, onTestFinished } from "vitest";
import { testDirectory } from "../../harness/access.ts";
import { clusterEnvironments, recordingLogger } from "../../harness/embedded-cluster.ts";
import { openGraph, openStateMachine } from "../../harness/library.ts";
import { run } from "../../support/nornicctl.ts";
import { type Store, set, store } from "../../support/release-cluster.ts";

const logger = recordingLogger([]);
const keysOf = ({ values }: Store) => [...values.keys()];
const SINGLE = { NORNICDB_CLUSTER_THREADS: "single" };

it("the first error on growing from standalone names the command that does it", async () => {
  const environments = await clusterEnvironments("raft", {
    ...SINGLE,
    NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "once",
  });
  const [env = {}] = environments;
  const alone = await openStateMachine(store, { dataDir: env.NORNICDB_DATA_DIR, env: SINGLE });
  await alone.apply(set("before"));
  await alone.close();
  await expect(openStateMachine(store, { env })).rejects.toThrow("nornicctl recover --yes");
  expect(await run(["recover", "--yes"], env)).toMatchObject({ exit: 0 });
  const nodes = await Promise.all(
    environments.map((env) => openStateMachine(store, { env, logger })),
  );
  const close = async () => void (await Promise.all(nodes.map((node) => node.close())));
  onTestFinished(close);
  for (const node of nodes) {
    await node.ready({ timeoutMs: 60_000 });
    expect(await node.read(keysOf, { level: "ONE" })).toEqual(["before"]);
  }
  await close();
  const renamed = {
    NORNICDB_DATA_DIR: env.NORNICDB_DATA_DIR as string,
    NORNICDB_CLUSTER_MODE: "raft",
    NORNICDB_CLUSTER_NODE_ID: "other",
    NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:7688",
    NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true",
  };
  expect((await run(["recover", "--yes"], renamed)).err).toContain("belongs to node");
});

it("SM-25 commands that throw among pipelined ones are absent from the state and its backup", async () => {
  const NORNICDB_BACKUP_URL = pathToFileURL(testDirectory()).href;
  const env = { NORNICDB_BACKUP_URL, NORNICDB_CLUSTER_THREADS: "worker" };
  const limits = { applyBatchEntriesMax: 4 };
  await using node = await openStateMachine(store, {
    dataDir: testDirectory(),
    env,
    logger,
    limits,
  });
  const keys = Array.from({ length: 40 }, (_, at) => (at % 10 === 5 ? at : `k${at}`));
  const valid = keys.filter((key) => typeof key === "string");
  const outcomes = keys.map((key) =>
    node.apply(set(key as string)).then(
      () => key,
      ({ code }) => code,
    ),
  );
  expect(await Promise.all(outcomes)).toEqual(
    keys.map((key) => (typeof key === "string" ? key : "INVALID")),
  );
  expect(await node.read(keysOf)).toEqual(valid);
  await node.close();
  const spare = { ...SINGLE, NORNICDB_DATA_DIR: testDirectory() };
  expect(await run(["restore", "--from", NORNICDB_BACKUP_URL], spare)).toMatchObject({ exit: 0 });
  await using restored = await openStateMachine(store, { env: spare });
  expect(await restored.read(keysOf)).toEqual(valid);
});

it.each([undefined, null, ""])("openGraph(%j) opens no temporary graph", async (dataDir) => {
  await expect(openGraph(dataDir, { logger })).rejects.toMatchObject({ code: "INVALID" });
});

it.each([{ "cluster.mode": "raft" }, { "cluster.data_dir": "log" }])(
  "openGraph opens no temporary graph with %j",
  async (settings) => {
    await expect(openGraph({ settings, logger })).rejects.toThrow("it would be temporary");
  },
);
