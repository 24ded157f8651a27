import type { FastifyRequest } from "fastify";
import { invalid } from "../invalid-field.ts";

/** @throws ReplicationError `INVALID` if the header is repeated */
export function singleHeader(request: FastifyRequest, name: string): string | undefined {
  const value = request.raw.headers[name];
  if (value === undefined || typeof value === "string") return value;
  throw invalid(name, "must not be repeated");
}

/**
 * Parses `Idempotency-Key`, which may be bare or a quoted structured field. Both forms denote the
 * same key as `requestId` in a body.
 */
export function idempotencyKey(request: FastifyRequest): string | undefined {
  const given = singleHeader(request, "idempotency-key")?.trim();
  const quoted = /^"((?:[^"\\]|\\["\\])*)"$/.exec(given ?? "");
  return quoted === null ? given : quoted[1]!.replace(/\\(.)/g, "$1");
}
