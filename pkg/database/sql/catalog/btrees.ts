/** The B-trees that the storage layer creates for a table and its indexes. */
import type { Btrees } from "../functions/function.ts";
import { indexesOf, type TableDefinition, type TableIndex } from "../tables/definition.ts";
import { tableOf } from "../tables/relation.ts";

const keyIndexOf = (keyspace: string) => `sqlite_autoindex_${tableOf(keyspace)}_1`;
const keyspaceBtrees = (keyspace: string) => [tableOf(keyspace), keyIndexOf(keyspace)];

export const tableBtrees = (table: TableDefinition): Btrees => ({
  main: [tableOf(table.keyspace)],
  auxiliary: [
    ...(table.primary === null ? [keyIndexOf(table.keyspace)] : []),
    ...(table.foreign ?? []).flatMap(({ keyspace }) => keyspaceBtrees(keyspace)),
  ],
  indexes: indexesOf(table).flatMap((index) => indexBtrees(table, index).main),
});

export function indexBtrees(table: TableDefinition, index: TableIndex): Btrees {
  const unique = table.unique.find((one) => one === index);
  const main = [
    `look_up_${index.storageName}`,
    ...(unique ? keyspaceBtrees(unique.keyspace) : []),
    ...(index === table.primary ? [keyIndexOf(table.keyspace)] : []),
  ];
  return { main, auxiliary: [], indexes: [] };
}
