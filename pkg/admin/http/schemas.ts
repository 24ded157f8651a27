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
export const WRITE_HEADERS: Readonly<Record<string, Schema>> = {
  "Idempotency-Key": {
    ...string,
    description: "The request id. Requests with the same id are applied only once.",
  },
};
