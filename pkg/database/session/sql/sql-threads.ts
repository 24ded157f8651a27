import type { Lease } from "../../../threads/index.ts";
import type { SqlHost } from "./sql-host.ts";

/** The `SqlHost` of one worker, for one statement or transaction. */
export type SqlPlace = Lease<SqlHost>;

/** Runs SQL in the worker pool. */
export interface SqlThreads {
  /**
   * @param cancelFlag - the session's flag. With it, the pool ends a canceled call that does not
   * end by itself, so the session needs no timer for that.
   */
  pick(cancelFlag?: Int32Array): SqlPlace;
}
