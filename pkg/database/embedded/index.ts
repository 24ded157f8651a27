/**
 * The embedded graph API.
 *
 * `openGraph` starts the same server as nornicd, with only the listeners that a setting requests.
 * `Graph` converts between JavaScript values and stored values, passes each call to the service or
 * the query engine, and retries transactions after write conflicts. Durability and consistency are
 * those of the configured mode.
 */

export { Graph } from "./graph.ts";
export type {
  Condition,
  FindQuery,
  PlainEdge,
  PlainNode,
  PlainOperation,
  QueryAnswer,
  QueryOptions,
  Transaction,
} from "./graph-types.ts";
export { openGraph } from "./open-graph.ts";
export type { PlainRecord } from "./plain-rows.ts";
