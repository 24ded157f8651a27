/** Generated sequences of imports and edits, beside a second graph that gets them as MERGE and SET. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, it } from "vitest";
import type { ImportOptions, ImportSource } from "../../../pkg/api/index.ts";
import { openGraph } from "../../harness/library.ts";
import { graphContent } from "../../support/graph-content.ts";
import { type SeededRandom, seededRandom } from "../../support/index.ts";
import { partsOf, scaled } from "../../support/lane-sampling.ts";

const SEQUENCES = Number(process.env.SIM_COUNT ?? scaled(16, 2_000));
const FIRST_SEED = Number(process.env.SIM_SEED ?? 1);

const folder = mkdtempSync(join(tmpdir(), "sequences-"));
const file = join(folder, "f.csv");
const SINGLE = { settings: { "cluster.threads": "single" } } as const;
const graph = await openGraph(SINGLE);
const oracle = await openGraph(SINGLE);
afterAll(async () => {
  await Promise.all([graph.close(), oracle.close()]);
  rmSync(folder, { recursive: true });
});

interface Domain {
  readonly type: string;
  readonly texts: readonly string[];
}

const KEYS: readonly Domain[] = [
  { type: "int", texts: ["1", "2", "3", "4"] },
  { type: "string", texts: ["1", "2", "3", "03"] },
  { type: "string", texts: ["1.1", "1.10", "2", "x"] },
];
const VALUES: readonly Domain[] = [
  ...KEYS,
  { type: "float", texts: ["7", "9.5", "9.50", "-1"] },
  { type: "string", texts: ["true", "false", "2026-01-31", "10001"] },
  { type: "boolean", texts: ["true", "false"] },
  { type: "date", texts: ["2026-01-31", "1999-12-01"] },
  { type: "json", texts: ["[1]", "[2]", "[]"] },
];

/** Converts the text of a field as the author of a `LOAD CSV` would. */
const converted = (name: string) => `CASE $types.${name}
  WHEN 'int' THEN toInteger(row.${name}) WHEN 'float' THEN toFloat(row.${name})
  WHEN 'boolean' THEN toBoolean(row.${name}) WHEN 'date' THEN date(row.${name})
  WHEN 'json' THEN [digit IN split(row.${name}, '') WHERE digit IN ['1', '2'] | toInteger(digit)]
  ELSE row.${name} END`;
