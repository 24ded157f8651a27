/** Generated graphs and tables in generated dialects. The model is the data before it is written. */
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { TransferNode } from "../../harness/transfer.ts";
import { type SeededRandom, seededRandom } from "../../support/index.ts";
import { runsOf } from "../../support/lane-sampling.ts";

const node = new TransferNode();
const SEEDS = Array.from({ length: runsOf(32) }, (_, at) => at + 1);

type Cell = string | number | boolean | null;
type Row = Readonly<Record<string, Cell>>;

const TEXTS = [
  "Ada",
  "é😀",
  "a,b",
  "a;b",
  "a|b",
  "a\tb",
  '"q"',
  '12"',
  "it's",
  "two\nlines",
  " x ",
  "#1",
  "a\\",
  "<&>",
];
const COLUMNS: Readonly<Record<string, (random: SeededRandom) => Cell>> = {
  text: (random) => random.pick(TEXTS),
  count: (random) => random.between(0, 10 ** random.between(1, 5)) - 5,
  price: (random) => random.between(0, 2_000) + random.pick([0.5, 0.25, 0.125]),
  lat: (random) => random.between(1, 90) + 0.125,
  zip: (random) => `0${random.below(9_999)}`,
  version: (random) => `${random.below(3)}.${random.between(1, 3)}0`,
  flag: (random) => random.chance(1, 2),
};

function generateRows(random: SeededRandom, count: number, fixed: (at: number) => Row): Row[] {
  const columns = random.shuffle(Object.entries(COLUMNS)).slice(0, random.between(1, 4));
  return Array.from({ length: count }, (_, at) => ({
    ...fixed(at),
    ...Object.fromEntries(
      columns.map(([name, next]) => [name, random.chance(1, 5) ? null : next(random)]),
    ),
  }));
}

function generateDialect(random: SeededRandom) {
  const delimiter = random.pick([",", ";", "\t", "|"]);
  const decimal = random.pick([".", ","]);
  const quote = random.pick(['"', '"', '"', "'"]);
  const quotesAll = quote === "'" || random.chance(1, 4);
  // Without semicolons, a file whose only number is 1.234 is an ordinary file with a fraction.
  const useGrouping = random.chance(1, 3) && (decimal === "." || delimiter === ";");
  const ending = random.pick(["\n", "\r\n", "\r"]);
  const field = (cell: Cell): string => {
    const text =
      typeof cell === "number"
        ? cell.toLocaleString(decimal === "." ? "en-US" : "de-DE", { useGrouping })
        : String(cell ?? "");
    const needsQuotes = quotesAll || [delimiter, quote, "\n"].some((one) => text.includes(one));
    return needsQuotes ? quote + text.replaceAll(quote, quote + quote) + quote : text;
  };
  const encoding = random.pick(["utf-8", "utf-8", "utf-16le"] as const);
  const write = (rows: readonly Row[]): Buffer => {
    const names = random.shuffle(Object.keys(rows[0] as Row));
    const lines = [names, ...rows.map((row) => names.map((name) => row[name] ?? null))].map(
      (cells) => cells.map(field).join(delimiter),
    );
    if (random.chance(1, 4)) lines.splice(random.between(1, lines.length), 0, "");
    if (random.chance(1, 4)) lines.unshift("Report", "");
    const text = random.pick(["", "\ufeff"]) + lines.join(ending) + random.pick(["", ending]);
    return Buffer.from(text, encoding);
  };
  return {
    write,
    flags: {
      "--encoding": encoding,
      "--decimal": decimal,
      "--delimiter": delimiter,
      "--quote": quote,
    },
  };
}

/** Adds an option only if a rejection names it, and checks that a rejection writes nothing. */
async function importWithHints(
  random: SeededRandom,
  line: string,
  tables: Readonly<Record<string, readonly Row[]>>,
): Promise<string> {
  const { write, flags } = generateDialect(random);
  const files = Object.fromEntries(
    Object.entries(tables).map(([name, rows]) => [name, write(rows)]),
  );
  const state = async () => [
    await node.content(),
    await node.sql("SELECT relname FROM pg_class WHERE relkind = 'r'"),
  ];
  const before = await state();
  for (;;) {
    const output = await node.import(line, files);
    if (!output.startsWith("failed")) return output;
    const named = Object.entries(flags).find(
      ([flag]) => output.includes(flag) && !line.includes(flag),
    );
    expect(named, output).toBeDefined();
    expect(await state()).toEqual(before);
    line += ` ${named?.join(" ")}`;
  }
}

const canonical = (rows: readonly unknown[]) =>
  rows
    .map((row) =>
      JSON.stringify(
        Object.entries(row as Row)
          .filter(([, value]) => value !== null)
          .sort(),
      ),
    )
    .sort();

