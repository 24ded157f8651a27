import type { JsonValue, LogIndex } from "../base/index.ts";
import type { ApplyResult } from "../replication/ports/index.ts";

/** The first log index, and the values of consecutive successful first executions. */
type Run = [LogIndex, ...JsonValue[]];

/** Encodes apply results for another thread, as one JSON array of runs and other results. */
export function packResults(results: readonly ApplyResult[]): string {
  const items: (Run | ApplyResult)[] = [];
  let run: Run | undefined;
  for (const result of results) {
    if (!result.ok || result.replayed) {
      items.push(result);
      run = undefined;
    } else if (run !== undefined && result.index === run[0] + run.length - 1)
      run.push(result.value);
    else {
      run = [result.index, result.value];
      items.push(run);
    }
  }
  return JSON.stringify(items);
}

export function unpackResults(packed: string): ApplyResult[] {
  const results: ApplyResult[] = [];
  for (const item of JSON.parse(packed) as readonly (Run | ApplyResult)[]) {
    if (!Array.isArray(item)) results.push(item);
    else
      for (let at = 1; at < item.length; at += 1) {
        const index = (item[0] + at - 1) as LogIndex;
        results.push({ index, replayed: false, ok: true, value: item[at] as JsonValue });
      }
  }
  return results;
}
