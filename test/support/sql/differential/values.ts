import type { SeededRandom } from "../../../../pkg/simulation/index.ts";

interface Pool {
  /** Values for which no infallible rule of the grammar can fail. */
  readonly ordinary: readonly string[];
  /** Values at and near the limits of the type. */
  readonly extreme: readonly string[];
}

const pool = (ordinary: string, extreme: string): Pool => ({
  ordinary: ordinary.split(";"),
  extreme: extreme.split(";"),
});

/** The input strings of each generated type. Ordinary floats add up exactly, in any order. */
export const VALUES = {
  bool: pool("t;f", "yes;0"),
  int2: pool("0;1;2;-1;7;-3", "32767;-32768;181;-182;16384"),
  int4: pool("0;1;2;3;-1;5;-7", "2147483647;-2147483648;46341;-65536;31;32;1000000"),
  int8: pool(
    "0;1;2;-2;4;9",
    "9223372036854775807;-9223372036854775808;9007199254740993;4294967296;-3037000500",
  ),
  numeric: pool(
    "0;0.1;0.20;-0.30;1;1.00;2.5;-3.5;4.35;0.005",
    "NaN;Infinity;-Infinity;100.10;1e-20;12345678901234567890.123456789;9007199254740993;2147483647.5;99999.995;1e40",
  ),
  float4: pool("0;0.5;1;-1.5;2.25", "NaN;Infinity;3.4e38;1e-38;0.1;16777217;-0"),
  float8: pool(
    "0;0.5;1;-2.5;3.5;0.125",
    "NaN;Infinity;-Infinity;1.7e308;5e-324;0.1;1e15;1e-5;2147483647.5;9007199254740992;-0",
  ),
  text: pool(
    ";a;b;A;ab;abc;a b; a ;a%;b_c;1;10;é;a,b,,c",
    "ß;İx;😀é;it's;\\;a\nb;\";NULL;{a};12.50; 7 ;true;2024-02-29;1e3;select;f(x) AS r2",
  ),
  varchar: pool(";a;ab;B;abc ", "é😀;0123456789"),
  bytea: pool("\\x;\\x00;\\x6162;\\xff01", "\\x5c27;abc"),
  uuid: pool(
    "00000000-0000-0000-0000-000000000000;a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11",
    "FFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFF",
  ),
  date: pool(
    "2024-01-31;2024-02-29;2024-03-31;2023-12-31;2021-01-03;1999-11-07",
    "1970-01-01;1969-12-31;0001-01-01;9999-12-31;1582-10-10;1900-02-28;2024-10-27",
  ),
  time: pool("00:00;12:30:15;02:30;23:59:59.5", "24:00;23:59:59.999999;00:00:00.000001"),
  timestamp: pool(
    "2024-01-31 10:00;2024-02-29 23:59:59.5;2024-03-31 02:30;2024-10-27 02:30;2023-11-05 01:30;2000-01-01",
    "1969-12-31 23:59:59.999999;0001-01-01;9999-12-31 23:59:59;2024-03-10 02:30;1900-01-01 00:00:00.000001",
  ),
  timestamptz: pool(
    "2024-06-01 23:00Z;2024-03-31 00:59:59+00;2024-10-27 00:30Z;2024-01-31 10:00-08;2024-03-30 02:30;2023-11-05 01:30",
    "1969-12-31 23:59:59.999999Z;2024-07-01 12:00 BST;2024-03-10 02:30 America/New_York;1880-01-01 00:00Z;2100-07-01 12:00+05:45",
  ),
  interval: pool(
    "0;1 day;1 month;-2 hours;90 minutes;1 year 2 mons -3 days 04:05:06.5;1.5 seconds",
    "24 hours;30 days;-1 month 1 day;1000 years;0.000001 seconds;100000 hours;P1Y2M3DT4H",
  ),
  jsonb: pool(
    '1;"a";null;true;[];{};[1, "a", null];{"a": 1, "b": [2, 3]};{"b": {"a": "x"}, "aa": null};2.50',
    '9007199254740993;{"n": 1e40};[0.10, -0];"é\\n\\"";{"a": 1, "a": 2};[[1, [2]], {"": 0}];{"10": 1, "9": 2}',
  ),
  "int4[]": pool("{};{1};{1,2,3};{2,NULL};{3,1,1}", "{NULL};{2147483647,-2147483648}"),
  "text[]": pool("{};{a};{a,b};{b,NULL};{a%,_b};{1,0}", '{"",NULL,"NULL"};{"a,b","c\\"d"," "};{é}'),
  "numeric[]": pool("{};{1.0};{0.10,2.5};{NULL,1}", "{NaN,1e20}"),
  "date[]": pool("{};{2024-02-29};{2024-01-31,NULL}", "{0001-01-01}"),
  "bool[]": pool("{};{t};{f,NULL}", "{t,f,t}"),
} as const satisfies Record<string, Pool>;

export type Type = keyof typeof VALUES;
export const TYPES = Object.keys(VALUES) as readonly Type[];

export const quoted = (text: string): string => `'${text.replaceAll("'", "''")}'`;

/** Every table has the key `id`, and one column of each type. */
export const columnOf = (type: Type): string => `c_${type.replace("[]", "s")}`;

export const ORDINARY_TABLES = ["t1", "t2"] as const;
export const EXTREME_TABLE = "extremes";
export const EXTREME_ROWS = 24;

/** The statements that create and fill the tables. */
export function schema(random: SeededRandom): readonly string[] {
  const columns = TYPES.map((type) => `${columnOf(type)} ${type}`).join(", ");
  const table = (name: string, rows: number, choose: (pool: Pool, row: number) => string) => {
    const rowOf = (row: number) =>
      TYPES.map((type) => (random.chance(1, 6) ? "NULL" : quoted(choose(VALUES[type], row))));
    const values = Array.from({ length: rows }, (_, row) => `(${row + 1}, ${rowOf(row)})`);
    return [
      `CREATE TABLE ${name} (id int PRIMARY KEY, ${columns})`,
      `INSERT INTO ${name} VALUES ${values}`,
    ];
  };
  const anyValue = ({ ordinary, extreme }: Pool, row: number) =>
    extreme[row] ?? random.pick([...ordinary, ...extreme]);
  return [
    ...table("t1", 9, ({ ordinary }) => random.pick(ordinary)),
    ...table("t2", 6, ({ ordinary }) => random.pick(ordinary)),
    ...table(EXTREME_TABLE, EXTREME_ROWS, anyValue),
    ...["int4", "numeric", "text"].map((type) => `CREATE INDEX ON t1 (c_${type})`),
  ];
}
