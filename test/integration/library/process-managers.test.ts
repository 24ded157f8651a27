import { execFile } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import path from "node:path";
import { promisify } from "node:util";
import { expect, it, vi } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import { testDirectory } from "../../harness/access.ts";
import { openReplicator, openStateMachine } from "../../harness/library.ts";
import { bundleUrl, ROOT } from "../../harness/nornicd.ts";
import { inTerminal, linkedProject, POLLS_MAX, saveFiles } from "../../harness/runbooks/project.ts";
import { repeatUntil, until } from "../../harness/until.ts";
import { scaled } from "../../support/lane-sampling.ts";

const { openSqlite } = await import(bundleUrl("sqlite"));
const { openSqliteStorage } = await import(bundleUrl("storage"));
const counter = { initial: () => ({ n: 0 }), apply: (state, add) => (state.n += add) };

/** Uses a new connection each time, which `node:cluster` gives to the next worker. */
async function curl(url: string): Promise<string> {
  return (await promisify(execFile)("curl", ["-s", url])).stdout;
}

async function outputOf(cwd: string, command: string): Promise<string> {
  const terminal = inTerminal(cwd, command);
  expect((await terminal.exited).code).toBe(0);
  return terminal.output();
}

it("the library works in a test runner's own realm", async () => {
  const cwd = linkedProject();
  copyFileSync(
    path.join(ROOT, "test/harness/workloads/entry-points.cjs"),
    path.join(cwd, "suite.cjs"),
  );
  writeFileSync(
    path.join(cwd, "a.test.mjs"),
    'import suite from "./suite.cjs"; suite((name) => import(name));',
  );
  writeFileSync(
    path.join(cwd, "vitest.config.mjs"),
    "export default { test: { globals: true, testTimeout: 0, server: { deps: { external: [/dist|suite/] } } } };",
  );
  const vitest = path.join(ROOT, "node_modules/vitest/vitest.mjs");
  const command = `NO_COLOR=1 node ${vitest} run --pool vmThreads ${scaled("-t replicator", "")}`;
  expect(await outputOf(cwd, command)).toContain(`Tests  ${scaled(1, 6)} passed`);
});

it.each([
  ["openStateMachine", (options) => openStateMachine(counter, options)],
  ["openSqlite", openSqlite],
])("%s waits for the data directory for up to lock_timeout", async (_, open) => {
  const dataDir = testDirectory();
  const first = await open({ dataDir });
  await expect(open({ dataDir, settings: { lock_timeout: "50ms" } })).rejects.toMatchObject({
    code: "ELOCKED",
    message: expect.stringContaining("NORNICDB_LOCK_TIMEOUT"),
  });
  const events = [];
  const logger = { log: (_level, event) => events.push(event), child: () => logger };
  const second = open({ dataDir, logger, settings: { lock_timeout: "5m" } });
  await expect.poll(() => events).toContain("lock_waiting");
  await first.close();
  await (await second).close();
});

it("openReplicator closes an open storage if the directory is locked, unless a node uses it", async () => {
  const dataDir = testDirectory();
  const open = () =>
    openSqliteStorage({ path: path.join(testDirectory(), "graph.db"), threads: "single" });
  const used = await open();
  const unused = await open();
  const closes = [used, unused].map((storage) => vi.spyOn(storage, "close"));
  const first = await openReplicator({ dataDir, storage: used });
  for (const storage of [used, unused])
    await expect(openReplicator({ dataDir, storage })).rejects.toMatchObject({ code: "ELOCKED" });
  expect(closes.map(({ mock }) => mock.calls.length)).toEqual([0, 1]);
  await first.close();
});

it("creates no data directory that a deployment or build would delete", async () => {
  const cwd = linkedProject();
  writeFileSync(
    path.join(cwd, "app.mjs"),
    `import { openStateMachine } from "nornic-replication";
    for (const [mode, dataDir] of [["production"], ["development"], ["production"], ["production", "kept"], ["development", ".next/standalone/data"]]) {
      process.env.NODE_ENV = mode;
      const logger = { log: (level, _, text) => level === "warn" && /DATA_DIR/.test(text) && console.log(mode, dataDir), child: () => logger };
      const settings = { "cluster.threads": "single" };
      await openStateMachine({ initial: () => ({}), apply() {} }, { env: {}, dataDir, logger, settings })
        .then((node) => node.close(), ({ message }) => console.log("refused", mode, /DATA_DIR/.test(message)));
    }`,
  );
  expect(await outputOf(cwd, "NO_COLOR=1 node app.mjs")).toBe(
    "refused production true\nproduction undefined\nrefused development true\n",
  );
});

it("the nodes of two cluster workers do not share an admin port", async () => {
  const cwd = linkedProject();
  const [port] = await freePorts(1);
  writeFileSync(
    path.join(cwd, "app.mjs"),
    `import cluster from "node:cluster";
    import { openGraph, openStateMachine } from "nornic-replication";
    if (cluster.isPrimary) cluster.fork().on("message", () => cluster.fork());
    else {
      const id = "n" + cluster.worker.id;
      const settings = { "admin.addr": "127.0.0.1:${port}", "cluster.node_id": id };
      if (id === "n1") {
        await openStateMachine({ initial: () => ({}), apply() {} }, { dataDir: id, settings });
        process.send("open");
      } else {
        const error = await openGraph({ dataDir: id, settings }).catch((error) => error);
        console.log(id + " is refused: " + (error.cause ?? error).code);
      }
    }`,
  );
  const terminal = inTerminal(cwd, "node app.mjs");
  await terminal.waitFor("n2 is refused: EADDRINUSE");
  for (let request = 0; request < 4; request += 1)
    expect(JSON.parse(await curl(`127.0.0.1:${port}/health`)).replication.node_id).toBe("n1");
});

it("the recipe for node:cluster writes to one node through both workers", async () => {
  const cwd = linkedProject();
  const [port] = await freePorts(1);
  saveFiles("docs/guides/frameworks.md", cwd);
  const terminal = inTerminal(cwd, `PORT=${port} node workers.mjs`);
  const replies: string[] = [];
  const bothReplied = async () => {
    replies.push(await curl(`127.0.0.1:${port}`));
    return [1, 2].every((id) => replies.join().includes(`worker ${id}`));
  };
  await until(
    "a worker listens",
    async () => {
      const socket = connect(port as number, "127.0.0.1");
      return once(socket, "connect").finally(() => socket.destroy());
    },
    POLLS_MAX,
  );
  await repeatUntil("both workers reply", bothReplied, POLLS_MAX);
  expect(replies).toEqual(replies.map((_, at) => expect.stringContaining(`visit ${at + 1} `)));
  terminal.process.kill("SIGTERM");
  expect((await terminal.exited).code).toBe(0);
});
