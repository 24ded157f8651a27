// Programs that use the package as an application does. Each function takes the checkout, and the
// `cwd` and `env` of an installation.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { createInterface } from "node:readline";
import { run } from "./programs.mjs";

/** Detects a hang; it is not a bound on speed. */
const RUN_MS_MAX = 300_000;

/** The README's example, as a module, in CommonJS, and in TypeScript under `strict`. */
const USE = `const graph = await openGraph({ dataDir: "./data-" + process.argv[2] });
await graph.put("ada", { labels: ["Person"], properties: { name: "Ada" } });
const { records } = await graph.query("MATCH (p:Person) RETURN p.name AS name");
await graph.close();
console.log(JSON.stringify(records));
`;
/** A state machine on one node, then in the simulator. */
const MACHINE = `const machine = defineStateMachine({
  initial: () => ({ names: [] }),
  apply: (state, name) => void state.names.push({ name }),
});
await simulate({ machine, command: () => "Grace", seeds: 1, commands: 10 });
const env = { NORNICDB_DATA_DIR: "./machine-" + process.argv[2] };
const node = await openStateMachine(machine, loadConfig({ env }).config);
await node.apply("Ada");
console.log(await node.read((state) => JSON.stringify(state.names)));
await node.close();
`;
const MACHINE_NAMES = "{ defineStateMachine, loadConfig, openStateMachine }";
const SQLITE = `import { openSqlite } from "nornic-replication/sqlite";
const db = await openSqlite({ dataDir: "./sqlite", migrations: ["CREATE TABLE people (name UNIQUE)"] });
await db.execute("REPLACE INTO people VALUES (?)", ["Ada"]);
console.log(JSON.stringify(await db.query("SELECT name FROM people")));
await db.close();
`;
/** An application that knows nothing of this package. Its path holds a guard if it is replicated. */
const UNMODIFIED = `const db = new Database("preloaded.db");
db.exec("CREATE TABLE IF NOT EXISTS people (name UNIQUE); REPLACE INTO people VALUES ('Ada')");
console.log(db.prepare("SELECT name FROM people").pluck().get(), fs.readFileSync("preloaded.db/README", "utf8").includes("nornicctl sqlite"));
`;
const PRELOADED = {
  "preloaded.mjs": `import fs from "node:fs";\nimport Database from "better-sqlite3";\n${UNMODIFIED}`,
  "preloaded.cjs": `const fs = require("node:fs");\nconst Database = require("better-sqlite3");\n${UNMODIFIED}`,
};
const PROGRAMS = {
  "sqlite.mjs": SQLITE,
  "machine.mjs": `import ${MACHINE_NAMES} from "nornic-replication";\nimport { simulate } from "nornic-replication/testing";\n${MACHINE}`,
  "machine.cjs": `const ${MACHINE_NAMES} = require("nornic-replication");\nconst { simulate } = require("nornic-replication/testing");\n(async () => {\n${MACHINE}})();\n`,
  "app.mjs": `import { openGraph } from "nornic-replication";\n${USE}`,
  "app.cjs": `const { openGraph } = require("nornic-replication");\n(async () => {\n${USE}})();\n`,
};
const ENTRIES = ["", "/storage", "/testing", "/sqlite"];
const IMPORTS = ENTRIES.map((entry, at) => `import * as e${at} from "nornic-replication${entry}";`);
const TYPED = `${IMPORTS.join("\n")}
import "nornic-replication/register";
import Database from "nornic-replication/better-sqlite3";
import sqlite3 from "nornic-replication/sqlite3";
export const handles: [Database.Database, unknown] = [new Database("app.db"), new sqlite3.Database("app.db")];
// @ts-expect-error: the SQL is a string
handles[0].prepare(1);
export const all = [${ENTRIES.map((_, at) => `e${at}`)}];
export async function names(): Promise<string[]> {
  const graph = await e0.openGraph({ dataDir: "./data" });
  const { records } = await graph.query<{ name: string }>("MATCH (p) RETURN p.name AS name");
  await graph.close();
  return records.map(({ name }) => name);
}
const machine = e0.defineStateMachine({
  initial: () => ({ total: 0 }),
  apply: (state, amount: number) => (state.total += amount),
});
export async function total(config: e0.Config): Promise<number> {
  await e2.simulate({ machine, command: (random) => random.between(1, 9), invariant: (state) => state.total > 0 });
  // @ts-expect-error: commands are numbers
  await e2.simulate({ machine, command: () => "1" });
  return (await (await e0.openStateMachine(machine, config)).apply(1)).result;
}
const queue = e0.defineStateMachine({
  initial: () => ({ jobs: ["a"], owners: new Map<string, { name: string }>() }),
  commands: { take: (state) => state.jobs.shift() },
});
export async function take(config: e0.Config): Promise<string | undefined> {
  const plain = await e0.openStateMachine(queue, config);
  (await plain.read((state): string[] => structuredClone(state.jobs))).sort();
  const node = await e0.openStateMachine(e0.withChecks(queue), config);
  // @ts-expect-error: the array is part of the state
  (await node.read((state) => state.jobs)).sort();
  // @ts-expect-error: so are the values of a Map
  await node.read((state) => state.owners.forEach((owner) => (owner.name = "")));
  (await node.read((state) => [...state.jobs])).sort();
  await e2.simulate({ machine: e0.withChecks(machine), command: () => 1, invariant: (state) => state.total > 0 });
  return (await node.apply({ op: "take" })).result;
}
`;
const TYPESCRIPT = {
  "typed.mts": TYPED,
  "typed.cts": TYPED,
  "tsconfig.json": JSON.stringify({
    compilerOptions: {
      strict: true,
      target: "es2023",
      module: "nodenext",
      types: ["node"],
      noEmit: true,
    },
    files: ["typed.mts", "typed.cts"],
  }),
};

