import { ReplicationError } from "../replication/errors.ts";

/** The error for a field of a request. Its message begins with the field's name. */
export function invalid(field: string, what: string, hint?: string): ReplicationError {
  return new ReplicationError("INVALID", `${field}: ${what}`, { field, ...(hint && { hint }) });
}
