import type { Column } from "../compile/typed.ts";
import type { Cell } from "../types/arrays.ts";
import type { SqlType } from "../types/types.ts";
import { CATALOG_COLUMNS } from "./columns.ts";

export interface CatalogTable {
  readonly schema: string;
  readonly name: string;
  readonly columns: readonly Column[];
}

const TABLES = new Map<string, CatalogTable>(
  CATALOG_COLUMNS.replace(/\n {2}/g, " ")
    .trim()
    .split("\n")
    .map((line) => {
      const [full, list] = line.split(": ") as [string, string];
      const [schema, name] = full.split(".") as [string, string];
      const columns = list.split(", ").map((column) => {
        const [columnName, type] = column.split(" ") as [string, string];
        return { name: columnName, type: type as SqlType };
      });
      return [full, { schema, name, columns }];
    }),
);

export const catalogTable = (schema: string, name: string): CatalogTable | undefined =>
  TABLES.get(`${schema}.${name}`);

/** The largest number of columns in any system catalog table. */
export const COLUMNS_MAX = Math.max(...[...TABLES.values()].map(({ columns }) => columns.length));

/** A catalog row by column name. `hidden` holds further cells, for the query of a catalog view. */
export type Row = Readonly<Record<string, Cell | boolean | readonly string[]>>;

/** An omitted column defaults by type to false, 0, an empty string or NULL. */
export function toCells({ columns }: CatalogTable, row: Row): readonly Cell[] {
  const cells = columns.map(({ name, type }): Cell => {
    const value = row[name] as Cell | boolean | undefined;
    if (typeof value === "boolean") return value ? 1n : 0n;
    if (typeof value === "number") return type.startsWith("float") ? value : BigInt(value);
    if (value !== undefined) return value;
    if (type === "bool" || type === "oid" || type === "int2" || type === "regproc") return 0n;
    return type === "char" ? "" : null;
  });
  return Array.isArray(row.hidden) ? [...cells, ...row.hidden] : cells;
}
