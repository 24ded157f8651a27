import {
  nonNegativeInteger,
  object,
  PROBLEM_SCHEMA,
  ref,
  type Schema,
  string,
} from "../../../admin/http/schemas.ts";
import { DURABILITIES } from "../../../replication/replicator.ts";
import { DEFINITION_TYPES, INDEX_TYPES, OPERATION_FIELDS } from "../../service/index.ts";

const properties = {
  type: "object",
  description: "A map from property names to any JSON values.",
  additionalProperties: true,
};
const labels = { type: "array", items: string };

const precondition = {
  oneOf: [
    object({ version: nonNegativeInteger }, ["version"]),
    object({ exists: { type: "boolean" } }),
  ],
};
const value = { type: "integer", description: "The property's value after an increment." };
const edge = { from: string, to: string, type: string, properties };

type Op = keyof typeof OPERATION_FIELDS;
/** The default schema of each operation field. `OWN_FIELDS` has overrides for single operations. */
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
  create_schema: {
    type: { enum: DEFINITION_TYPES },
    properties: labels,
    entity: { enum: ["relationship"] },
    indexType: { enum: INDEX_TYPES },
    propertyType: string,
    otherLabels: labels,
    indexConfig: { type: "object" },
  },
};
/**
 * Operations that only queries emit, to detect write conflicts or to cache a result for retries.
 * They are omitted from the API description.
 */
const INTERNAL_OPERATIONS: readonly string[] = [
  "touch_node",
  "touch_edge",
  "check",
  "note",
] satisfies Op[];

/** @param without - fields to omit because they come from the path or a header */
function schemaOf(op: Op, own: Schema, without: readonly string[] = []): Schema {
  const { needs, may } = OPERATION_FIELDS[op];
  const schemas = [...needs, ...may]
    .filter((name) => !without.includes(name))
    .map((name) => [name, OWN_FIELDS[op]?.[name] ?? FIELDS[name]] as const);
  const required = [...Object.keys(own), ...needs].filter((name) => !without.includes(name));
  return object({ ...own, ...Object.fromEntries(schemas) }, required);
}

const operationSchemas = (Object.keys(OPERATION_FIELDS) as Op[])
  .filter((op) => !INTERNAL_OPERATIONS.includes(op))
  .map((op) => schemaOf(op, { op: { const: op } }));

/** A single-entity route takes the id from the path and the precondition from a header. */
const bodyOf = (op: Op) => schemaOf(op, {}, ["id", "if"]);

/** Schemas shared by several routes, listed under `components/schemas`. */
export const SHARED_SCHEMAS: readonly Schema[] = [
  { $id: "NodeBody", ...bodyOf("put_node") },
  { $id: "Node", ...object({ id: string, labels, properties, version: nonNegativeInteger }) },
  { $id: "EdgeBody", ...bodyOf("put_edge") },
  { $id: "EdgePatch", ...bodyOf("patch_edge") },
  { $id: "Edge", ...object({ id: string, ...edge, version: nonNegativeInteger }) },
  { $id: "Increment", ...bodyOf("increment_node") },
  { $id: "Operation", oneOf: operationSchemas },
  {
    $id: "Receipt",
    ...object({
      index: nonNegativeInteger,
      term: nonNegativeInteger,
      durability: { enum: DURABILITIES },
      replayed: {
        type: "boolean",
        description: "True if this is the cached result of an earlier request with the same id.",
      },
    }),
  },
  {
    $id: "OperationResult",
    ...object({
      op: string,
      id: string,
      outcome: { enum: ["created", "updated", "deleted", "unchanged"] },
      version: nonNegativeInteger,
      value,
    }),
  },
  {
    $id: "Written",
    ...object({
      id: string,
      outcome: { enum: ["created", "updated", "deleted", "unchanged"] },
      version: { ...nonNegativeInteger, description: "0 after a deletion" },
      value,
      receipt: ref("Receipt"),
    }),
  },
  PROBLEM_SCHEMA,
];

export const TYPES_QUERY: Readonly<Record<string, Schema>> = {
  types: {
    enum: ["readable", "exact"],
    default: "readable",
    description:
      'exact: tag dates, points, whole floats and similar values with their type, as in {"$date":"2026-01-31"}.',
  },
};
export const WRITE_QUERY: Readonly<Record<string, Schema>> = {
  timeout: { ...string, description: "Timeout as a Go duration: 250ms, 1.5s, 1m." },
  durability: {
    enum: DURABILITIES,
    description:
      "Minimum durability before the write is acknowledged, up to what the mode provides.",
  },
  redirect: {
    type: "boolean",
    description:
      "Respond with a 307 redirect to the leader instead of forwarding. Ignored if the request has credentials, which clients drop on a redirect.",
  },
};
export const PRECONDITION_HEADERS: Readonly<Record<string, Schema>> = {
  "If-Match": { ...string, description: 'An ETag ("12"), or * for "it exists".' },
  "If-None-Match": { ...string, description: "* to require that the entity does not exist." },
};
export const READ_QUERY: Readonly<Record<string, Schema>> = {
  consistency: { enum: ["ONE", "LEADER", "QUORUM", "LOCAL_ONE", "LOCAL_QUORUM", "ALL"] },
  after: { ...string, description: "A bookmark. The read is served at or after its position." },
  timeout: { ...string, description: "Timeout as a Go duration: 250ms, 1.5s, 1m." },
  maxLag: {
    ...nonNegativeInteger,
    description: "Maximum lag of this node in log entries, for level ONE.",
  },
};
export const PAGE_QUERY: Readonly<Record<string, Schema>> = {
  limit: { type: "integer", minimum: 1, maximum: 10_000, default: 100 },
  cursor: { ...string, description: "The cursor of the previous page." },
};
