/** Writes whose labels and types are values. Each is translated to the equivalent query. */

import { isMap, type Value } from "../../../storage/values/index.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { Procedure } from "../procedure.ts";
import { checkName, fields, optionalMap } from "./config.ts";
import { NO_ENTRIES, type Rows } from "./define.ts";
import { nestedQuery, quoted } from "./nested-query.ts";

const nameOf = (name: Value): string => `:${quoted(checkName(name))}`;

const labelsOf = (labels: Value): string => ((labels ?? []) as Value[]).map(nameOf).join("");

/** `{a: $own.a, …}`, because MERGE takes no parameter for the whole map. */
function identifying(own: Value): string {
  const keys = isMap(own) ? [...own.keys()].map(quoted) : [];
  return `{${keys.map((key) => `${key}: $own.${key}`).join(", ")}}`;
}

function* mergeNode(values: readonly Value[], run: ExecutionState): Rows {
  const [labels = null, own = null, created, matched] = values;
  const text = `MERGE (n${labelsOf(labels)} ${identifying(own)})
    ON CREATE SET n += $created ON MATCH SET n += $matched RETURN n`;
  const updates = { created: created ?? NO_ENTRIES, matched: matched ?? NO_ENTRIES };
  yield* yield* nestedQuery(run, text, { own, ...updates });
}

function* mergeRelationship(values: readonly Value[], run: ExecutionState): Rows {
  const [start = null, type = null, own = null, created, end = null, matched] = values;
  const text = `WITH $start AS a, $end AS b MERGE (a)-[r${nameOf(type)} ${identifying(own)}]->(b)
    ON CREATE SET r += $created ON MATCH SET r += $matched RETURN r`;
  const updates = { created: created ?? NO_ENTRIES, matched: matched ?? NO_ENTRIES };
  yield* yield* nestedQuery(run, text, { start, own, end, ...updates });
}

const MERGES: readonly Procedure[] = [
  {
    name: "apoc.merge.node",
    description: "Merges a node with the given labels and identifying properties.",
    arguments: [
      ...fields({ labels: "LIST<STRING>", identProps: "MAP" }),
      optionalMap("onCreateProps"),
      optionalMap("onMatchProps"),
    ],
    columns: fields({ node: "NODE" }),
    mode: "write",
    call: (values, _context, _counters, run) => mergeNode(values, run),
  },
  {
    name: "apoc.merge.relationship",
    description: "Merges a relationship with the given type and identifying properties.",
    arguments: [
      ...fields({ startNode: "NODE", relType: "STRING", identProps: "MAP" }),
      ...fields({ onCreateProps: "MAP", endNode: "NODE" }),
      optionalMap("onMatchProps"),
    ],
    columns: fields({ rel: "RELATIONSHIP" }),
    mode: "write",
    call: (values, _context, _counters, run) => mergeRelationship(values, run),
  },
];

/** Every procedure that writes is eager here. */
export const MERGE_PROCEDURES: readonly Procedure[] = MERGES.flatMap((merge) => [
  merge,
  { ...merge, name: `${merge.name}.eager` },
]);
