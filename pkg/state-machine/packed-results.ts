import type { JsonValue, LogIndex } from "../base/index.js";
import type { ApplyResult } from "../replication/ports/index.js";

/**
 * Encodes apply results for another thread, as one JSON array. A successful first execution, the
 * usual case, takes two elements: its log index and its value. Any other result stays an object.
 */
export function packResults(results: readonly ApplyResult[]): string {
  const items: unknown[] = [];
  for (const result of results) {
    if (result.ok && !result.replayed) items.push(result.index, result.value);
    else items.push(result);
  }
  return JSON.stringify(items);
}

export function unpackResults(packed: string): ApplyResult[] {
  const items = JSON.parse(packed) as readonly unknown[];
  const results: ApplyResult[] = [];
  for (let at = 0; at < items.length; at += 1) {
    const item = items[at] as LogIndex | ApplyResult;
    if (typeof item === "number") {
      at += 1;
      results.push({ index: item, replayed: false, ok: true, value: items[at] as JsonValue });
    } else results.push(item);
  }
  return results;
}
