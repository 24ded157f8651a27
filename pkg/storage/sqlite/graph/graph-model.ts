import { GraphRules } from "../../graph/graph-rules.ts";
import { checkRecords } from "../../integrity/check-records.ts";
import { inspectContent } from "../../integrity/inspect-content.ts";
import { repairStore } from "../integrity/repair.ts";
import { SqliteContent } from "../integrity/sqlite-content.ts";
import { INTEGER_KEY_LAYOUT } from "../layout-versions.ts";
import type { SqliteModel } from "../model.ts";
import { indexMaintenance } from "./index-entries.ts";
import { SqliteStore } from "./sqlite-store.ts";

/**
 * A record's hash covers its public id and content. The integer columns are local to the file and
 * derived from the records, as are `tokens`, `node_labels`, `index_entries` and `key_changes`.
 */
export const GRAPH_TABLES = `
CREATE TABLE tokens (
  key INTEGER PRIMARY KEY, kind TEXT NOT NULL, name TEXT NOT NULL,
  count INTEGER NOT NULL, checksum INTEGER NOT NULL, UNIQUE (kind, name)
);
CREATE TABLE nodes (
  key INTEGER PRIMARY KEY, id TEXT UNIQUE NOT NULL, labels TEXT NOT NULL, properties NOT NULL,
  version INTEGER NOT NULL, hash INTEGER NOT NULL
);
CREATE TABLE node_labels (
  label INTEGER NOT NULL, node INTEGER NOT NULL, node_id TEXT NOT NULL, PRIMARY KEY (label, node)
) WITHOUT ROWID;
CREATE INDEX node_labels_by_id ON node_labels (label, node_id);
CREATE TABLE edges (
  key INTEGER PRIMARY KEY,
  source INTEGER NOT NULL, token INTEGER NOT NULL, target INTEGER NOT NULL, link INTEGER NOT NULL,
  id TEXT UNIQUE NOT NULL, from_id TEXT NOT NULL, to_id TEXT NOT NULL, type TEXT NOT NULL,
  properties NOT NULL, version INTEGER NOT NULL, hash INTEGER NOT NULL
);
CREATE INDEX edges_out ON edges (source, token, target, key, link);
CREATE INDEX edges_in ON edges (target, token, source, key, link);
CREATE TABLE indexes (
  id INTEGER PRIMARY KEY, label TEXT NOT NULL, property TEXT NOT NULL,
  version INTEGER NOT NULL, hash INTEGER NOT NULL, UNIQUE (label, property)
);
CREATE TABLE index_entries (
  index_id INTEGER NOT NULL, value_key TEXT NOT NULL, node_id TEXT NOT NULL, key INTEGER NOT NULL,
  PRIMARY KEY (index_id, value_key, node_id)
) WITHOUT ROWID;
CREATE TABLE key_changes (
  sequence INTEGER PRIMARY KEY, changes BLOB NOT NULL, checksum INTEGER NOT NULL
);
`;

export const graphModel: SqliteModel<GraphRules> = {
  name: "graph",
  layout: INTEGER_KEY_LAYOUT,
  tables: GRAPH_TABLES,
  open: (connection) => {
    const store = new SqliteStore(connection);
    store.selfRepairs = true;
    const rules = new GraphRules(store, store.tableRows);
    return {
      rules,
      reload: () => store.reload(),
      takeRepaired: () => store.repaired.splice(0),
      setLoading: (isLoading) => store.setLoading(isLoading),
      flush: () => store.flush(),
      work: indexMaintenance(store.entries, rules),
      isExpensive: (entries) => store.entries.fulltext.isExpensive(entries),
      repair: (records) => repairStore(connection, store, records),
    };
  },
  inspect: (connection, query, pause) =>
    inspectContent(new SqliteContent(connection), query, pause),
  check: (connection, found, pause, indexCheck) =>
    checkRecords(new SqliteContent(connection, indexCheck), found, pause),
};
