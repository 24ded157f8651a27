/** Sizes of database objects: the committed pages of their B-trees in this node's SQLite file. */
import { DATABASE_OID } from "../catalog/oids.js";
import { unsupported } from "../errors.js";
import { indexesOf, type TableDefinition, type TableIndex } from "../tables/definition.js";
import { tableOf } from "../tables/relation.js";
import { isFiniteNumeric, type NumericCell, numericText } from "../types/numeric.js";
import type { FunctionContext, RelationInfo, SqlFunction } from "./function.js";

type Part = "relation" | "table" | "indexes" | "total_relation";

const PARTS: readonly Part[] = ["relation", "table", "indexes", "total_relation"];

const pagesOf = (part: Part, oid: string): string =>
  `(SELECT sum(coalesce(page.pgsize, 0)) FROM json_each(_btrees(${oid}, '${part}')) AS btree` +
  " LEFT JOIN dbstat AS page ON page.name = btree.value AND _watch(page.pageno))";

/** PostgreSQL casts `text` to `regclass` implicitly. */
const signaturesOf = (part: Part): string => `
pg_${part}_size(regclass) int8 = ${pagesOf(part, "$1")}
pg_${part}_size(text) int8 = ${pagesOf(part, "_from_text($1, 'regclass')")}`;

const fileSizeIf = (condition: string): string =>
  `iif(${condition}, (SELECT page_count * page_size FROM pragma_page_count, pragma_page_size), NULL)`;

export const SIZE_SIGNATURES: string = `
${PARTS.map(signaturesOf).join("\n")}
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
      // The empty name gives `sum` a row, so that a relation without pages has the size 0.
      return JSON.stringify(["", ...btreesOf(relation, part as Part)]);
    },
    pg_size_pretty: sizeText,
  };
}

const keyIndexOf = (keyspace: string) => `sqlite_autoindex_${tableOf(keyspace)}_1`;
const keyspaceBtrees = (keyspace: string) => [tableOf(keyspace), keyIndexOf(keyspace)];

function btreesOf({ table, index }: RelationInfo, part: Part): readonly string[] {
  if (table === undefined) return [];
  if (index !== undefined) return part === "indexes" ? [] : indexBtrees(table, index);
  if (part === "relation") return [tableOf(table.keyspace)];
  // Generated row keys and the entries of foreign keys belong to no index of the catalog.
  const own = [
    ...(table.primary === null ? keyspaceBtrees(table.keyspace) : [tableOf(table.keyspace)]),
    ...(table.foreign ?? []).flatMap(({ keyspace }) => keyspaceBtrees(keyspace)),
  ];
  const indexes = indexesOf(table).flatMap((one) => indexBtrees(table, one));
  return [...(part === "indexes" ? [] : own), ...(part === "table" ? [] : indexes)];
}

function indexBtrees(table: TableDefinition, index: TableIndex): readonly string[] {
  const unique = table.unique.find((one) => one === index);
  return [
    `look_up_${index.storageName}`,
    ...(unique ? keyspaceBtrees(unique.keyspace) : []),
    ...(index === table.primary ? [keyIndexOf(table.keyspace)] : []),
  ];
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
