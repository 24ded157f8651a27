import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { generateGraph } from "../../../test/bench/support/query-dataset.ts";
import { STATEMENTS } from "../../../test/bench/support/query-statements.ts";
import { Session } from "../../../test/support/cypher/session.ts";
import { measure } from "../../../test/support/cypher/work.ts";
import { budgetLedger, ledgerBytes, sharedByteBudget } from "../../base/index.ts";
import { ReadCache } from "../../storage/cache/read-cache.ts";
import type { Operation } from "../../storage/index.ts";
import { KeyedLinks } from "../../storage/sqlite/graph/keyed-links.ts";
import { KeyedEdges, KeyedNodes } from "../../storage/sqlite/graph/keyed-records.ts";
import { CypherEngine } from "./index.ts";

const PEOPLE = 1_500;
/** A server's tuning for a million people, scaled down. */
const TUNING = { pageSize: 64, missesToCache: 2, missesToBuffer: 24, bufferBytes: 16 * PEOPLE };
const SCANS = STATEMENTS.filter(({ group }) => group === "scan").map(({ text }) => text);
const session = new Session(new CypherEngine());
const expected = new Map<string, readonly string[]>();
/** The size of a cache that holds everything, and the cost of filling it. */
const whole = { bytes: 0, cost: 0 };

/** @returns a function that returns the bytes in use */
function useCache(bytes: number): () => number {
  const ledger = budgetLedger(1);
  session.graph.endSnapshot(new ReadCache(sharedByteBudget(ledger, 0, bytes), TUNING));
  return () => ledgerBytes(ledger);
}

/** @returns the reads from the store, where a page counts as the single reads that cost as much */
function costOf(texts: readonly string[], snapshotsBetween = 0): number {
  const records = [KeyedNodes.prototype, KeyedEdges.prototype];
  const links = KeyedLinks.prototype;
  const pages = [...records.map((one) => vi.spyOn(one, "visit")), vi.spyOn(links, "page")];
  const singles = [
    ...records.map((one) => vi.spyOn(one, "record")),
    vi.spyOn(links, "read"),
    vi.spyOn(links, "between"),
  ];
  for (const text of texts) {
    const { rows } = measure(session, text);
    expect(rows).toEqual(expected.get(text) ?? rows);
    expected.set(text, rows);
    const { source } = session.graph;
    for (let count = 0; count <= snapshotsBetween; count += 1) {
      source.begin();
    }
  }
  const calls = (spies: readonly { mock: { calls: unknown[] } }[]): number =>
    spies.reduce((sum, { mock }) => sum + mock.calls.length, 0);
  const cost = TUNING.missesToBuffer * calls(pages) + calls(singles);
  vi.restoreAllMocks();
  return cost;
}

beforeAll(() => {
  const { people, cities, knows, livesIn } = generateGraph(PEOPLE);
  const nodes = (label: string, rows: readonly { id: number }[]): Operation[] =>
    rows.map((properties) => ({
      op: "put_node",
      id: label + properties.id,
      labels: [label],
      properties,
    }));
  const edges = (type: string, label: string, rows: typeof knows): Operation[] =>
    rows.map(({ source, target, since }, at) => {
      const ends = { from: `Person${source}`, to: label + target };
      return { op: "put_edge", id: type + at, type, ...ends, properties: { since } };
    });
  session.graph.apply([...nodes("Person", people), ...nodes("City", cities)]);
  session.graph.apply([...edges("KNOWS", "Person", knows), ...edges("LIVES_IN", "City", livesIn)]);
  // The first plans also sample the graph.
  useCache(2 ** 30);
  costOf(SCANS);
  const usedBytes = useCache(2 ** 30);
  whole.cost = costOf(SCANS);
  whole.bytes = usedBytes();
});

afterAll(() => session.graph.close());

it.each([
  { shortage: 0.05, snapshotsBetween: 0 },
  { shortage: 0.2, snapshotsBetween: 20 },
  { shortage: 0.5, snapshotsBetween: 0 },
])(
  "RC-4 statements in rotation read the store in proportion to the shortage: %o",
  ({ shortage, snapshotsBetween }) => {
    useCache((1 - shortage) * whole.bytes);
    costOf([...SCANS, ...SCANS], snapshotsBetween);
    expect(costOf(SCANS, snapshotsBetween)).toBeLessThan(1.5 * shortage * whole.cost);
  },
);

it("RC-4 a statement that fits displaces the others by its fifth execution", () => {
  useCache(0.6 * whole.bytes);
  const costs = SCANS.map((text) => {
    for (let run = 1; run < 5; run += 1) if (costOf([text]) === 0) return 0;
    return costOf([text]);
  });
  // A full cache builds no page of which a statement reads only a few keys.
  expect(Math.max(...costs)).toBeLessThan(whole.cost / 20);
});
