import type { Value } from "../../storage/values/index.ts";
import type { Counters, ProcedureField, QueryContext } from "./context.ts";
import type { ExecutionState } from "./executor/state.ts";

/** A procedure for `CALL name(…) YIELD …`. Names are found without regard to case. */
export interface Procedure {
  readonly name: string;
  readonly arguments: readonly ProcedureField[];
  readonly columns: readonly ProcedureField[];
  readonly description?: string;
  /** Absent means `read`. */
  readonly mode?: "read" | "write" | "schema" | "dbms";
  /** In autocommit mode it commits in batches, like `CALL { … } IN TRANSACTIONS`. */
  readonly commitsBatches?: boolean;
  /** It reads entities only through the graph, so those in its arguments need not be loaded. */
  readonly takesHandles?: boolean;
  /** It needs `Catalog.resolveConflict`. */
  readonly resolvesConflict?: boolean;
  /** It reads no graph, so the database `system` can run it. */
  readonly worksOnSystem?: boolean;
  /**
   * Rows have the order of `columns`; null is a pause.
   * @param counters of the statement that calls; who writes adds to them
   */
  call(
    values: readonly Value[],
    context: QueryContext,
    counters: Counters,
    run: ExecutionState,
  ): Iterable<readonly Value[] | null>;
}
