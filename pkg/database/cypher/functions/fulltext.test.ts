import { afterAll, describe, expect, it, vi } from "vitest";
import { Session } from "../../../../test/support/cypher/session.ts";
import { TestGraph } from "../../../../test/support/cypher/test-graph.ts";
import { byteBudget } from "../../../base/index.ts";
import { parseQuery, search } from "../../../storage/fulltext/index.ts";
import type { FulltextIndex } from "../../../storage/keyed-graph.ts";
import { CypherEngine } from "../index.ts";

const DOCUMENTS = 12_000;
const graph = new TestGraph();
graph.apply([
  {
    op: "create_schema",
    name: "i",
    type: "index",
    indexType: "fulltext",
    label: "A",
    properties: ["p"],
  },
  ...Array.from({ length: DOCUMENTS }, (_, at) => ({
    op: "put_node" as const,
    id: `n${at}`,
    labels: ["A"],
    properties: { p: `common word${at} common ${at === 0 ? "abbabaaabbbaabab".repeat(15) : ""}` },
  })),
]);
afterAll(() => graph.close());

const WIDE = ["*", "w*", "*d*", "comon~", "/w.*/", "[a TO z]", '"common common"~2', "*:*"];

function start(text: string, checkCancelled = (): void => {}) {
  const { postings, properties, analyzer } = graph.source.keyed.fulltext("i") as FulltextIndex;
  const query = parseQuery(text, properties, analyzer) ?? expect.unreachable();
  const memory = { bytes: 0 };
  const grow = (bytes: number): void => {
    memory.bytes += bytes;
  };
  const hits = search(
    query,
    { source: postings, fieldCount: 1, analyzer, written: [] },
    {
      grow,
      shrink: (bytes) => grow(-bytes),
      checkCancelled,
    },
  );
  return { hits, memory };
}

describe.each(WIDE)("FT-5 the search %s", (text) => {
  const count = (queryBytesMax: number, rows: number) =>
    new Session(new CypherEngine(), graph, {
      memory: { queryBytesMax, total: byteBudget(Infinity) },
    }).run(`UNWIND range(1, ${rows}) AS i
      CALL db.index.fulltext.queryNodes('i', '${text}', {limit: 1}) YIELD node RETURN count(*)`);

  it("fails at the statement's memory budget, and releases its memory for the next row", () => {
    expect(() => count(100_000, 1)).toThrow("NORNICDB_QUERY_MEMORY_BYTES");
    expect(count(1_500_000, 9).rows).toEqual([[9]]);
  });

  it("pauses before its first hit, and can be abandoned there", () => {
    const { hits, memory } = start(text);
    expect(hits.next().value).toBeNull();
    hits.return();
    expect(memory.bytes).toBe(0);
    // An open SQLite statement would make the connection refuse this write.
    graph.apply([]);
  });
});

it.each(["*x", "nothing~"])("FT-5 %s pauses regularly while it finds nothing", (text) => {
  const steps = [...start(text).hits];
  expect(steps.length).toBeGreaterThan(DOCUMENTS / 2_500);
  expect(new Set(steps)).toEqual(new Set([null]));
});

it("FT-5 matching a phrase can be cancelled", () => {
  const cancel = vi.fn(() => expect.unreachable("cancelled"));
  const { hits, memory } = start('"common common"~2', cancel);
  expect(() => [...hits]).toThrow("cancelled");
  expect(memory.bytes).toBe(0);
});

it("FT-5 rejects a regular expression whose automaton grows too large", () => {
  expect(() => [...start("/(.*a.{0,99}b.{0,99}){99}/").hits]).toThrow("too complex");
});
