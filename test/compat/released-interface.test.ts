import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { loadConfig } from "../../pkg/config/index.js";
import { environmentName, SETTING_NAMES } from "../../pkg/config/settings.js";
import { httpRequest } from "../harness/http-request.js";
import { type Nornicd, ROOT, startNornicd } from "../harness/nornicd.js";
import { RELEASES, releasedFile } from "../harness/released-files.js";
import { runNode, runNornicd } from "../harness/run-program.js";
import {
  BOLT_AND_SQL,
  listenersOf,
  runRecordedQueries,
} from "../harness/workloads/recorded-queries.js";
import { run } from "../support/nornicctl.js";

/** The public interface of the releases, one name per line. None may be removed. */
const LINES = [
  ...new Set(
    [
      ...RELEASES.map((release) => releasedFile(release, "interface.txt")),
      ...RELEASES.slice(1).map((release) => releasedFile(release, "interface-more.txt")),
    ].flatMap((file) => file.toString().trim().split("\n")),
  ),
];
/** @returns the remaining words of each line that starts with `kind` */
const linesOf = (kind: string) =>
  LINES.filter((line) => line.startsWith(`${kind} `)).map((line) =>
    line.split(" ").slice(kind.split(" ").length),
  );
const missing = (kind: string, isThere: (...words: string[]) => boolean) => {
  const lines = linesOf(kind);
  expect(lines.length).toBeGreaterThan(0);
  return lines.filter((words) => !isThere(...words)).map((words) => words.join(" "));
};

const UNKNOWN_KEY = /is not a known/;
const PACKAGE = JSON.parse(readFileSync(path.join(ROOT, "package.json"), "utf8"));
function load(entry: string) {
  const target = PACKAGE.exports[entry].default;
  return import(path.join(ROOT, target.default ?? target));
}

const folder = mkdtempSync(path.join(tmpdir(), "released-interface-"));
let node: Nornicd;
beforeAll(async () => {
  node = await startNornicd({ dataDir: path.join(folder, "node"), environment: BOLT_AND_SQL });
});
afterAll(async () => {
  await node?.kill("SIGKILL");
  rmSync(folder, { recursive: true, force: true });
});

it("every kind of line is checked below", () => {
  const kinds = [
    "setting",
    "yaml",
    "export",
    "entry",
    "program",
    "require",
    "member",
    "route",
    "metric",
    "cypher function",
    "cypher procedure",
    "sql function",
    "sql type",
    "sql column",
    "nornicctl",
    "nornicd",
    "nornic-replication",
  ];
  expect(LINES.filter((line) => !kinds.some((kind) => line.startsWith(`${kind} `)))).toEqual([]);
});

interface Operation {
  readonly parameters?: readonly { readonly in: string; readonly name: string }[];
}

it("every setting is accepted", () => {
  const names = new Set(SETTING_NAMES.map(environmentName));
  expect(missing("setting", (name = "") => names.has(name))).toEqual([]);
});

it("every YAML key is accepted", () => {
  const isKnown = (key = "") => {
    const text = key.split(".").reduceRight((value, name) => `{ ${name}: ${value} }`, "x");
    try {
      loadConfig({ file: { path: "node.yaml", text } });
      return true;
    } catch (error) {
      // "x" is not a valid value of every setting; only an unknown key counts.
      return !UNKNOWN_KEY.test(String(error));
    }
  };
  expect(isKnown("cluster.no_such_key")).toBe(false);
  // The list of 5328f304 names the default mode as a key. That release rejects it too.
  expect(missing("yaml", isKnown)).toEqual(["standalone"]);
});

it("the package has every entry point and program", () => {
  const require = createRequire(path.join(ROOT, "package.json"));
  const specifier = (entry: string) => `${PACKAGE.name}${entry.slice(1)}`;
  expect(missing("entry", (entry = "") => existsSync(require.resolve(specifier(entry))))).toEqual(
    [],
  );
  expect(missing("require", (entry = "", name = "") => name in require(specifier(entry)))).toEqual(
    [],
  );
  expect(missing("program", (name = "") => existsSync(path.join(ROOT, PACKAGE.bin[name])))).toEqual(
    [],
  );
});

