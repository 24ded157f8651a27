/**
 * The relations through which an export reads the graph in its stored form, so that one SQL
 * transaction gives the graph and the tables at the same log position. No catalog lists them.
 */
import type { Relation } from "../compile/relations.ts";
import { quoteText } from "../compile/typed.ts";
import { STORED_EDGES, STORED_NODES } from "../graph/views.ts";
import { type DumpSource, dumpEntries } from "./dump.ts";

export const EXPORT_SCHEMA = "nornic_export";

/** Each query has one column, with a JSON document. */
const QUERIES: Readonly<Record<string, (source: DumpSource) => string>> = {
  state: () => "SELECT value AS c1 FROM meta WHERE key = 'state'",
  nodes: () => STORED_NODES,
  edges: () => STORED_EDGES,
  indexes: () => "SELECT json_object('label', label, 'property', property) AS c1 FROM indexes",
  definitions: (source) => `SELECT ${quoteText(JSON.stringify(dumpEntries(source)))} AS c1`,
};

export function exportRelation(name: string, source: DumpSource): Relation | undefined {
  if (!Object.hasOwn(QUERIES, name)) return undefined;
  const sql = (QUERIES[name] as (source: DumpSource) => string)(source);
  const isGraph = name === "nodes" || name === "edges";
  const columns = [{ name: "document", type: "text" } as const];
  return { name, columns, sql, keys: [], isWatched: isGraph, isGraph };
}
