/**
 * A transaction whose statements are all known at its start travels inside its `commit` command. The
 * leader runs them, and logs the commit of an interactive transaction, so no format level is needed.
 * These are formats.
 */

import type { SqlParams } from "../values.ts";
import type { ConnectionState } from "./execution.ts";
import type { TimeZone } from "./time-zone.ts";

export interface Batch {
  /** Without savepoints and the pragmas of a connection. */
  readonly statements: readonly (readonly [sql: string, params: SqlParams])[];
  readonly state: ConnectionState;
  /** Of the statements. It detects a request id that is reused for another batch. */
  readonly checksum: number;
  /** The caller's zone, of which the header has only a byte. Absent from 0.8.0 and earlier. */
  readonly zone?: TimeZone;
}

/** Replaces the batch in the logged command if a statement has failed. */
export const ROLLED_BACK = "rolled back";
