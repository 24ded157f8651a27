/** The views of `information_schema` that list the tables and types that objects use. */
import { unqualifiedName } from "../tables/definition.ts";
import { elementOf, isArray, typeInfo } from "../types/types.ts";
import type { CatalogSource } from "./source.ts";
import { usedColumns } from "./table-objects.ts";
import type { Row } from "./tables.ts";

/** `view_table_usage` */
export function* viewTables({ views, database, naming }: CatalogSource): Iterable<Row> {
  for (const { view } of views)
    for (const used of (view.definition?.view?.dependencies ?? []).map((one) => naming.stored(one)))
      if (used !== undefined)
        yield {
          view_catalog: database,
          view_schema: view.schema ?? "public",
          view_name: unqualifiedName(view),
          table_catalog: database,
          table_schema: used.schema ?? "public",
          table_name: unqualifiedName(used),
        };
}

/** `constraint_table_usage`: the table of a key, or the one that a foreign key references. */
export function constraintTables(source: CatalogSource): Iterable<Row> {
  const objects = source.objects.filter(({ expression }) => expression === undefined);
  return objects.flatMap((one) => [...usedColumns({ ...source, objects: [one] })].slice(0, 1));
}

/** `element_types`, which `columns.dtd_identifier` refers to. */
export function* elementTypes({ views, database }: CatalogSource): Iterable<Row> {
  for (const { view } of views)
    for (const [at, { name, type }] of view.columns.entries())
      if (isArray(type) && !name.startsWith("\0"))
        yield {
          object_catalog: database,
          object_schema: view.schema ?? "public",
          object_name: unqualifiedName(view),
          object_type: "TABLE",
          collection_type_identifier: String(at + 1),
          data_type: typeInfo(elementOf(type)).displayName,
          udt_catalog: database,
          udt_schema: "pg_catalog",
          udt_name: elementOf(type),
          dtd_identifier: `a${at + 1}`,
        };
}
