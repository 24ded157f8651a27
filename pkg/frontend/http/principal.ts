import type { FastifyInstance, FastifyRequest } from "fastify";
import { type Principal, ReplicationError, type Service } from "../../service/index.js";

type Context = { readonly service: Service };
type AdmittedRequest = FastifyRequest & { principal: Principal | null };

/** Declares the field in advance, so that all request objects keep one shape. */
export function declarePrincipal(app: FastifyInstance): void {
  app.decorateRequest("principal", null);
}

export function setPrincipal(request: FastifyRequest, principal: Principal): void {
  (request as AdmittedRequest).principal = principal;
}

/** @returns undefined on routes that need no credentials */
export function principalOf(request: FastifyRequest): Principal | undefined {
  return (request as AdmittedRequest).principal ?? undefined;
}

/** The error to report if a reload has revoked the credentials of this request. */
export function revocationOf(
  { service }: Context,
  request: FastifyRequest,
): ReplicationError | undefined {
  const principal = principalOf(request);
  return principal && service.authenticator.grantOf(principal).revocation;
}

/**
 * A request that a revocation aborted fails with the revocation, unless its own error says that a
 * write has or may have taken effect.
 */
export function orRevocation(context: Context, request: FastifyRequest, error: unknown): unknown {
  const hasNoEffect = error instanceof ReplicationError && error.outcome === "not_applied";
  return (hasNoEffect && revocationOf(context, request)) || error;
}
