import type { Key, RangeSeek, SearchIndex } from "../../../../storage/keyed-graph.ts";
import { orderOf } from "../../graph/written-entities.ts";
import { CYPHER_LIMITS } from "../../limits.ts";
import type { ExecutionState } from "../state.ts";
import { unwritten } from "./key-scan.ts";

/** Merges the pages of an index range with the transaction's writes, and keeps the index's order. */
export function withWritesInOrder(
  stored: Generator<readonly Key[], void>,
  index: SearchIndex,
  seek: RangeSeek,
  { writeSet, graph }: ExecutionState,
): Generator<readonly Key[], void> {
  const table = index.entity === "node" ? "nodes" : "edges";
  const written = writeSet[table];
  if (written.byKey.size === 0) return stored;
  const orderOfStored = (key: Key): string =>
    orderOf(index.properties.map((name) => graph.keyed[table].column(name).get(key)));
  return (function* () {
    const own = written.inRange(index, seek);
    let next = own.next().value;
    /** The written entities before a stored one; all that remain without one. */
    function* before(order: string | undefined): Generator<readonly Key[], void> {
      let page: Key[] = [];
      for (; next !== undefined; next = own.next().value) {
        if (order !== undefined && (seek.isDescending ? next.order <= order : next.order >= order))
          break;
        if (page.push(next.key) < CYPHER_LIMITS.firstPageSize) continue;
        yield page;
        page = [];
      }
      if (page.length > 0) yield page;
    }
    for (const page of stored) {
      const keys = unwritten(page, written);
      let at = 0;
      for (; next !== undefined && at < keys.length; at += 1) {
        yield* before(orderOfStored(keys[at] as Key));
        yield [keys[at] as Key];
      }
      yield keys.slice(at);
    }
    yield* before(undefined);
  })();
}
