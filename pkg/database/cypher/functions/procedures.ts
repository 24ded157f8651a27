import { UTIL_PROCEDURES } from "../apoc/control.ts";
import type { QueryContext } from "../context.ts";
import type { Procedure } from "../procedure.ts";
import { FULLTEXT_PROCEDURES } from "./fulltext.ts";
import { VECTOR_PROCEDURES } from "./vector-procedures.ts";

function listing(
  name: string,
  column: string,
  description: string,
  read: (context: QueryContext) => readonly string[],
): Procedure {
  return {
    name,
    description,
    arguments: [],
    columns: [{ name: column, type: "STRING" }],
    call: (_values, context) => read(context).map((value) => [value]),
  };
}

/**
 * Built-in procedures that client tools expect. A procedure passed to the engine overrides the
 * built-in one of the same name.
 */
export const BUILT_IN_PROCEDURES: readonly Procedure[] = [
  listing("db.labels", "label", "All labels in use.", ({ writeSet }) => writeSet.labels()),
  listing(
    "db.relationshipTypes",
    "relationshipType",
    "All relationship types in use.",
    ({ writeSet }) => writeSet.edgeTypes(),
  ),
  listing("db.propertyKeys", "propertyKey", "All property keys in use.", ({ writeSet }) =>
    writeSet.propertyKeys(),
  ),
  ...UTIL_PROCEDURES,
  ...VECTOR_PROCEDURES,
  ...FULLTEXT_PROCEDURES,
];