it.each(SEEDS)(
  "a graph imports exactly, is updated by key, and then stays the same (seed %i)",
  async (seed) => {
    const random = seededRandom(seed);
    const idOf = random.pick<(at: number) => Cell>([
      (at) => at,
      (at) => `00${at}`,
      (at) => `1.1${"0".repeat(at)}`,
      (at) => `p ${at}`,
    ]);
    const count = random.between(2, 6);
    const people = generateRows(random, 2 * count + 1, (at) => ({
      id: idOf(at < count ? at : at - count),
    }));
    const links = generateRows(random, 7, (at) => ({
      id: `e${at < 3 ? at : at - 3}`,
      from: idOf(random.below(count)),
      to: idOf(random.below(count)),
    }));
    const check = async (flags: string, nodes: readonly Row[], relationships: readonly Row[]) => {
      const output = await importWithHints(
        random,
        `--nodes P=p.csv --relationships R=r.csv${flags}`,
        { "p.csv": nodes, "r.csv": relationships },
      );
      expect(canonical(await node.values("MATCH (n) RETURN properties(n)")), output).toEqual(
        canonical(nodes),
      );
      expect(
        canonical(
          await node.values("MATCH (a:P)-[r:R]->(b:P) RETURN r {.*, from: a.id, to: b.id}"),
        ),
        output,
      ).toEqual(canonical(relationships));
    };
    if (random.chance(1, 2))
      await node.graph.query("CREATE CONSTRAINT FOR (p:P) REQUIRE p.id IS UNIQUE");
    await node.graph.query(`CREATE (:P {id: ${JSON.stringify(idOf(1))}})`);
    await check("", people.slice(0, count), links.slice(0, 3));
    const update = () =>
      check(
        " --key P:id --key R:id",
        random.shuffle(people.slice(count)),
        random.shuffle(links.slice(3)),
      );
    const position = async () => (await node.graph.export(node.file("all.jsonl"))).position;
    await update();
    const before = await position();
    await update();
    expect(await position()).toEqual(before);
  },
);

it.each(SEEDS)(
  "a table imports exactly, again by key, and from its export (seed %i)",
  async (seed) => {
    const random = seededRandom(seed);
    const rows = generateRows(random, random.between(1, 8), (n) => ({ n }));
    const names = Object.keys(rows[0] as Row);
    const stored = () =>
      node.sql(`SELECT ${names.map((name) => `"${name}"::text`).join()} FROM t ORDER BY n`);
    const expected = rows.map((row) => Object.values(row).map((cell) => cell?.toString() ?? null));
    const output = await importWithHints(random, "--table t t.csv", { "t.csv": rows });
    expect(await stored(), output).toEqual(expected);
    await node.sql("ALTER TABLE t ADD UNIQUE (n)");
    expect(await importWithHints(random, "--table t t.csv --key n", { "t.csv": rows })).toContain(
      `0 created, ${rows.length} matched`,
    );
    expect(await stored()).toEqual(expected);
    await node.sql("INSERT INTO t (n) VALUES (NULL)");
    await node.graph.export(node.file("t.csv"), {
      table: "t",
      delimiter: random.pick([",", "\t", "|"]),
    });
    await node.sql("TRUNCATE t");
    await node.import("--table t t.csv");
    expect(await stored()).toEqual([...expected, names.map(() => null)]);
  },
);

it.each(["jsonl", "graphml", "cypher", "sql"])(
  "an export to .%s is rejected wherever it is cut",
  async (extension) => {
    await node.graph.query("CREATE CONSTRAINT FOR (p:P) REQUIRE p.id IS UNIQUE");
    await node.graph.query("CREATE (:P {id: 'é'})-[:R]->(:P {id: 2})");
    await node.sql("CREATE TABLE t (n int PRIMARY KEY); INSERT INTO t VALUES (1), (2)");
    const name = `cut.${extension}`;
    await node.graph.export(node.file(name));
    // The last characters of a script carry no information.
    const whole = Buffer.from(readFileSync(node.file(name), "utf8").replace(/[-;\n]+$/, ""));
    await node.clear();
    const random = seededRandom(1);
    for (let length = 0; length < whole.length; length += 1) {
      // The first bytes declare the format and the encoding.
      if (length > 70 && whole[length - 1] !== 0x0a && random.below(400) >= SEEDS.length) continue;
      expect(
        await node.import(name, { [name]: whole.subarray(0, length) }),
        `${length} bytes`,
      ).toMatch(/^failed.*Nothing was imported/s);
    }
    expect(await node.content()).toEqual([]);
    expect(await node.import(name, { [name]: whole })).not.toMatch(/^failed/);
  },
);
