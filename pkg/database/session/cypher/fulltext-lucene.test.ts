import { describe, expect, it, onTestFinished } from "vitest";
import { requires } from "../../../../test/harness/prerequisites.ts";
import { FIELDS, TextGenerator } from "../../../../test/support/fulltext/generator.ts";
import { type Hits, luceneHits } from "../../../../test/support/fulltext/lucene.ts";
import { repeated, scaled } from "../../../../test/support/lane-sampling.ts";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";

const SEARCH =
  "CALL db.index.fulltext.queryNodes('texts', $query) YIELD node, score RETURN node.at, score";
const TOLERANCE = 1e-4;
/**
 * If a fuzzy term and another clause match the same word, Lucene's score depends on the order of a
 * hash table, and differs between runs. Ours must then be one of Lucene's.
 */
const HASH_SEEDS = 12;

function differenceOf(actual: Hits | null, expected: Hits | null): string | undefined {
  if (actual === null || expected === null)
    return actual === expected ? undefined : `only ${actual ? "Lucene rejects" : "we reject"} it`;
  if (actual.length !== expected.length) return `${actual.length} hits, not ${expected.length}`;
  const scores = new Map(actual);
  const wrong = expected.find(
    ([at, score]) => !(Math.abs(score - (scores.get(at) ?? NaN)) <= TOLERANCE),
  );
  if (wrong !== undefined) return `${wrong[0]} scores ${scores.get(wrong[0])}, not ${wrong[1]}`;
  const isSorted = actual.every(([, score], at) => score <= (actual[at - 1]?.[1] ?? Infinity));
  return isSorted ? undefined : "the hits are not sorted";
}

describe("full-text search", requires("lucene"), () => {
  it.each([
    ["standard-no-stop-words", scaled(repeated(120, 250), 1_000)],
    ["english", scaled(125, 500)],
    ["cjk", scaled(125, 500)],
  ])("FT-1 with %s, %i queries have Lucene's hits and scores", async (analyzer, count) => {
    const generator = new TextGenerator(analyzer.length);
    const documents = Array.from({ length: 200 }, () => generator.document());
    const queries = Array.from({ length: count }, () => generator.query());
    let expected = luceneHits({ analyzer, fields: FIELDS }, documents, queries);
    expect(expected.filter((hits) => hits?.length).length).toBeGreaterThan(count / 2);
    expect(expected).toContain(null);

    const node = await openQueryFixture();
    onTestFinished(() => node.close());
    const rows = documents.map((document, at) => ({ ...document, at }));
    await node.rows("UNWIND $rows AS row CREATE (n:Text) SET n = row", { rows });
    await node.rows(
      `CREATE FULLTEXT INDEX texts FOR (n:Text) ON EACH [n.title, n.body, n.tag]
       OPTIONS {indexConfig: {\`fulltext.analyzer\`: $analyzer}}`,
      { analyzer },
    );
    let pending: { readonly query: string; readonly hits: Hits | null }[] = [];
    for (const query of queries) {
      const hits = await node.rows(SEARCH, { query }).catch((error: Error) => {
        if (!error.message.includes("ParseException")) throw error;
        return null;
      });
      pending.push({ query, hits: hits as Hits | null });
    }
    for (let seed = 1; ; seed += 1) {
      const differences = pending.map(({ hits }, at) => differenceOf(hits, expected[at] ?? null));
      pending = pending.filter((_, at) => differences[at] !== undefined);
      const texts = pending.map(({ query }) => query);
      if (seed === HASH_SEEDS || texts.length === 0 || !texts.every((text) => text.includes("~"))) {
        expect(texts, differences.filter(Boolean).join("; ")).toEqual([]);
        return;
      }
      expected = luceneHits({ analyzer, fields: FIELDS }, documents, texts, seed);
    }
  });
});
