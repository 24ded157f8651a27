import { cpSync, existsSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { pino } from "pino";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import manifest from "../../../package.json" with { type: "json" };
import { testDirectory } from "../../harness/access.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { openGraph, openReplicator, openStateMachine } from "../../harness/library.ts";
import { ROOT } from "../../harness/nornicd.ts";
import { runNode } from "../../harness/run-program.ts";

const counter = { initial: () => ({ n: 0 }), apply: (state, add) => (state.n += add) };

/** Runs a counter on one node per environment, all in one new process. */
async function runCounter(environments, { flags = [], root = ROOT } = {}) {
  const program = `
    const { openStateMachine } = await import(${JSON.stringify(path.join(root, "dist/lib/index.js"))});
    const counter = { initial: ${counter.initial}, apply: ${counter.apply} };
    const nodes = await Promise.all(${JSON.stringify(environments)}.map((env) => openStateMachine(counter, { env })));
    await nodes[0].replicator.waitForLeader(60000);
    const apply = () => nodes[0].apply(2, { requestId: "r" }).catch(apply);
    console.log((await apply()).result + " counted");
    await Promise.all(nodes.map((node) => node.close()));`;
  return runNode([...flags, "--input-type=module", "-e", program]);
}

function preload(source) {
  const file = path.join(testDirectory(), "preload.cjs");
  writeFileSync(file, source);
  return ["--require", file];
}

/** The flags make a process list the source files that any of its threads loads. */
function recordModules() {
  const list = path.join(testDirectory(), "loaded");
  const flags = preload(`
    const inspector = new (require("node:inspector").Session)();
    inspector.connect();
    inspector.on("Debugger.scriptParsed", ({ params: { url } }) => {
      if (url.startsWith("file:") && url.includes("/dist/lib/")) require("node:fs").appendFileSync(${JSON.stringify(list)}, url + "\\n");
    });
    inspector.post("Debugger.enable");`);
  // A chunk that holds only the bundler's own code has no map.
  const loaded = () =>
    [...new Set(readFileSync(list, "utf8").trim().split("\n"))]
      .map((url) => new URL(`${url}.map`))
      .filter((map) => existsSync(map))
      .flatMap((map) => readFileSync(map, "utf8").match(/pkg\/[^"]+\.ts(?=")/g) ?? []);
  return { flags, loaded };
}

const LIBRARY =
  /^pkg\/(api|base|config|data-dir|replication|runtime|state-machine|threads|transport|wal|wiring)\//;
/** The entry point must define its exports: `Graph`, `openGraph`, its descriptor and two error classes. */
const EXPORTED_NAMES = [
  "pkg/database/embedded/graph.ts",
  "pkg/database/embedded/open-graph.ts",
  "pkg/database/session/cypher/error.ts",
  "pkg/database/transfer/errors.ts",
  "pkg/database/wiring/graph-kind.ts",
];

it.each(["standalone", "ha_standby", "raft"] as const)(
  "a state machine in mode %s loads no part of the database, in any thread",
  async (mode) => {
    const { flags, loaded } = recordModules();
    expect((await runCounter(await clusterEnvironments(mode), { flags })).out).toBe("2 counted\n");
    const sources = loaded();
    expect(sources).toContain("pkg/wal/format.ts");
    expect(sources.filter((file) => !LIBRARY.test(file)).sort()).toEqual(EXPORTED_NAMES);
  },
);

it("run loads neither the graph, the launcher nor the simulator", async () => {
  const { flags, loaded } = recordModules();
  const program = path.join(ROOT, "dist/cmd/nornic-replication/main.js");
  const env = { NORNICDB_SQLITE_FILE: path.join(testDirectory(), "app.db") };
  const { code, err } = await runNode([...flags, program, "run", "--", "true"], env);
  expect(code, err).toBe(0);
  expect(loaded()).toContain("pkg/supervisor/supervisor.ts");
  expect(loaded().filter((file) => /^pkg\/(database|storage|simulation)\//.test(file))).toEqual([]);
});

it("a graph's first write loads neither the SQL engine nor the writer's own thread", async () => {
  const { flags, loaded } = recordModules();
  const program = `
    const { openGraph } = await import(${JSON.stringify(path.join(ROOT, "dist/lib/index.js"))});
    const graph = await openGraph({ dataDir: ${JSON.stringify(testDirectory())} });
    await graph.query("CREATE ()");
    await graph.close();`;
  const { code, err } = await runNode([...flags, "--input-type=module", "-e", program]);
  expect(code, err).toBe(0);
  expect(loaded()).toContain("pkg/database/session/query-worker.ts");
  expect(loaded().filter((file) => /^pkg\/database\/sql\/|\/writer-worker/.test(file))).toEqual([]);
});

describe.each([
  ["openStateMachine", (dataDir, logger) => openStateMachine(counter, { dataDir }, { logger })],
  ["openReplicator", (dataDir, logger) => openReplicator({ dataDir }, { logger })],
  ["openGraph", (dataDir, logger) => openGraph({ dataDir, logger })],
])("%s", (_, open) => {
  it("writes to a pino logger", async () => {
    const lines = [];
    const logger = pino({}, { write: (line) => lines.push(JSON.parse(line)) });
    await (await open(testDirectory(), logger)).close();
    expect(lines).toContainEqual(
      expect.objectContaining({ level: 30, event: "became_leader", msg: expect.any(String) }),
    );
  });

  it("rejects a value that is no logger", async () => {
    await expect(open(testDirectory(), {})).rejects.toThrow("logger: pass a pino logger");
  });
});

it("keeps working under fake timers", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const node = await openStateMachine(counter, { dataDir: testDirectory() });
  const results = await Promise.all([node.apply(1), node.apply(2)]);
  await node.close();
  expect(results.map(({ result }) => result)).toEqual([1, 3]);
});

describe("an unusable better-sqlite3", () => {
  /** Installs the package beside a copy of better-sqlite3 that has no binary. */
  async function startWith(flags = []) {
    const root = testDirectory();
    const copy = (part) =>
      cpSync(path.join(ROOT, part), path.join(root, part), {
        recursive: true,
        filter: (file) => !file.endsWith(".map"),
      });
    for (const part of ["package.json", "dist/lib", "node_modules/better-sqlite3/lib"]) copy(part);
    const own = JSON.stringify({ main: "lib/index.js" });
    writeFileSync(path.join(root, "node_modules/better-sqlite3/package.json"), own);
    for (const name of Object.keys(manifest.dependencies)) {
      const part = `node_modules/${name}`;
      if (name !== "better-sqlite3") symlinkSync(path.join(ROOT, part), path.join(root, part));
    }
    return (await runCounter([{ NORNICDB_DATA_DIR: testDirectory() }], { root, flags })).err;
  }

  it("names the remedy if its binary is missing", async () => {
    expect(await startWith()).toMatch(/^Error: .*binary of better-sqlite3.*reinstall/m);
  });

  it("is not loaded under an older Node.js", async () => {
    const flags = preload('Object.defineProperty(process.versions, "node", { value: "24.19.0" });');
    expect(await startWith(flags)).toContain("needs Node.js 26.1 or later, and this is 24.19.0");
  });
});

it.each([
  ["nornicd", ["--witness"]],
  ["nornicctl", ["doctor"]],
  ["nornic-replication", ["run", "--", "node", "app.mjs"]],
  ["nornic-replication", ["cluster"]],
])("%s %j refuses an older Node.js before it needs a newer feature", async (name, args) => {
  const program = path.join(ROOT, "dist/cmd", name, "main.js");
  for (const version of ["20.20.2", "25.9.0", "26.0.0"]) {
    const flags = preload(`
      Object.defineProperty(process.versions, "node", { value: "${version}" });
      delete Promise.withResolvers;
      delete Iterator.prototype.filter;`);
    expect(await runNode([...flags, program, ...args])).toEqual({
      code: 78,
      out: "",
      err: `${name}: Node.js ${version} is too old, so nothing was started; install Node.js 26.1 or later\n`,
    });
  }
});

it.each(["26.1.0", "100.0.0"])("the programs accept Node.js %s", async (version) => {
  const flags = preload(
    `Object.defineProperty(process.versions, "node", { value: "${version}" });`,
  );
  const program = path.join(ROOT, "dist/cmd/nornicctl/main.js");
  expect((await runNode([...flags, program, "--version"])).out).toContain(manifest.version);
});
