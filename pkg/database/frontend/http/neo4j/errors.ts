import { ReplicationError } from "../../../service/index.ts";
import { type Failure, QueryError, toFailure } from "../../../session/index.ts";

const INVALID_REQUEST = "Neo.ClientError.Request.Invalid";

/** The `errors` list of a response. */
export function errorFields(error: ReplicationError): { readonly errors: readonly Failure[] } {
  return { errors: [failureOf(error)] };
}

function failureOf(error: ReplicationError): Failure {
  const { cause, message } = error;
  // A transient code would invite a retry of a write that may have taken effect.
  if (cause instanceof QueryError && error.outcome === "not_applied")
    return { code: cause.code, message };
  const failure = toFailure(error) as Failure;
  if (error.details.reason === "auth_scheme")
    return { ...failure, code: "Neo.ClientError.Request.InvalidFormat" };
  const isMalformed = error.code === "INVALID" && !failure.code.endsWith("InvalidBookmark");
  return isMalformed ? { ...failure, code: INVALID_REQUEST } : failure;
}

/**
 * The status that Neo4j gives an error of a statement or a transaction, where it differs from that of
 * the other routes.
 */
export function statusOf(error: unknown): number | undefined {
  if (!(error instanceof ReplicationError)) return undefined;
  const { field, hint } = error.details;
  if (field !== "statement") return undefined;
  return hint === INVALID_REQUEST ? 404 : 400;
}
