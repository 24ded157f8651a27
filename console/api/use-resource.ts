import { useCallback, useEffect, useState } from "preact/hooks";
import { problemOf } from "./client.ts";
import type { Problem } from "./types.ts";

export interface Resource<T> {
  /** The last successful response. It is kept while later requests fail. */
  readonly data?: T | undefined;
  readonly problem?: Problem | undefined;
  reload(): void;
}

/**
 * Loads a resource, and again `intervalMs` after each response while the tab is visible.
 * @param key - identifies the resource; when it changes, the old data is dropped
 */
export function useResource<T>(
  key: string,
  load: () => Promise<T>,
  intervalMs?: number,
): Resource<T> {
  const [state, setState] = useState<{ key: string; data?: T | undefined; problem?: Problem }>({
    key,
  });
  const [generation, setGeneration] = useState(0);
  useEffect(() => {
    let isCurrent = true;
    let timer: number | undefined;
    const schedule = () => {
      if (isCurrent && intervalMs !== undefined)
        timer = window.setTimeout(() => (document.hidden ? schedule() : void poll()), intervalMs);
    };
    const poll = async () => {
      try {
        const data = await load();
        if (isCurrent) setState({ key, data });
      } catch (error) {
        const problem = problemOf(error);
        if (isCurrent)
          setState((old) => ({ key, data: old.key === key ? old.data : undefined, problem }));
      }
      schedule();
    };
    void poll();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [key, generation]);
  const reload = useCallback(() => setGeneration((old) => old + 1), []);
  return state.key === key ? { ...state, reload } : { reload };
}
