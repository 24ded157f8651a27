/**
 * Removes the application's data from diagnostics, for callers that may not read data. It works on
 * text, because reasons also arrive from other members and from the stored failover history.
 */

const OMITTED = "(details are in the node's log)";
const RECORD = String.raw`(?:\w+ ){0,2}"(?:[^"\\]|\\.)*"`;

/** Each pattern matches the data that one kind of message quotes. */
const QUOTED_DATA: readonly (readonly [RegExp, string])[] = [
  // An exception with its source position, or a path into the state.
  [/(the state machine's [^:]*): .*/s, `$1 ${OMITTED}`],
  [new RegExp(`damaged: ${RECORD}(?:, ${RECORD})*`, "g"), `damaged records ${OMITTED}`],
  [/"(?:[^"\\]|\\.){0,4096}"(?= is corrupt )/g, '"…"'],
];

/** The fields in which a verification report names a record and the commands that wrote it. */
const RECORD_FIELDS = new Set(["key", "command", "rightCommand"]);

export function redactText(text: string): string {
  return QUOTED_DATA.reduce((rest, [pattern, mask]) => rest.replace(pattern, mask), text);
}

export function redactJson(json: string): string {
  return JSON.stringify(JSON.parse(json), (name, value: unknown) => {
    if (typeof value !== "string") return value;
    return RECORD_FIELDS.has(name) ? "…" : redactText(value);
  });
}
