import { isList, parseTemporal, scalarToString, type Value } from "../../values/index.js";
import type { Procedure } from "../context.js";
import { CypherError, runtimeError } from "../errors.js";
import { BOOLEAN, STRING } from "../types.js";
import type { FunctionDefinition } from "./definition.js";

/**
 * Builds the error message of a failed APOC validation. `@neo4j/graphql` recognizes an
 * authorization failure by this exact prefix. This file implements only the subset of Neo4j's APOC
 * library that `@neo4j/graphql` calls.
 */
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

type Format = (text: string) => string;

const withSeconds: Format = (text) => text.replace(/(T\d\d:\d\d)(?=$|[Z+-])/, "$1:00");
const withoutZone: Format = (text) => text.replace(/\[.*\]$/, "");
const withoutOffset: Format = (text) => withoutZone(text).replace(/(T.*?)(Z|[+-][\d:]+)$/, "$1");

/**
 * Converters from the `toString` form (`2026-05-01T10:00+02:00[Europe/Paris]`) to each ISO format.
 */
const FORMATS: ReadonlyMap<string, Format> = new Map([
  ["iso_zoned_date_time", withSeconds],
  ["iso_date_time", withSeconds],
  ["iso_offset_date_time", (text) => withSeconds(withoutZone(text))],
  ["iso_local_date_time", (text) => withSeconds(withoutOffset(text))],
  ["iso_local_date", (text) => text.slice(0, text.indexOf("T"))],
]);

function formatOf(name: Value): Format {
  const format = FORMATS.get(String(name).toLowerCase());
  if (format !== undefined) return format;
  const known = [...FORMATS.keys()].join(", ");
  const message = `Unsupported format ${JSON.stringify(name)}: use ${known}`;
  throw runtimeError("ArgumentError", "InvalidArgumentValue", message);
}

export const APOC_FUNCTIONS: readonly FunctionDefinition[] = [
  {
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
  },
  {
    name: "apoc.date.convertFormat",
    category: "APOC",
    description: "Converts a datetime string to another ISO format.",
    parameters: [
      { name: "temporal", kinds: ["string"] },
      { name: "currentFormat", kinds: ["string"] },
      { name: "convertTo", kinds: ["string"], optional: true },
    ],
    returns: STRING,
    call: ([text = null, from = null, to = "iso_date"]) => {
      formatOf(from);
      const datetime = parseTemporal("datetime", text as string);
      return formatOf(to)(scalarToString(datetime) ?? "");
    },
  },
];

export const APOC_PROCEDURES: readonly Procedure[] = [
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
];
