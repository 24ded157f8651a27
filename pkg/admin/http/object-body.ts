import type { FastifyRequest } from "fastify";
import { invalid } from "../invalid-field.ts";

/** @returns the body as an object; `{}` if it is absent and `optional` is set */
export function objectBody(
  request: FastifyRequest,
  optional = false,
): Readonly<Record<string, unknown>> {
  const body: unknown = request.body;
  if (body === undefined && optional) return {};
  if (typeof body === "object" && body !== null && !Array.isArray(body)) {
    return body as Record<string, unknown>;
  }
  throw invalid("body", "must be a JSON object");
}

/** Rejects unknown fields, so that none is silently ignored. */
export function rejectUnknownFields(
  body: Readonly<Record<string, unknown>>,
  known: readonly string[],
): void {
  for (const field in body) {
    if (!known.includes(field)) {
      const fields = known.length > 0 ? `expected ${known.join(", ")}` : "this body has no fields";
      throw invalid(field.slice(0, 64), `unknown field; ${fields}`);
    }
  }
}
