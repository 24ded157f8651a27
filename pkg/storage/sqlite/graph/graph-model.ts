import { GraphRules } from "../../graph/graph-rules.js";
import { checkRecords } from "../../integrity/check-records.js";
import { inspectContent } from "../../integrity/inspect-content.js";
import { repairStore } from "../integrity/repair.js";
import { SqliteContent } from "../integrity/sqlite-content.js";
import type { SqliteModel } from "../model.js";
import { indexMaintenance } from "./index-entries.js";
import { SqliteStore } from "./sqlite-store.js";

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
CREATE TABLE indexes (
  id INTEGER PRIMARY KEY, label TEXT NOT NULL, property TEXT NOT NULL,
  version INTEGER NOT NULL, hash INTEGER NOT NULL, UNIQUE (label, property)
);
CREATE TABLE index_entries (
  index_id INTEGER NOT NULL, value_key TEXT NOT NULL, node_id TEXT NOT NULL,
  PRIMARY KEY (index_id, value_key, node_id)
) WITHOUT ROWID;
`;

/**
 * Edge indexes that let a traversal by edge type, or between two nodes, read only the matching
 * edges. Without them such a traversal was 2,000 times slower on a node with 100,000 other edges.
 */
const INDEXES = `
CREATE INDEX IF NOT EXISTS edges_by_from_type ON edges (from_id, type, to_id, id);
CREATE INDEX IF NOT EXISTS edges_by_to_type ON edges (to_id, type, from_id, id);
`;

/** The graph's SQLite schema and rules. */
export const graphModel: SqliteModel<GraphRules> = {
  name: "graph",
  tables: TABLES,
  indexes: INDEXES,
  open: (connection) => {
    const store = new SqliteStore(connection);
    store.selfRepairs = true;
    const rules = new GraphRules(store, store.tableRows);
    return {
      rules,
      reload: () => store.reload(),
      takeRepaired: () => store.repaired.splice(0),
      flush: () => store.entries.save(),
      work: indexMaintenance(store.entries, rules),
      repair: (records) => repairStore(connection, store, records),
    };
  },
  inspect: (connection, query, pause) =>
    inspectContent(new SqliteContent(connection), query, pause),
  check: (connection, found, pause) => checkRecords(new SqliteContent(connection), found, pause),
};
