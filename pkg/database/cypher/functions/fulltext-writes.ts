/** A transaction's own writes, as a full-text search needs them. */

import {
  type Analyzer,
  type DocumentTexts,
  termsOf,
  textsOf,
} from "../../../storage/fulltext/index.ts";
import type { FulltextIndex } from "../../../storage/keyed-graph.ts";
import type { ExecutionState } from "../executor/state.ts";
import type { EdgeEntry, NodeEntry } from "../graph/entries.ts";
import type { WriteSet } from "../graph/write-set.ts";
import { namesOf } from "../graph/written-entities.ts";

/** The written entities that may differ from what the index holds. */
export function* writtenDocuments(
  index: FulltextIndex,
  writeSet: WriteSet,
): Iterable<DocumentTexts> {
  const { entity, labels, properties } = index;
  const { byKey } = entity === "node" ? writeSet.nodes : writeSet.edges;
  for (const entry of byKey.values() as Iterable<NodeEntry | EdgeEntry>) {
    const { key, deleted, patch, value } = entry;
    const isRelabeled = "labels" in entry && labels.some((label) => entry.labels.has(label));
    if (key > 0 && !deleted && !isRelabeled && !properties.some((name) => patch.has(name)))
      continue;
    const isCovered = !deleted && namesOf(entry).some((name) => labels.includes(name));
    if (isCovered)
      yield { key, texts: properties.map((name) => textsOf(value.properties.get(name))) };
    else if (key > 0) yield { key, texts: [] };
  }
}

/** The estimated size of a string's cached terms. */
const CACHE_BYTES_PER_CHAR = 8;
const CACHE_BYTES_PER_TEXT = 100;
const CACHE_BYTES_MAX = 32 * 1024 * 1024;

const caches = new WeakMap<ExecutionState, Map<Analyzer, Analyzer>>();

/**
 * The analyzer for entities that the index lacks. A statement that searches in every row meets the
 * same ones each time, so from its second search on, their terms are cached in a part of its budget.
 */
export function overlayAnalyzer(analyzer: Analyzer, run: ExecutionState): Analyzer {
  const own = caches.get(run) ?? new Map<Analyzer, Analyzer>();
  caches.set(run, own);
  const cached = own.get(analyzer);
  if (cached === undefined) own.set(analyzer, caching(analyzer, run));
  return cached ?? analyzer;
}

function caching(analyzer: Analyzer, run: ExecutionState): Analyzer {
  const known = new Map<string, readonly string[]>();
  let free = Math.min(CACHE_BYTES_MAX, (run.context.memory?.queryBytesMax ?? Infinity) / 8);
  return {
    ...analyzer,
    analyze(text, onTerm): void {
      const bytes = CACHE_BYTES_PER_TEXT + CACHE_BYTES_PER_CHAR * text.length;
      if (bytes <= free && !known.has(text)) {
        run.memory.grow(bytes);
        free -= bytes;
        known.set(text, termsOf(analyzer, text));
      }
      const terms = known.get(text);
      if (terms === undefined) analyzer.analyze(text, onTerm);
      else for (const term of terms) onTerm(term);
    },
  };
}
