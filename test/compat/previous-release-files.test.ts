/** Imports generated files with this build and with the previous release, and compares the outcomes. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Graph, ImportOptions, ImportSource } from "../../pkg/api/index.ts";
import { openGraph } from "../harness/library.ts";
import { importReleased } from "../harness/released.ts";
import { graphContent } from "../support/graph-content.ts";
import { type SeededRandom, seededRandom } from "../support/index.ts";
import { AT_FULL_SCALE, partsOf, scaled } from "../support/lane-sampling.ts";

const SEEDS = Number(process.env.SIM_COUNT ?? scaled(10, 500));
const CPU_RATIO_MAX = 1.5;

const folder = mkdtempSync(join(tmpdir(), "previous-files-"));
const file = join(folder, "f.csv");
const NODES = { nodes: [{ file, labels: ["P"] }] };
let current: Graph;
let previous: Graph;

beforeAll(async () => {
  const released = await importReleased<{ openGraph: typeof openGraph }>("index");
  const settings = { "cluster.threads": "single" } as const;
  previous = await released.openGraph({ settings });
  current = await openGraph({ settings });
}, 600_000);
afterAll(async () => {
  await Promise.all([current.close(), previous.close()]);
  rmSync(folder, { recursive: true });
});

const COLUMNS: Readonly<Record<string, readonly string[]>> = {
  name: ["Ada", "é😀", "a,b", "a;b", '12"', "two\nlines", " x ", "NA"],
  count: ["0", "-5", "12", "9007199254740993", "\\N"],
  price: ["7", "9.5", "9.50", "12.25"],
  weight: ["1,5", "1.234,5", "1.234"],
  zip: ["02134", "10001"],
  version: ["3.9", "3.10"],
  conversion_rate: ["0.10", "0.25"],
  flag: ["true", "FALSE"],
  seen: ["2026-01-31", "31.01.2026"],
  "day:date": ["2026-01-31", "31.01.2026", "2026/1/31", "01/02/2026"],
  "tags:int[]": ["1", "1;2"],
};

function writeCsv(
  random: SeededRandom,
  roles: readonly string[],
  names: readonly string[],
): string {
  const delimiter = random.pick([",", ";", "\t", "|"]);
  const quotesAll = random.chance(1, 5);
  const quote = (text: string) =>
    quotesAll || text.includes(delimiter) || /["\n]/.test(text)
      ? `"${text.replaceAll('"', '""')}"`
      : text;
  const rows = random
    .shuffle(["1", "2", "3", "4"])
    .slice(random.below(3))
    .map((id) => [
      ...roles.map((_, at) => (at === 0 ? id : `${random.between(1, 4)}`)),
      ...names.map((name) => (random.chance(1, 6) ? "" : random.pick(COLUMNS[name]!))),
      ...(random.chance(1, 40) ? ["extra"] : []),
    ]);
  const step = random.chance(1, 8) ? random.pick([1, 1, 7]) : 0;
  const lines = [[...roles, ...names], ...rows]
    .map((row, at) => (step === 0 ? row : [at === 0 ? "" : `${step * (at - 1)}`, ...row]))
    .map((row) => row.map(quote).join(delimiter));
  const text =
    random.pick(["", "", "\ufeff", "Report\n\n"]) + lines.join(random.pick(["\n", "\r\n"]));
  writeFileSync(file, text);
  return text;
}

/** Each field has one type, which both releases keep. */
const FIELDS: Readonly<Record<string, readonly string[]>> = {
  name: ['"Ada"', '"é😀"', '" x "', '"NA"', '""'],
  zip: ['"02134"', '"10001"'],
  count: ["0", "-5", "9007199254740993"],
  price: ["7.0", "9.5"],
  flag: ["true", "false"],
  tags: ["[]", '["1","a"]', "[1.0,2.5]"],
};

function writeJson(random: SeededRandom, roles: readonly string[]): string {
  const omitsNulls = random.chance(1, 4);
  const records = random.shuffle([1, 2, 3, 4]).map((id) => [
    ...roles.map((role, at) => `"${role}":${at === 0 ? id : random.between(1, 4)}`),
    ...Object.entries(FIELDS)
      .map(([name, values]) => `"${name}":${random.chance(1, 6) ? null : random.pick(values)}`)
      .filter((field) => !omitsNulls || !field.endsWith(":null")),
  ]);
  const text = records.map((fields) => `{${fields}}\n`).join("");
  writeFileSync(file, text);
  return text;
}

async function outcomeOf(graph: Graph, source: ImportSource, options: ImportOptions) {
  const result = await graph.import(source, options).then(
    ({ records, nodes, relationships }) => ({ records, nodes, relationships, error: "" }),
    ({ code, message }) => ({ error: `${code}: ${message}` }),
  );
  return { ...result, content: await graphContent(graph) };
}

type Outcome = Awaited<ReturnType<typeof outcomeOf>>;

