import { ReplicationError } from "../../pkg/replication/errors.ts";

/** Formats an error for the log: field, message and hint. */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { field, hint } = error instanceof ReplicationError ? error.details : {};
  const about = field === undefined ? "" : `${field}: `;
  return `${about}${error.message}${hint === undefined ? "" : `; ${hint}`}`;
}