it("the objects that the library returns have every member", async () => {
  const graph = await (await load(".")).openGraph();
  onTestFinished(() => graph.close());
  const server = await (await load("./testing")).startTestServer();
  onTestFinished(() => server.close());
  const transaction = await graph.transaction(async (given: object) => given);
  const owners: Record<string, object> = {
    "openGraph()": graph,
    "startTestServer()": server,
    transaction,
  };
  const isThere = (name = "") => {
    const [owner = "", member = ""] = name.split(".");
    return member in (owners[owner] ?? {});
  };
  expect(missing("member", isThere)).toEqual([]);
});

it("every metric is exported", async () => {
  const { text } = await httpRequest(`${node.url}/metrics`);
  expect(missing("metric", (name) => text.includes(`# TYPE ${name} `))).toEqual([]);
});

it.each([
  ["cypher function", "SHOW FUNCTIONS YIELD name"],
  ["cypher procedure", "SHOW PROCEDURES YIELD name"],
  ["sql function", "SELECT proname FROM pg_proc"],
  ["sql type", "SELECT typname FROM pg_type"],
  ["sql column", "SELECT table_name || '.' || column_name FROM information_schema.columns"],
])("every %s is in the catalog", async (kind, statement) => {
  const results = await runRecordedQueries(await listenersOf(node), [statement]);
  const result = results[statement] as string[][] | { readonly rows: string[][] };
  const names = new Set((Array.isArray(result) ? result : result.rows).flat());
  expect(missing(kind, (name = "") => names.has(name))).toEqual([]);
});

it("every export exists, with its members", async () => {
  const modules = new Map<string, Record<string, unknown>>();
  for (const [entry = ""] of linesOf("export")) {
    modules.set(entry, await load(entry));
  }
  const isThere = (entry = "", name = "") => {
    const [own = "", member] = name.split(".");
    // biome-ignore lint/suspicious/noExplicitAny: whatever the module exports
    const value = modules.get(entry)?.[own] as any;
    if (member === undefined || value === undefined) return value !== undefined;
    return member in value || member in (value.prototype ?? {});
  };
  expect(missing("export", isThere)).toEqual([]);
});

it("every route accepts its parameters", async () => {
  const { paths } = (await httpRequest(`${node.url}/openapi.json`)).body;
  const isThere = (method = "", at = "", where?: string, name?: string) => {
    const operation = paths[at]?.[method] as Operation | undefined;
    if (where === undefined || operation === undefined) return operation !== undefined;
    return operation.parameters?.some((one) => one.in === where && one.name === name) === true;
  };
  expect(missing("route", isThere)).toEqual([]);
});

it.each([
  [
    "nornicctl",
    async (subcommand: readonly string[]) => (await run([...subcommand, "--help"])).out,
  ],
  [
    "nornicd",
    async (subcommand: readonly string[]) => (await runNornicd([...subcommand, "--help"])).out,
  ],
  [
    "nornic-replication",
    async () => (await runNode([path.join(ROOT, PACKAGE.bin["nornic-replication"]), "--help"])).out,
  ],
])("%s has every subcommand and option", async (program, help) => {
  const isOption = (word = "") => word.startsWith("-");
  const subcommands = linesOf(program).map((words) =>
    words.filter((word) => !isOption(word)).join(" "),
  );
  const helps = new Map<string, string>();
  for (const subcommand of new Set(subcommands)) {
    helps.set(subcommand, await help(subcommand.split(" ").filter((word) => word !== "")));
  }
  const isThere = (...words: string[]) => {
    const last = words.at(-1) as string;
    const subcommand = words.filter((word) => !isOption(word));
    const text = helps.get((isOption(last) ? subcommand : subcommand.slice(0, -1)).join(" ")) ?? "";
    return new RegExp(`(^|[ ,])${last}\\b`, "m").test(text);
  };
  expect(missing(program, isThere)).toEqual([]);
});
