import { useEffect, useRef, useState } from "preact/hooks";
import type { Api } from "../api/client.js";
import { type QueryRequest, QueryRun } from "../api/query.js";
import type { QueryResult } from "../api/result-reader.js";

export interface Finished {
  readonly kind: "finished";
  readonly startedMs: number;
  readonly elapsedMs: number;
  readonly result: QueryResult;
  readonly wasCancelled: boolean;
}

export interface Running {
  readonly kind: "running";
  readonly startedMs: number;
  /** Updated in place, so that a fast stream does not render once per chunk. */
  readonly progress: { rows: number; isCancelling: boolean };
}

/** The statement that is running, or the result of the last one. One runs at a time. */
export function useExecution(api: Api) {
  const [state, setState] = useState<Running | Finished>();
  const active = useRef<{ run: QueryRun; progress: Running["progress"] } | undefined>(undefined);
  const cancel = () => {
    if (active.current === undefined || active.current.progress.isCancelling) return;
    active.current.progress.isCancelling = true;
    void active.current.run.cancel();
  };
  useEffect(() => cancel, []);

  /** @returns undefined if another statement is running */
  const execute = async (request: QueryRequest): Promise<QueryResult | undefined> => {
    if (active.current !== undefined) return undefined;
    const run = new QueryRun(api);
    const progress = { rows: 0, isCancelling: false };
    const startedMs = performance.now();
    active.current = { run, progress };
    setState({ kind: "running", startedMs, progress });
    const result = await run.execute(request, (rows) => {
      progress.rows = rows;
    });
    active.current = undefined;
    const elapsedMs = performance.now() - startedMs;
    setState({
      kind: "finished",
      startedMs,
      elapsedMs,
      result,
      wasCancelled: progress.isCancelling,
    });
    return result;
  };
  return { state, execute, cancel };
}
