import { DEFINITION_TYPES, DURABILITIES, OPERATION_FIELDS } from "../../service/index.js";

/** A JSON schema, for the description of the API; requests are checked by the service. */
export type Schema = Readonly<Record<string, unknown>>;

const string = { type: "string" };
const whole = { type: "integer", minimum: 0 };
const properties = {
  type: "object",
  description: "Names and their values, which may be any JSON.",
  additionalProperties: true,
};
const labels = { type: "array", items: string };

export const object = (fields: Schema, required: readonly string[] = []): Schema => ({
  type: "object",
  properties: fields,
  ...(required.length > 0 ? { required } : {}),
});
export const ref = (name: string): Schema => ({ $ref: `${name}#` });
export const listOf = (items: Schema): Schema => ({ type: "array", items });
export const ANY: Schema = { type: "object", additionalProperties: true };
export const PROBLEM_REF = ref("Problem");

const precondition = {
  oneOf: [object({ version: whole }, ["version"]), object({ exists: { type: "boolean" } })],
};
const value = { type: "integer", description: "What an increment has come to." };
const edge = { from: string, to: string, type: string, properties };

type Op = keyof typeof OPERATION_FIELDS;
/** What each field of an operation holds, where `OWN_FIELDS` says nothing else. */
const FIELDS: Schema = {
  ...edge,
  id: string,
  labels,
  if: precondition,
  detach: { type: "boolean" },
  property: string,
  by: { type: "integer" },
  label: string,
  name: string,
};
const OWN_FIELDS: { readonly [op in Op]?: Schema } = {
  create_schema: { type: { enum: DEFINITION_TYPES }, properties: labels },
};
/** Only queries make these, to notice what others write meanwhile. */
const OF_QUERIES: readonly string[] = ["touch_node", "touch_edge", "check", "note"] satisfies Op[];

/** @param without - fields that the path or a header names */
function schemaOf(op: Op, own: Schema, without: readonly string[] = []): Schema {
  const { needs, may } = OPERATION_FIELDS[op];
  const schemas = [...needs, ...may]
    .filter((name) => !without.includes(name))
    .map((name) => [name, OWN_FIELDS[op]?.[name] ?? FIELDS[name]] as const);
  const required = [...Object.keys(own), ...needs].filter((name) => !without.includes(name));
  return object({ ...own, ...Object.fromEntries(schemas) }, required);
}

const operationSchemas = (Object.keys(OPERATION_FIELDS) as Op[])
  .filter((op) => !OF_QUERIES.includes(op))
  .map((op) => schemaOf(op, { op: { const: op } }));

/** The body of a route that is about one thing: its id is in the path, the condition in a header. */
const bodyOf = (op: Op) => schemaOf(op, {}, ["id", "if"]);

/** The shapes that several routes share, under `components/schemas`. */
export const SHARED_SCHEMAS: readonly Schema[] = [
  { $id: "NodeBody", ...bodyOf("put_node") },
  { $id: "Node", ...object({ id: string, labels, properties, version: whole }) },
  { $id: "EdgeBody", ...bodyOf("put_edge") },
  { $id: "EdgePatch", ...bodyOf("patch_edge") },
  { $id: "Edge", ...object({ id: string, ...edge, version: whole }) },
  { $id: "Increment", ...bodyOf("increment_node") },
  { $id: "Operation", oneOf: operationSchemas },
  {
    $id: "Receipt",
    ...object({
      index: whole,
      term: whole,
      durability: { enum: DURABILITIES },
      replayed: { type: "boolean", description: "The request id was known: nothing was done now." },
    }),
  },
  {
    $id: "OperationResult",
    ...object({
      op: string,
      id: string,
      outcome: { enum: ["created", "updated", "deleted", "unchanged"] },
      version: whole,
      value,
    }),
  },
  {
    $id: "Written",
    ...object({
      id: string,
      outcome: { enum: ["created", "updated", "deleted", "unchanged"] },
      version: { ...whole, description: "0 after a deletion" },
      value,
      receipt: ref("Receipt"),
    }),
  },
  {
    $id: "Problem",
    ...object(
      {
        type: string,
        title: string,
        status: whole,
        detail: string,
        code: { ...string, description: "Match on this; docs/reference/errors.md lists all." },
        outcome: { enum: ["not_applied", "unknown", "applied", "partial"] },
        field: string,
        hint: string,
        retryAfterMs: whole,
        leader: object({ id: string, http: string }),
      },
      ["type", "title", "status", "detail", "code", "outcome"],
    ),
  },
];

export const TYPES_QUERY: Readonly<Record<string, Schema>> = {
  types: {
    enum: ["readable", "exact"],
    default: "readable",
    description:
      'exact: dates, points, 1.0 and so on with their types, as in {"$date":"2026-01-31"}.',
  },
};
export const WRITE_QUERY: Readonly<Record<string, Schema>> = {
  timeout: { ...string, description: "Longest wait, as in Go: 250ms, 1.5s, 1m." },
  durability: {
    enum: DURABILITIES,
    description: "Acknowledge not before the write is at least there; at most what the mode gives.",
  },
  redirect: {
    type: "boolean",
    description:
      "Answer 307 to the leader instead of forwarding, unless there are credentials: clients drop them on the way.",
  },
};
export const WRITE_HEADERS: Readonly<Record<string, Schema>> = {
  "Idempotency-Key": { ...string, description: "The request id: the same one is applied once." },
};
export const GUARD_HEADERS: Readonly<Record<string, Schema>> = {
  "If-Match": { ...string, description: 'An ETag ("12"), or * for "it exists".' },
  "If-None-Match": { ...string, description: '* for "it does not exist yet".' },
};
export const READ_QUERY: Readonly<Record<string, Schema>> = {
  consistency: { enum: ["ONE", "LEADER", "QUORUM", "LOCAL_ONE", "LOCAL_QUORUM", "ALL"] },
  after: { ...string, description: "A bookmark: the answer is at or after it." },
  timeout: { ...string, description: "Longest wait, as in Go: 250ms, 1.5s, 1m." },
  maxLag: { ...whole, description: "Entries this node may be behind, at level ONE." },
};
export const PAGE_QUERY: Readonly<Record<string, Schema>> = {
  limit: { type: "integer", minimum: 1, maximum: 10_000, default: 100 },
  cursor: { ...string, description: "From the page before." },
};
