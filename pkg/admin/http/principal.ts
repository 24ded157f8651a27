import type { FastifyInstance, FastifyRequest } from "fastify";
import { ReplicationError } from "../../replication/errors.ts";
import type { Authenticator } from "../auth/authentication.ts";
import type { Principal } from "../auth/principal.ts";

type Context = { readonly authenticator: Authenticator };
type AdmittedRequest = FastifyRequest & { principal: Principal | null };

/** Declared in advance, so that all requests keep the same V8 hidden class. */
export function declarePrincipal(app: FastifyInstance): void {
  app.decorateRequest("principal", null);
}

export function setPrincipal(request: FastifyRequest, principal: Principal): void {
  (request as AdmittedRequest).principal = principal;
}

/** Undefined on routes that need no credentials. */
export function principalOf(request: FastifyRequest): Principal | undefined {
  return (request as AdmittedRequest).principal ?? undefined;
}

function revocationOf(
  { authenticator }: Context,
  request: FastifyRequest,
): ReplicationError | undefined {
  const principal = principalOf(request);
  return principal && authenticator.grantOf(principal).revocation;
}

export function throwIfRevoked(context: Context, request: FastifyRequest): void {
  const revocation = revocationOf(context, request);
  if (revocation !== undefined) throw revocation;
}

/**
 * Returns the revocation error if the request's credentials were revoked and `error` says that
 * nothing was applied. Otherwise returns `error`, so that the client learns that a write has or may
 * have taken effect.
 */
export function orRevocation(context: Context, request: FastifyRequest, error: unknown): unknown {
  const hasNoEffect = error instanceof ReplicationError && error.outcome === "not_applied";
  return (hasNoEffect && revocationOf(context, request)) || error;
}