const NAMES = ["id", "badge", "from", "to", "v", "w"] as const;
const ROWS = `UNWIND $rows AS row WITH row, ${NAMES.map((name) => `${converted(name)} AS \`${name}\``).join()}`;

type Name = (typeof NAMES)[number];
type Row = Readonly<Record<string, string | null>>;

/** They keep both keys unique. */
const EDITS = [
  "MERGE (p:P {id: id}) SET p.v = v",
  "MATCH (p:P) WHERE p.id IN [from, to] SET p.id = CASE p.id WHEN from THEN to ELSE from END",
  "MATCH (p:P {id: id}) WHERE NOT EXISTS { (:P {badge: badge}) } SET p.badge = badge",
  "MATCH (p:P {id: id}) DETACH DELETE p",
  "MATCH (p:P {id: id}) REMOVE p:P SET p:Former",
  "MATCH (p:P {id: id}) SET p.mixed = v WITH from, w MATCH (p:P {id: from}) SET p.mixed = w",
];

class Sequence {
  readonly trace: unknown[] = [];
  imports = 0;
  stops = 0;
  readonly #random: SeededRandom;
  readonly #domains: Readonly<Record<Name, Domain>>;
  /** Endpoints would then refer to badges, unless the key is named. */
  #hasBadgeIds = false;

  constructor(random: SeededRandom) {
    const id = random.pick(KEYS);
    const values = { v: random.pick(VALUES), w: random.pick(VALUES) };
    this.#random = random;
    this.#domains = { id, from: id, to: id, badge: random.pick(KEYS), ...values };
  }

  async edit(): Promise<void> {
    const statement = this.#random.pick(EDITS);
    const rows = this.#rows("id").slice(0, 1);
    this.trace.push({ statement, rows });
    for (const one of [graph, oracle]) await this.#execute(one, statement, rows);
  }

  async importNodes(): Promise<void> {
    const random = this.#random;
    const key = random.pick(["id", "id", "id", "badge"] as const);
    const existing = random.pick(["update", "update", "keep", "replace"] as const);
    const rows = this.#rows(key);
    this.#hasBadgeIds ||= key === "badge";
    await this.#write("(e:P)", [key, "v", "w"], rows);
    const set = {
      update: "SET p.v = v, p.w = w",
      keep: "ON CREATE SET p.v = v, p.w = w",
      replace: `SET p = {${key}: ${key}, v: v, w: w}`,
    }[existing];
    const options = { existing, key: random.pick([undefined, [`P:${key}`]]) };
    const source = { nodes: [{ file, labels: ["P"], id: key }] };
    await this.#import(source, options, `MERGE (p:P {${key}: ${key}}) ${set}`, rows);
  }

  async importRelationships(): Promise<void> {
    const random = this.#random;
    const type = random.pick(["KEYED", "PAID"]);
    // A file that equals an earlier one would count as its repetition.
    const rows = this.#rows("from").map((row, at) => ({
      ...row,
      n: `${at === 0 ? this.trace.length : 0}`,
    }));
    await this.#write(`()-[e:${type}]->()`, ["from", "to", "v", "n"], rows);
    const key = [
      ...(type === "KEYED" ? ["KEYED:from,to"] : []),
      ...(this.#hasBadgeIds || random.chance(1, 2) ? ["P:id"] : []),
    ];
    const createEndpoints = (await this.#storedNames("(e:P)")).includes("id");
    await this.#import(
      { relationships: [{ file, type, from: "P:from", to: "P:to", createEndpoints }] },
      { key, append: type === "PAID" && random.chance(1, 3) },
      `MERGE (a:P {id: from}) MERGE (b:P {id: to})
       ${type === "PAID" ? "CREATE" : "MERGE"} (a)-[r:${type}]->(b) SET r.v = v, r.n = toInteger(row.n)`,
      rows,
    );
  }

  async importExport(): Promise<void> {
    const format = this.#random.pick(["rows.csv", "rows.csv", "csv", "json", "jsonl", "graphml"]);
    const path = join(folder, `export.${format}`);
    const query = `MATCH (p:P) WHERE p.id IS NOT NULL
      RETURN p.id AS id, p.badge AS badge, p.v AS v, p.w AS w, p.mixed AS mixed`;
    const isRows = format === "rows.csv";
    const { nodes, rows } = await graph.export(path, isRows ? { query } : {});
    if (nodes + rows === 0) return;
    const source = isRows ? { nodes: [{ file: path, labels: ["P"] }] } : path;
    const result = await graph.import(source, isRows ? { key: ["P:id"] } : { existing: "update" });
    expect(result.nodes.unchanged + result.relationships.unchanged).toBe(
      result.records.read - result.schema,
    );
    await this.#compare();
  }

  #rows(key: Name): readonly Row[] {
    const random = this.#random;
    const field = (name: Name) =>
      name.length === 1 && random.chance(1, 5) ? null : random.pick(this.#domains[name].texts);
    return random
      .shuffle(this.#domains[key].texts)
      .slice(0, random.between(1, 4))
      .map((text) => ({
        ...Object.fromEntries(NAMES.map((one) => [one, field(one)])),
        [key]: text,
      }));
  }

  async #storedNames(pattern: string): Promise<readonly unknown[]> {
    const { records } = await oracle.query(
      `MATCH ${pattern} UNWIND keys(e) AS k RETURN DISTINCT k`,
    );
    return records.map(({ k }) => k);
  }

  /** The header declares only the types that the store cannot know. */
  async #write(pattern: string, names: readonly string[], rows: readonly Row[]): Promise<void> {
    const known = ["from", "to", "n", ...(await this.#storedNames(pattern))];
    const header = names.map((name) =>
      known.includes(name) ? name : `${name}:${this.#domains[name as Name].type}`,
    );
    const text = [header, ...rows.map((row) => names.map((name) => row[name]))].join("\n");
    this.trace.push(text);
    writeFileSync(file, text);
  }

  #execute(target: typeof graph, statement: string, rows: readonly Row[]): Promise<unknown> {
    const types = Object.fromEntries(NAMES.map((name) => [name, this.#domains[name].type]));
    return target.query(`${ROWS} ${statement}`, { rows, types });
  }

  async #import(
    source: ImportSource,
    options: ImportOptions,
    statement: string,
    rows: readonly Row[],
  ) {
    this.trace.push({ source, options });
    this.imports += 1;
    await graph.import(source, options).then(
      () => this.#execute(oracle, statement, rows),
      ({ message, hint }) => {
        expect(`${message} ${hint}`).toMatch(/Nothing was imported.*--[a-z]/s);
        this.trace.push(message);
        this.stops += 1;
      },
    );
    await this.#compare();
  }

  async #compare(): Promise<void> {
    expect(await graphContent(graph)).toEqual(await graphContent(oracle));
  }
}

const STEPS = ["edit", "importNodes", "importRelationships"] as const;

it.each(partsOf(FIRST_SEED, SEQUENCES, Math.ceil(SEQUENCES / 50)))(
  "imports equal MERGE and SET, or stop before they write (from seed $from)",
  async ({ seeds }) => {
    let imports = 0;
    let stops = 0;
    for (const [at, seed] of seeds.entries()) {
      const random = seededRandom(seed);
      const sequence = new Sequence(random);
      for (const one of [graph, oracle]) await one.query("MATCH (n) DETACH DELETE n");
      if (at === 0) await graph.query("DROP CONSTRAINT ids IF EXISTS");
      if (at === seeds.length >> 1)
        await graph.query("CREATE CONSTRAINT ids FOR (p:P) REQUIRE p.id IS UNIQUE");
      const steps = Array.from({ length: 4 }, () => random.pick(STEPS));
      for (const step of ["importNodes", ...steps, "importExport"] as const)
        await sequence[step]().catch((cause) => {
          throw new Error(`seed ${seed}, ${step}: ${JSON.stringify(sequence.trace)}`, { cause });
        });
      imports += sequence.imports;
      stops += sequence.stops;
    }
    expect(stops).toBeLessThan(imports / 4);
  },
  300_000,
);
