import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { toolScript } from "../programs.mjs";
import { ROOT, readSources } from "./sources.ts";

interface Selector {
  readonly path: string;
  readonly pathNot: readonly string[];
}

const require = createRequire(import.meta.url);
const CONFIG = path.join(ROOT, ".dependency-cruiser.cjs");
const folders = Object.keys(require("../allowed-imports.cjs"));
const rules: { name: string; from: Selector; to: Selector }[] = require(CONFIG).forbidden;
const rows = rules.filter(({ name }) => folders.includes(name));
const sources = readSources(
  ["pkg", "cmd", "console", "examples", "tools", "test/contract"],
  /(?<!\.test)\.(tsx?|[mc]js)$/,
);
const files = sources.map((source) => source.path);

const selects = (selector: Selector, file: string): boolean =>
  file.match(selector.path) !== null && !selector.pathNot.some((other) => file.match(other));
const rowOf = (file: string) => rows.find(({ from }) => selects(from, file));

/** The folders that the table allows to import at least one file of `folder`. */
function importersOf(folder: string): string[] {
  const own = files.filter((file) => file.match(`^${folder}[/.]`));
  return rows.filter(({ to }) => own.some((file) => !selects(to, file))).map(({ name }) => name);
}

it("every source file has an import rule, and every rule has a file", () => {
  expect(files.filter((file) => rowOf(file) === undefined)).toEqual([]);
  expect(new Set(files.map((file) => rowOf(file)?.name))).toEqual(new Set(folders));
});

it("a row names only folders above it, so that folders form no cycle", () => {
  const packages = folders.filter((one) => !folders.some((other) => one.startsWith(`${other}/`)));
  const upward = packages.flatMap((folder) =>
    importersOf(folder)
      .filter(
        (one) => !one.startsWith(`${folder}/`) && folders.indexOf(one) < folders.indexOf(folder),
      )
      .map((one) => `${one} → ${folder}`),
  );
  expect(upward).toEqual([]);
});

it("a folder names only the thread programs that it may import", () => {
  const programs = files.filter((file) => /^pkg\/.*-(worker|command-rules)\.ts$/.test(file));
  const uses = programs.flatMap((program) => {
    const name = new RegExp(`["/]${path.basename(program, ".ts")}(\\.[jt]s)?"`);
    return sources
      .filter(({ text }) => name.test(text))
      .map((user) => [user.path, program] as const);
  });
  expect(new Set(uses.map(([, program]) => program))).toEqual(new Set(programs));
  expect(uses.filter(([user, program]) => selects(rowOf(user)!.to, program))).toEqual([]);
});

it("the check finds forbidden imports that are lazy, type-only, backwards or in a worker", () => {
  const forbidden = {
    "pkg/wiring/lazy.ts": 'export const load = () => import("../storage/graph.ts");',
    "pkg/admin/type-only.ts": 'export type { Graph } from "../storage/graph.ts";',
    "pkg/backup/inline-type.ts": 'export type Graph = import("../storage/graph.ts").Graph;',
    "pkg/sqlite/some-worker.ts": 'import "../storage/graph.ts";',
    "pkg/replication/limits.ts": 'import "./driver/node.ts";',
    "pkg/replication/mode/backwards.ts": 'import "../driver/node.ts";',
    "pkg/sqlite/errors.ts": 'import "./session/sender.ts";',
    "pkg/sqlite/writer/backwards.ts": 'import "../session/sender.ts";',
    "pkg/wiring/sqlite/node/backwards.ts": 'import "../thread/role.ts";',
  };
  const allowed = {
    "pkg/api/lazy.ts": forbidden["pkg/wiring/lazy.ts"],
    "pkg/storage/graph.ts": "export class Graph {}",
    "pkg/replication/driver/node.ts": "export {};",
    "pkg/sqlite/session/sender.ts": "export {};",
    "pkg/sqlite/replica/forwards.ts": 'import "../session/sender.ts";',
    "pkg/wiring/sqlite/thread/role.ts": "export {};",
    "tsconfig.json": "{}",
  };
  const cwd = mkdtempSync(path.join(tmpdir(), "nornic-imports-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const [file, text] of Object.entries({ ...forbidden, ...allowed })) {
    mkdirSync(path.join(cwd, path.dirname(file)), { recursive: true });
    writeFileSync(path.join(cwd, file), text);
  }
  const args = [toolScript(ROOT, "depcruise"), "--config", CONFIG, "pkg"];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd, encoding: "utf8" });
  const reported = stdout.match(/pkg\/[\w/-]+\.ts(?=\S* →)/g);
  expect(new Set(reported), stderr).toEqual(new Set(Object.keys(forbidden)));
  expect(status).toBeGreaterThan(0);
});
