import { DURABILITIES } from "../../replication/replicator.js";

/** A JSON Schema, used only for the OpenAPI document. The service validates requests. */
export type Schema = Readonly<Record<string, unknown>>;

export const string = { type: "string" };
export const nonNegativeInteger = { type: "integer", minimum: 0 };

export const object = (fields: Schema, required: readonly string[] = []): Schema => ({
  type: "object",
  properties: fields,
  ...(required.length > 0 ? { required } : {}),
});
export const ref = (name: string): Schema => ({ $ref: `${name}#` });
export const listOf = (items: Schema): Schema => ({ type: "array", items });
export const ANY: Schema = { type: "object", additionalProperties: true };
export const PROBLEM_REF = ref("Problem");

export const PROBLEM_SCHEMA: Schema = {
  $id: "Problem",
  ...object(
    {
      type: string,
      title: string,
      status: nonNegativeInteger,
      detail: string,
      code: {
        ...string,
        description: "Stable error code; docs/reference/errors.md lists them all.",
      },
      outcome: { enum: ["not_applied", "unknown", "applied", "partial"] },
      field: string,
      hint: string,
      position: object({
        offset: nonNegativeInteger,
        line: nonNegativeInteger,
        column: nonNegativeInteger,
      }),
      retryAfterMs: nonNegativeInteger,
      leader: object({ id: string, http: string }),
    },
    ["type", "title", "status", "detail", "code", "outcome"],
  ),
};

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
export const WRITE_HEADERS: Readonly<Record<string, Schema>> = {
  "Idempotency-Key": {
    ...string,
    description: "The request id. Requests with the same id are applied only once.",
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
