/**
 * The built-in procedures of Neo4j's APOC library. They run in the caller's transaction, see its
 * writes, and count against its memory budget. A key of a `config` map
 * takes effect or is rejected by name.
 */

import type { Procedure } from "../procedure.ts";
import { LIST_PROCEDURES } from "./coll-lists.ts";
import { SET_JSON_PROPERTY } from "./convert.ts";
import { CREATE_PROCEDURES } from "./create.ts";
import { DYNAMIC_PROCEDURES } from "./dynamic.ts";
import { MERGE_PROCEDURES } from "./merge.ts";
import { MERGE_NODES } from "./merge-nodes.ts";
import { META_DATA_PROCEDURES } from "./meta-data.ts";
import { META_GRAPH_PROCEDURES } from "./meta-graph.ts";
import { META_PROPERTY_PROCEDURES } from "./meta-properties.ts";
import { PATH_EXPANDERS } from "./path-expanders.ts";
import { TO_TREE } from "./paths.ts";
import { PERIODIC_PROCEDURES } from "./periodic.ts";
import { SCHEMA_ASSERT } from "./schema-assert.ts";
import { SCHEMA_LISTINGS } from "./schema-listing.ts";
import { PHONETIC_DELTA } from "./text-phonetic.ts";

export const APOC_PROCEDURES: readonly Procedure[] = [
  ...MERGE_PROCEDURES,
  MERGE_NODES,
  ...META_DATA_PROCEDURES,
  ...META_GRAPH_PROCEDURES,
  SCHEMA_ASSERT,
  ...SCHEMA_LISTINGS,
  ...CREATE_PROCEDURES,
  ...DYNAMIC_PROCEDURES,
  ...LIST_PROCEDURES,
  ...META_PROPERTY_PROCEDURES,
  ...PATH_EXPANDERS,
  ...PERIODIC_PROCEDURES,
  PHONETIC_DELTA,
  SET_JSON_PROPERTY,
  TO_TREE,
];
