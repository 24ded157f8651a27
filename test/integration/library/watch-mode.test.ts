import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { createInterface } from "node:readline";
import { expect, it, onTestFinished } from "vitest";
import { testDirectory } from "../../harness/access.ts";
import { ROOT } from "../../harness/nornicd.ts";

const PROGRAM = `
  import { createRequire } from "node:module";
  import { openGraph, openStateMachine } from ${JSON.stringify(path.join(ROOT, "dist/lib/index.js"))};
  import { openSqlite } from ${JSON.stringify(path.join(ROOT, "dist/lib/sqlite.js"))};
  const { createClient } = createRequire(${JSON.stringify(import.meta.url)})("@libsql/client/http");

  const counter = await openStateMachine({ initial: () => ({}), apply: (_, n) => n }, { dataDir: "counter" });
  const graph = await openGraph({ dataDir: "graph" });
  const db = await openSqlite({ dataDir: "sqlite", settings: { "hrana.addr": "127.0.0.1:0" } });
  const client = createClient({ url: db.hranaUrl });
  await graph.put("k", { properties: { zero: 0 } });
  await counter.apply(0);
  const echo = (n) => Promise.all([
    counter.apply(n).then(({ result }) => result),
    graph.get("k").then(({ properties }) => properties.zero + n),
    db.query("SELECT ? AS n", [n]).then(([row]) => row.n),
    client.execute("SELECT " + n).then(({ rows }) => rows[0][0], String),
  ]);
  const results = await Promise.all(Array.from({ length: 50 }, (_, n) => echo(n)));
  await Promise.all([counter, graph, db].map((node) => node.close()));
  console.log(JSON.stringify(results));`;

/** Monitoring agents are loaded into every thread and child process, and report to its parent. */
const AGENT = `
  for (const message of ["ready", { type: "metrics" }]) {
    require("node:worker_threads").parentPort?.postMessage(message);
    if (process.argv[1]?.includes("reader")) process.send?.(message);
  }`;

it.each([
  ["node --watch", ["--watch"], ""],
  ["a preloaded module that sends messages", [], "--require ./agent.cjs"],
])("every call receives its own result under %s", async (_, flags, NODE_OPTIONS) => {
  const cwd = testDirectory();
  writeFileSync(path.join(cwd, "app.mjs"), PROGRAM);
  writeFileSync(path.join(cwd, "agent.cjs"), AGENT);
  const child = spawn(process.execPath, [...flags, "--no-warnings", "app.mjs"], {
    cwd,
    env: { ...process.env, NODE_OPTIONS },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const closed = once(child, "close");
  onTestFinished(async () => {
    child.kill();
    await closed;
  });
  const first = await createInterface({ input: child.stdout })[Symbol.asyncIterator]().next();
  expect(first.value).toBe(JSON.stringify(Array.from({ length: 50 }, (_, n) => [n, n, n, n])));
});
