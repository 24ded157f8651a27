/**
 * The built-in procedures of Neo4j's APOC library. They run in the caller's transaction, see its
 * writes, and count against its memory budget. A key of a `config` map
 * takes effect or is rejected by name.
 */

import type { Procedure } from "../procedure.js";
import { LIST_PROCEDURES } from "./coll-lists.js";
import { SET_JSON_PROPERTY } from "./convert.js";
import { CREATE_PROCEDURES } from "./create.js";
import { DYNAMIC_PROCEDURES } from "./dynamic.js";
import { MERGE_PROCEDURES } from "./merge.js";
import { MERGE_NODES } from "./merge-nodes.js";
import { META_DATA_PROCEDURES } from "./meta-data.js";
import { META_GRAPH_PROCEDURES } from "./meta-graph.js";
import { META_PROPERTY_PROCEDURES } from "./meta-properties.js";
import { PATH_EXPANDERS } from "./path-expanders.js";
import { TO_TREE } from "./paths.js";
import { PERIODIC_PROCEDURES } from "./periodic.js";
import { SCHEMA_ASSERT } from "./schema-assert.js";
import { SCHEMA_LISTINGS } from "./schema-listing.js";
import { PHONETIC_DELTA } from "./text-phonetic.js";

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
