/** Sizes of database objects: the committed pages of their B-trees in this node's SQLite file. */
import { DATABASE_OID } from "../catalog/oids.ts";
import { unsupported } from "../errors.ts";
import { isFiniteNumeric, type NumericCell, numericText } from "../types/numeric.ts";
import type { Btrees, FunctionContext, SqlFunction } from "./function.ts";

/** What `pg_NAME_size` counts. */
const PARTS: Readonly<Record<string, readonly (keyof Btrees)[]>> = {
  relation: ["main"],
  table: ["main", "auxiliary"],
  indexes: ["indexes"],
  total_relation: ["main", "auxiliary", "indexes"],
};

const pagesOf = (part: string, oid: string): string =>
  `(SELECT sum(coalesce(page.pgsize, 0)) FROM json_each(_btrees(${oid}, '${part}')) AS btree` +
  " LEFT JOIN dbstat AS page ON page.name = btree.value AND _watch(page.pageno))";

/** PostgreSQL casts `text` to `regclass` implicitly. */
const signaturesOf = (part: string): string => `
pg_${part}_size(regclass) int8 = ${pagesOf(part, "$1")}
pg_${part}_size(text) int8 = ${pagesOf(part, "_from_text($1, 'regclass')")}`;

const fileSizeIf = (condition: string): string =>
  `iif(${condition}, (SELECT page_count * page_size FROM pragma_page_count, pragma_page_size), NULL)`;

export const SIZE_SIGNATURES: string = `
${Object.keys(PARTS).map(signaturesOf).join("\n")}
pg_database_size(name) int8 = ${fileSizeIf("$1 IS NOT NULL")}
pg_database_size(oid) int8 = ${fileSizeIf(`$1 = ${DATABASE_OID}`)}
pg_size_pretty(int8) text
pg_size_pretty(numeric) text
`;

export function sizeFunctions(context: FunctionContext): Readonly<Record<string, SqlFunction>> {
  return {
    btrees: (oid: bigint, part: string) => {
      const relation = context.describe(Number(oid));
      if (relation === undefined || relation.kind === "built-in") return null;
      const names = PARTS[part]?.flatMap((kind) => relation.btrees?.[kind] ?? []) ?? [];
      // The empty name gives `sum` a row, so that a relation without pages has the size 0.
      return JSON.stringify(["", ...names]);
    },
    pg_size_pretty: sizeText,
  };
}

function sizeText(value: NumericCell | bigint): string {
  const text = typeof value === "bigint" ? String(value) : numericText(value);
  if (typeof value !== "bigint" && !isFiniteNumeric(value))
    throw unsupported(`pg_size_pretty of ${text}`);
  const bytes = BigInt(text.replace(/\..*/, ""));
  const units = ["bytes", "kB", "MB", "GB", "TB", "PB"];
  const magnitude = bytes < 0n ? -bytes : bytes;
  let size = magnitude;
  let unit = 0;
  while (size >= 10_240n && unit < units.length - 1) {
    unit += 1;
    size = ((magnitude >> BigInt(10 * unit - 1)) + 1n) >> 1n;
  }
  return unit === 0 ? `${text} bytes` : `${bytes < 0n ? "-" : ""}${size} ${units[unit]}`;
}