/** A counter and a graph with a pino logger, under fake timers. */
const WATCHED = `import { mock } from "node:test";
import { openGraph, openStateMachine } from "nornic-replication";
import pino from "pino";
mock.timers.enable();
const events = [];
const logger = pino({}, { write: (line) => events.push(JSON.parse(line).event) });
const counter = { initial: () => ({ n: 0 }), apply: (state, add) => (state.n += add) };
const node = await openStateMachine(counter, { dataDir: "./watched-counter" }, { logger });
const { result } = await node.apply(2);
await node.close();
const graph = await openGraph({ dataDir: "./watched-graph", logger });
const { records } = await graph.query("UNWIND range(1, 3000) AS i CREATE () RETURN count(*) AS n");
await graph.close();
console.log(JSON.stringify([result, records[0].n, events.includes("became_leader")]));
`;

/** Gives the application one of the checkout's packages. */
export function link(root, name, cwd) {
  const target = path.join(cwd, "node_modules", name);
  mkdirSync(path.dirname(target), { recursive: true });
  if (!existsSync(target)) symlinkSync(path.join(root, "node_modules", name), target, "junction");
}

export function outputOf(file, text, inFolder) {
  writeFileSync(path.join(inFolder.cwd, file), text);
  const { stdout } = run("node", [file, path.extname(file)], { ...inFolder, timeout: RUN_MS_MAX });
  rmSync(path.join(inFolder.cwd, file));
  return stdout;
}

export function tryTypes(root, inFolder) {
  for (const [file, text] of Object.entries(TYPESCRIPT))
    writeFileSync(path.join(inFolder.cwd, file), text);
  link(root, "@types/node", inFolder.cwd);
  run("node", [path.join(root, "node_modules/typescript/bin/tsc"), "-p", "."], inFolder);
}

export async function tryPrograms(root, inFolder) {
  for (const [file, text] of Object.entries(PROGRAMS)) {
    assert.equal(outputOf(file, text, inFolder), '[{"name":"Ada"}]\n');
  }
  const env = {
    ...inFolder.env,
    NODE_OPTIONS: "--import nornic-replication/register",
    NORNICDB_SQLITE_FILE: "preloaded.db",
    NORNICDB_DATA_DIR: "preloaded",
  };
  for (const [file, text] of Object.entries(PRELOADED))
    assert.equal(outputOf(file, text, { ...inFolder, env }), "Ada true\n");
  link(root, "pino", inFolder.cwd);
  writeFileSync(path.join(inFolder.cwd, "watched.mjs"), WATCHED);
  const child = spawn("node", ["--watch", "--no-warnings", "watched.mjs"], {
    ...inFolder,
    stdio: ["ignore", "pipe", "inherit"],
    timeout: RUN_MS_MAX,
  });
  const closed = once(child, "close");
  const first = await createInterface({ input: child.stdout })[Symbol.asyncIterator]().next();
  child.kill();
  await closed;
  assert.equal(first.value, "[2,3000,true]", `under node --watch: ${first.value}`);
}
