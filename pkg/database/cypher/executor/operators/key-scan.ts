import type { Key, KeyPage } from "../../../../storage/keyed-graph.ts";
import { groupingKey, isList, type Value } from "../../../../storage/values/index.ts";
import type { EdgeEntry, NodeEntry } from "../../graph/entries.ts";
import type { WrittenEntities } from "../../graph/written-entities.ts";
import { CYPHER_LIMITS } from "../../limits.ts";
import type { Seek, Variable } from "../../planner/plan.ts";
import type { Compiler, Evaluate } from "../compiler.ts";
import { END, flatMap, type Operator, PAUSE, ROW } from "../cursor.ts";
import type { ExecutionState } from "../state.ts";

/** Keys, a page at a time. */
export type Pages = Iterator<readonly Key[], void>;

const PAGE_GROWTH = 4;

/** The pages of a scan of the snapshot. They start small and grow, so that a statement that stops early reads little. */
export function* paged<C>(
  fetch: (after: C | undefined, limit: number) => KeyPage<C>,
): Generator<readonly Key[], void> {
  let limit: number = CYPHER_LIMITS.firstPageSize;
  let page = fetch(undefined, limit);
  yield page.keys;
  while (page.after !== undefined) {
    limit = Math.min(PAGE_GROWTH * limit, CYPHER_LIMITS.pageSize);
    page = fetch(page.after, limit);
    yield page.keys;
  }
}

/**
 * Merges a scan with the transaction's writes: an entity that it has written is left out of the
 * snapshot's pages, and comes last if it is among `own`.
 */
export function withWrites(
  stored: Generator<readonly Key[], void>,
  written: WrittenEntities<NodeEntry> | WrittenEntities<EdgeEntry>,
  own: () => Iterable<Key>,
): Generator<readonly Key[], void> {
  if (written.byKey.size === 0) return stored;
  return (function* () {
    for (const keys of stored) yield unwritten(keys, written);
    yield* inPages(own());
  })();
}

export function unwritten(
  keys: readonly Key[],
  written: WrittenEntities<NodeEntry> | WrittenEntities<EdgeEntry>,
): readonly Key[] {
  if (written.storedCount === 0) return keys;
  const kept = keys.filter((key) => !written.byKey.has(key));
  written.probes += keys.length - kept.length;
  return kept;
}

/** Takes keys as they are needed, so that a statement that stops early visits few. */
export function* inPages(keys: Iterable<Key>): Generator<readonly Key[], void> {
  let page: Key[] = [];
  let size: number = CYPHER_LIMITS.firstPageSize;
  for (const key of keys) {
    if (page.push(key) < size) continue;
    yield page;
    page = [];
    size = CYPHER_LIMITS.pageSize;
  }
  yield page;
}

/** For each input row, binds a variable to each key of some pages. */
export function keyScan(
  { slot }: Variable,
  pagesOf: (run: ExecutionState) => Pages | undefined,
): Operator {
  return (input, run) => {
    const { row } = run;
    let pages: Pages | undefined;
    let keys: readonly Key[] = [];
    let at = 0;
    const start = (): boolean => {
      pages = pagesOf(run);
      at = keys.length;
      return pages !== undefined;
    };
    return flatMap(input, start, () => {
      for (;;) {
        if (run.isDue()) return PAUSE;
        if (at < keys.length) {
          row[slot] = keys[at++] as Key;
          run.writeSet.hits += 1;
          return ROW;
        }
        const page = (pages as Pages).next();
        if (page.done) return END;
        keys = page.value;
        at = 0;
      }
    });
  };
}

/** Chains scans, and yields each key only the first time. */
export function* distinctKeys(
  scans: Iterable<Iterable<readonly Key[]>>,
  run: ExecutionState,
): Generator<readonly Key[], void> {
  const seen = new Set<Key>();
  for (const pages of scans) {
    for (const keys of pages) {
      run.memory.check(KEY_BYTES * seen.size);
      yield keys.filter((key) => !seen.has(key) && seen.add(key));
    }
  }
}

/** An entry of a set or map of keys. */
export const KEY_BYTES = 40;

/** The current value of any of a step's seeks. */
export type SeekValue = (seek: Seek, run: ExecutionState) => Value;

export function compileSeekValues(seeks: readonly Seek[], c: Compiler): SeekValue {
  const evaluates = new Map(seeks.map(({ value }) => [value, c.expression(value)]));
  return ({ value }, run) => (evaluates.get(value) as Evaluate)(run.row, run);
}

/** The distinct values that a seek asks for. */
export function soughtValues({ how }: Seek, value: Value): readonly Value[] {
  if (how !== "one-of" || !isList(value)) return [value];
  return value.length < 2
    ? value
    : [...new Map(value.map((one) => [groupingKey(one), one])).values()];
}
