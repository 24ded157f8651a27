import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { describe, expect, it, onTestFinished } from "vitest";
import { keyValue } from "../../../examples/key-value/key-value.ts";
import { testDirectory } from "../../harness/access.ts";
import {
  clusterEnvironments,
  type EmbeddedMode,
  type LogLine,
  recordingLogger,
} from "../../harness/embedded-cluster.ts";
import { loadConfig, openStateMachine } from "../../harness/library.ts";
import { ROOT } from "../../harness/nornicd.ts";
import { untilServing } from "../../harness/readiness.ts";
import { codeBlocks } from "../../harness/runbooks/markdown.ts";
import { repeatUntil } from "../../harness/until.ts";
import { writeKillAndCount } from "../../harness/workloads/key-value-run.ts";
import { repeated } from "../../support/lane-sampling.ts";
import { run } from "../../support/nornicctl.ts";

const WAIT = { timeout: 30_000, interval: 50 };
const PUT = { op: "put", key: "a", value: "1" } as const;

async function start(mode: EmbeddedMode, definition: typeof keyValue) {
  const lines: LogLine[] = [];
  const logger = recordingLogger(lines);
  const environments = await clusterEnvironments(mode, { NORNICDB_CLUSTER_VERIFY_INTERVAL: "1s" });
  const nodes = await Promise.all(
    environments.map((env) => openStateMachine(definition, loadConfig({ env }).config, { logger })),
  );
  onTestFinished(async () => void (await Promise.allSettled(nodes.map((node) => node.close()))));
  await untilServing(nodes);
  return { nodes, node: nodes.at(-1) as (typeof nodes)[number], lines };
}

describe.each(["raft", "ha_standby"] as const)("a running %s cluster", (mode) => {
  it("SM-6 reports an apply that reads the clock", async () => {
    const { node, lines } = await start(mode, {
      ...keyValue,
      apply: (state, command, context) =>
        keyValue.apply(state, { ...PUT, key: command.key, value: `${performance.now()}` }, context),
    });
    await repeatUntil(
      "the node reports it",
      async () => {
        // The replicas diverge, so a repair can interrupt a write.
        await node
          .apply(PUT)
          .catch((error) => expect(error.code).toMatch(/^(NO_|LAGGING|COMMIT_UNKNOWN)/));
        return lines.some(({ event }) => event === "apply_not_deterministic");
      },
      600,
    );
  });

  it("SM-3 reports a snapshot that omits a field", async () => {
    const { node, lines } = await start(mode, {
      ...keyValue,
      snapshot: ({ items }) => ({ items: [...items], revision: 0 }),
    });
    await node.apply(PUT);
    await expect
      .poll(() => lines.find(({ event }) => event === "snapshot_incomplete")?.message, WAIT)
      .toContain("state.revision differs");
  });

  it("finds nothing wrong with the example, and reseeds a replica that was changed directly", async () => {
    const { nodes, node, lines } = await start(mode, keyValue);
    await node.apply(PUT, { requestId: "first" });
    const verify = () => node.replicator.order("verify", {}, { timeoutMs: 30_000 });
    for (const one of nodes)
      await expect.poll(() => one.read(({ items }) => items.size), WAIT).toBe(1);
    expect(await verify()).toMatchObject({ rounds: [{ result: "equal" }] });
    const follower = nodes.find(({ replicator }) => !replicator.isLeader()) as typeof node;
    await follower.read(({ items }) => items.clear(), { level: "QUORUM" });
    expect(await verify()).toMatchObject({ result: "equal" });
    expect(await follower.read(({ items }) => items.get("a")?.value)).toBe("1");
    expect(lines.filter(({ event }) => /deterministic|incomplete/.test(event))).toEqual([]);
  });
});

it("the example keeps every write when all three nodes are killed after a compaction", async () => {
  await writeKillAndCount(repeated(1_800, 6_000), 6, {
    NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "500",
    NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: "100",
  });
});

it("examples/key-value serves HTTP, also after a restart", async () => {
  const [env] = await clusterEnvironments("standalone", { PORT: "0" });
  const serve = async (use: (url: string) => Promise<void>) => {
    const program = path.join(ROOT, "dist/examples/key-value/main.js");
    const child = spawn(process.execPath, [program], { env, stdio: ["ignore", "pipe", "inherit"] });
    onTestFinished(() => void child.kill("SIGKILL"));
    const [url] = await once(createInterface({ input: child.stdout }), "line");
    await use(`${url}/colour`);
    child.kill("SIGINT");
    expect(await once(child, "exit")).toEqual([0, null]);
  };
  await serve(async (url) => {
    const create = async () =>
      (await fetch(`${url}?version=0`, { method: "PUT", body: "red" })).status;
    expect([await create(), await create()]).toEqual([200, 412]);
  });
  await serve(async (url) => {
    expect(await (await fetch(url)).json()).toEqual({ value: "red", version: 1 });
    expect((await fetch(url, { method: "DELETE" })).status).toBe(200);
    expect((await fetch(url)).status).toBe(404);
  });
});

it.each(["state-machines.md", "state-machine-upgrades.md", "storage-and-transport.md"])(
  "docs/guides/%s is one program, which prints what the page shows",
  async (page) => {
    const markdown = readFileSync(path.join(ROOT, "docs/guides", page), "utf8");
    // The transport's example is a test file of its own: see replicator-docs.test.ts.
    const blocks = codeBlocks(markdown.split("\n## Your own transport")[0]);
    const texts = (language: string) =>
      blocks.filter((block) => block.language === language).map(({ text }) => `${text}\n`);
    // Inside the package, so that the program can import it by name.
    const program = path.join(ROOT, `dist/state-machines-page-${process.pid}.mjs`);
    writeFileSync(program, texts("js").join(""));
    onTestFinished(() => rmSync(program));
    const output = await promisify(execFile)(process.execPath, [program], {
      env: {},
      cwd: testDirectory(),
    });
    expect(output).toEqual({ stdout: texts("text").join(""), stderr: "" });
  },
);

it("SM-16 a migration is undone by restoring the state that was kept", async () => {
  const [env = {}] = await clusterEnvironments("standalone", {
    NORNICDB_CLUSTER_RAFT_SNAPSHOT_RETAIN: "1",
  });
  const keysAfter = async (key: string, members: Partial<typeof keyValue> = {}) => {
    const node = await openStateMachine({ ...keyValue, ...members }, { env });
    await node.apply({ ...PUT, key });
    return node.read(({ items }) => [...items.keys()]).finally(() => node.close());
  };
  await keysAfter("a");
  expect(await keysAfter("b", { version: 2, migrate: ({ items }) => items.clear() })).toEqual([
    "b",
  ]);
  const kept = `${env.NORNICDB_DATA_DIR}/snapshots/before-version-2.snapshot`;
  expect(await run(["snapshot", "restore", kept, "--force"], env)).toMatchObject({
    exit: 0,
    err: "",
  });
  expect(await keysAfter("c")).toEqual(["a", "c"]);
  expect(await keysAfter("d", { version: 2, migrate: ({ items }) => items.delete("c") })).toEqual([
    "a",
    "d",
  ]);
});
