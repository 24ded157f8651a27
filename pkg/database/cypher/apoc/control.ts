/** `apoc.util`: calls that fail or delay a statement. */

import { isList, scalarToString, type Value } from "../../../storage/values/index.ts";
import { CypherError } from "../errors.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import type { Procedure } from "../procedure.ts";
import { BOOLEAN } from "../types.ts";
import { badArgument, fields } from "./config.ts";

/** `@neo4j/graphql` recognizes an authorization failure by this exact prefix. */
const failed = (message: Value, values: Value) =>
  `Caused by: java.lang.RuntimeException: ${formatMessage(String(message), isList(values) ? values : [])}`;

/** Substitutes the values for `%s` and `%d` in order. */
function formatMessage(message: string, values: readonly Value[]): string {
  let next = 0;
  return message.replace(/%[sd%]/g, (mark) => {
    if (mark === "%%") return "%";
    const value = values[next] ?? null;
    next += 1;
    return scalarToString(value) ?? "null";
  });
}

export const VALIDATE_PREDICATE: FunctionDefinition = {
  name: "apoc.util.validatePredicate",
  category: "APOC",
  description: "Fails with the message if the predicate is true; otherwise returns true.",
  parameters: [
    { name: "predicate", kinds: ["boolean"] },
    { name: "message", kinds: ["string"] },
    { name: "params", kinds: ["list"] },
  ],
  returns: BOOLEAN,
  call: ([predicate = null, message = null, values = null]) => {
    if (predicate === false) return true;
    const reason = failed(message, values);
    const text = `Failed to invoke function \`apoc.util.validatePredicate\`: ${reason}`;
    throw new CypherError("ProcedureError", "FunctionCallFailed", text, { phase: "runtime" });
  },
};

export const UTIL_PROCEDURES: readonly Procedure[] = [
  {
    name: "apoc.util.validate",
    description: "Fails with the message if the predicate holds.",
    arguments: [
      { name: "predicate", type: "BOOLEAN" },
      { name: "message", type: "STRING" },
      { name: "params", type: "LIST<ANY>" },
    ],
    columns: [],
    call: ([predicate = null, message = null, values = null]) => {
      if (predicate === false) return [];
      throw new Error(failed(message, values));
    },
  },
  {
    name: "apoc.util.sleep",
    description: "Waits for a number of milliseconds.",
    arguments: fields({ duration: "INTEGER" }),
    columns: [],
    call: ([duration = null], { sleep }) => {
      if (duration === null) throw badArgument("duration must not be null");
      if (sleep === undefined) throw new Error("this engine has no clock to wait on");
      return sleep(Number(duration));
    },
  },
];
