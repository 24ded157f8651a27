import { seededRandom } from "../../../pkg/simulation/seeded-random.ts";
import type { Operation } from "../../../pkg/storage/index.ts";

const random = seededRandom("two tables");
const NAMES = ["ann", "Bob", "cid", "ä", "", "Ann b"];

/** Returns null with probability 1/5. */
const maybe = <T>(value: T): T | null => (random.chance(1, 5) ? null : value);

const rows = [
  ...Array.from({ length: 25 }, (_, at) => ({
    table: "a",
    id: `a${at + 10}`,
    n: maybe(random.below(8)),
    k: random.below(3),
    x: maybe(random.below(40) / 4),
    name: maybe(random.pick(NAMES)),
    ok: maybe(random.chance(1, 2)),
    d: maybe(`2024-0${random.between(1, 5)}-1${random.below(10)}`),
  })),
  ...Array.from({ length: 15 }, (_, at) => ({
    table: "b",
    id: `b${at + 10}`,
    n: maybe(random.below(8)),
    k: random.below(3),
    name: maybe(random.pick(NAMES)),
  })),
];

const TAGS: Readonly<Record<string, string>> = { x: "$float", d: "$date" };

/** Test data as graph nodes with the labels `a` and `b`. */
export const TWO_TABLES: readonly Operation[] = rows.map(({ table, id, ...values }) => ({
  op: "put_node",
  id,
  labels: [table],
  properties: Object.fromEntries(
    Object.entries(values)
      .filter(([, value]) => value !== null)
      .map(([key, value]) => [key, key in TAGS ? { [TAGS[key] as string]: value } : value]),
  ) as never,
}));

const literal = (value: unknown) => (typeof value === "string" ? `'${value}'` : String(value));

/** The same test data as SQL tables, for comparison with PostgreSQL. */
export const TWO_TABLES_SQL = [
  "create temp table a(_id text, n int8, k int8, x float8, name text, ok bool, d date)",
  "create temp table b(_id text, n int8, k int8, name text)",
  ...rows.map(
    ({ table, ...values }) =>
      `insert into ${table} values (${Object.values(values).map(literal).join(", ")})`,
  ),
].join("; ");
