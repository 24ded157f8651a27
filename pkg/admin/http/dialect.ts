import type { FastifyRequest } from "fastify";
import type { ReplicationError } from "../../replication/errors.ts";

/** The conventions of a route that implements another product's API. */
export interface Dialect {
  /** @param text - a request body within the depth limit */
  parseBody(text: string): unknown;
  /** Members to add to the problem document of an error. */
  errorFields(error: ReplicationError): object;
}

const DIALECTS = new WeakMap<FastifyRequest, Dialect>();

export function setDialect(request: FastifyRequest, dialect: Dialect): void {
  DIALECTS.set(request, dialect);
}

export function dialectOf(request: FastifyRequest): Dialect | undefined {
  return DIALECTS.get(request);
}
