import { convertInPlace } from "../../pkg/storage/migrations/convert-store.ts";
import type { Conversion } from "../../pkg/storage/migrations/copy-tables.ts";
import { expandText } from "../../pkg/storage/sqlite/compressed-text.ts";
import {
  definePropertiesText,
  PROPERTIES,
} from "../../pkg/storage/sqlite/graph/stored-properties.ts";
import { TEXT_KEY_LAYOUT } from "../../pkg/storage/sqlite/layout-versions.ts";

/** As in 0.1.0. Version 0.2.0 adds two indexes on `edges` when it opens the file. */
const TABLES = `
CREATE TABLE nodes (
  id TEXT UNIQUE NOT NULL, labels TEXT NOT NULL, properties TEXT NOT NULL,
  version INTEGER NOT NULL, hash INTEGER NOT NULL
);
CREATE TABLE node_labels (
  label TEXT NOT NULL, node_id TEXT NOT NULL, PRIMARY KEY (label, node_id)
) WITHOUT ROWID;
CREATE TABLE edges (
  id TEXT UNIQUE NOT NULL, from_id TEXT NOT NULL, to_id TEXT NOT NULL, type TEXT NOT NULL,
  properties TEXT NOT NULL, version INTEGER NOT NULL, hash INTEGER NOT NULL
);
CREATE INDEX edges_by_from ON edges (from_id, id);
CREATE INDEX edges_by_to ON edges (to_id, id);
CREATE TABLE index_entries (
  index_id INTEGER NOT NULL, value_key TEXT NOT NULL, node_id TEXT NOT NULL,
  PRIMARY KEY (index_id, value_key, node_id)
) WITHOUT ROWID;
`;

const expanded = (column: string): string =>
  `iif(typeof(${column}) = 'blob', expand(${column}), ${column})`;

const toTextKeys: Conversion = {
  layout: TEXT_KEY_LAYOUT,
  tables: TABLES,
  omitted: ["tokens", "key_changes"],
  sizeFactor: 2.5,
  fill(connection, copy) {
    definePropertiesText(connection);
    connection.function("expand", expandText as never);
    copy("meta", "SELECT * FROM original.meta WHERE progress() AND key NOT GLOB 'last_key_*'");
    copy(
      "nodes",
      `SELECT id, labels, ${PROPERTIES}, version, hash FROM original.nodes WHERE progress()`,
    );
    copy(
      "node_labels",
      `SELECT t.name, l.node_id FROM original.node_labels l
       CROSS JOIN original.tokens t ON t.key = l.label WHERE progress()`,
    );
    copy(
      "edges",
      `SELECT id, from_id, to_id, type, ${PROPERTIES}, version, hash
       FROM original.edges WHERE progress()`,
    );
    copy(
      "index_entries",
      "SELECT index_id, value_key, node_id FROM original.index_entries WHERE progress()",
    );
    copy(
      "applied",
      `SELECT last_index, first_index, requests, ${expanded("results")}, ${expanded("effects")}
       FROM original.applied WHERE progress()`,
    );
  },
};

/** Rewrites a closed graph store in the layout of the releases up to 0.2.0. */
export function revertLayout(path: string): void {
  convertInPlace(path, toTextKeys, () => {});
}