interface Difference {
  readonly before: readonly string[];
  readonly old: Outcome;
  readonly now: Outcome;
  readonly options: ImportOptions;
  /** The content of the file; empty for an export. */
  readonly text: string;
}

/** Each has a line in the upgrade notes. Empty this list after a release. */
const INTENDED: Readonly<Record<string, (difference: Difference) => boolean>> = {
  "an unnamed first column that does not count the rows is refused": ({ before, now, text }) =>
    /^"?7\b/m.test(text) && isDeepStrictEqual(now.content, before),
  "a field that a JSON record omits is not removed": ({ before, text }) =>
    before.length > 0 && text.startsWith("{") && !text.includes(":null"),
};

async function clear(): Promise<void> {
  for (const graph of [previous, current]) await graph.query("MATCH (n) DETACH DELETE n");
}

/** @returns false after an intended difference, from which on the stores cannot be compared */
async function agree(source: ImportSource, options: ImportOptions, seed: number, text = "") {
  const before = await graphContent(previous);
  const old = await outcomeOf(previous, source, options);
  const now = await outcomeOf(current, source, options);
  if (isDeepStrictEqual(now, old)) return true;
  if (!Object.values(INTENDED).some((explains) => explains({ before, old, now, options, text })))
    expect(now, JSON.stringify({ seed, source, text, options, before })).toEqual(old);
  return false;
}

/** @returns whether all imports had the same outcome */
async function compareSeed(seed: number): Promise<boolean> {
  const random = seededRandom(seed);
  const names = random.shuffle(Object.keys(COLUMNS)).slice(0, random.between(1, 3));
  await clear();
  for (const isNodes of [true, false, random.chance(1, 2)]) {
    const roles = isNodes ? ["id"] : ["from", "to"];
    const text = seed % 4 === 0 ? writeJson(random, roles) : writeCsv(random, roles, names);
    const createEndpoints = random.pick(["P", "P", undefined]);
    const source = isNodes ? NODES : { relationships: [{ file, type: "R", createEndpoints }] };
    const options = random.pick<ImportOptions>([
      {},
      { key: ["P:id"] },
      { key: [isNodes ? "P:id" : "R:from,to"], skipBadRows: true },
      { existing: random.pick(["update", "keep", "replace"] as const) },
    ]);
    if (!(await agree(source, options, seed, text))) return false;
  }
  const path = join(folder, `all.${random.pick(["csv", "json", "jsonl", "graphml", "cypher"])}`);
  await random.pick([previous, current]).export(path);
  await clear();
  return agree(path, {}, seed);
}

it.each(partsOf(Number(process.env.SIM_SEED ?? 1), SEEDS, Math.ceil(SEEDS / 50)))(
  "generated files give the same data, counts and errors (from seed $from)",
  async ({ seeds }) => {
    let equal = 0;
    for (const seed of seeds) equal += Number(await compareSeed(seed));
    expect(equal).toBeGreaterThan(seeds.length / 2);
  },
  300_000,
);

it(`no import takes more than ${CPU_RATIO_MAX} times the CPU time`, {
  ...AT_FULL_SCALE,
  timeout: 600_000,
}, async () => {
  const people = (count: number, year: number) =>
    `id,name,price,year\n${Array.from({ length: count }, (_, id) => `${id},n${id},${id}.5,${year}\n`).join("")}`;
  const links = (step: number) =>
    `from,to,w\n${Array.from({ length: 20_000 }, (_, id) => `${id},${(id * 7 + step) % 20_000},${id}\n`).join("")}`;
  const records = (year: number) =>
    Array.from({ length: 20_000 }, (_, at) =>
      JSON.stringify({ id: 20_000 + at, name: `n${at}`, price: at + 0.5, year, tags: ["a", at] }),
    ).join("\n");
  const relationships = { relationships: [{ file, type: "R" }] };
  await clear();
  for (const graph of [previous, current])
    await graph.query("CREATE CONSTRAINT FOR (p:P) REQUIRE p.id IS UNIQUE");
  for (const [name, text, source, runs] of [
    ["new nodes", people(20_000, 1), NODES, 1],
    ["updated nodes", people(20_000, 2), NODES, 1],
    ["new JSON records", records(1), NODES, 1],
    ["updated JSON records", records(2), NODES, 1],
    ["few nodes among many", people(200, 3), NODES, 20],
    ["new relationships", links(1), relationships, 1],
    ["further relationships", links(2), relationships, 1],
  ] as const) {
    writeFileSync(file, text);
    const cpuOf = async (graph: Graph) => {
      const start = process.cpuUsage();
      for (let run = 0; run < runs; run += 1) await graph.import(source, { key: ["P:id"] });
      const { user, system } = process.cpuUsage(start);
      return user + system;
    };
    const ratio = (await cpuOf(current)) / (await cpuOf(previous));
    process.stdout.write(`${name}: ${ratio.toFixed(2)} times the CPU time\n`);
    expect.soft(ratio, name).toBeLessThan(CPU_RATIO_MAX);
  }
});
