import { describe, expect, it } from "vitest";
import { RULE_NAMES } from "../../../pkg/database/cypher/index.ts";
import { CACHES } from "../cypher/test-graph.ts";
import { runsOf } from "../lane-sampling.ts";
import { check, QUERIES_PER_SEED } from "./check.ts";
import { findDifference, rowCountOf } from "./compare.ts";
import { ENGINE_BUGS } from "./engine-bugs.ts";
import { openEngineSubject } from "./engine-subject.ts";
import { FEATURES, type Feature } from "./generator/source.ts";
import { PLANTED_BUGS } from "./planted-bugs.ts";
import { generateScenario } from "./scenario.ts";
import { openSqliteSubject } from "./sqlite-subject.ts";
import type { Subject } from "./subject.ts";

function parseFeatures(list: string | undefined): readonly Feature[] {
  if (list === undefined || list === "all") return FEATURES;
  return list
    .split(",")
    .filter(Boolean)
    .map((name) => {
      const feature = FEATURES.find((known) => known === name);
      if (feature) return feature;
      throw new Error(
        `CYPHER_FEATURES: unknown feature ${name}; use ${FEATURES.join(", ")} or all`,
      );
    });
}

function integerFrom(variable: string, fallback: number): number {
  const text = process.env[variable] ?? String(fallback);
  if (!/^\d+$/.test(text)) throw new Error(`${variable} must be a non-negative integer`);
  return Number(text);
}

/**
 * One seed in eight goes through sessions on a node. The others vary the cache, the statistics and
 * the optimizer: all rules, all but one, or none.
 */
function openVaried(seed: number): Promise<Subject> {
  if (seed % 8 === 0) return openSqliteSubject();
  const oneOff = RULE_NAMES.map((rule) => [rule]);
  const disabledRules =
    seed % 2 === 0 ? [] : [...oneOff, RULE_NAMES][(seed >> 1) % (oneOff.length + 1)]!;
  const cache = [CACHES.on, CACHES.off, CACHES.tiny, CACHES.on, CACHES.tiny][seed % 5]!;
  return openEngineSubject({ cache, disabledRules, ...(seed % 7 > 1 && { statisticsSeed: seed }) });
}

it("the engine agrees with the reference on generated queries", async () => {
  const failures = await check({
    open: openVaried,
    seed: integerFrom("CYPHER_SEED", 1),
    queries: integerFrom("CYPHER_QUERIES", runsOf(48) * QUERIES_PER_SEED),
    features: parseFeatures(process.env.CYPHER_FEATURES),
    failuresMax: 3,
  });
  if (failures.length > 0) expect.fail(failures.join("\n\n"));
});

describe("the generator", () => {
  const CONSTRUCTS = [
    /OPTIONAL MATCH/,
    /\), \(/,
    /\[\w*(:[\w|]+)?\*/,
    /\) \(\(/,
    /shortestPath/,
    /allShortestPaths/,
    /EXISTS \{/,
    /COUNT \{/,
    /CASE/,
    /STARTS WITH/,
    /WITH \*/,
    /WITH DISTINCT/,
    /collect\(/,
    /UNWIND/,
    /ORDER BY .* LIMIT/,
    /UNION/,
    /hop\d <> hop\d/,
    /4 \/ \(/,
    /SHORTEST \d/,
    /GROUP/,
    /REPEATABLE ELEMENTS/,
    /^ORDER BY/m,
  ];

  it("produces queries that return rows, for every construct", () => {
    const reads = [1, 2, 3, 4, 5]
      .flatMap((seed) => generateScenario(seed, QUERIES_PER_SEED, FEATURES).steps)
      .flatMap((step) => (step.kind === "read" ? [step] : []));
    const withRows = (min: number) =>
      reads.filter(({ expected }) => expected.inputRows > 0 && rowCountOf(expected) >= min);
    expect(withRows(1).length / reads.length).toBeGreaterThan(0.6);
    expect(withRows(2).length / reads.length).toBeGreaterThan(0.3);
    const texts = withRows(1).map(({ text }) => text);
    expect(CONSTRUCTS.filter((construct) => !texts.some((text) => construct.test(text)))).toEqual(
      [],
    );
  });

  it("generates a prefix of a scenario from the same seed", () => {
    const { steps } = generateScenario(7, 10, FEATURES);
    expect(generateScenario(7, 20, FEATURES).steps.slice(0, steps.length)).toEqual(steps);
  });
});

describe("the comparison", () => {
  const ties = [[["a"], ["b"]], [["c"], ["d"], ["e"]], [["f"]]];
  const columns = [{ name: "x", unordered: false }];
  const accepts = (rows: string) =>
    findDifference(
      { columns, ties, skip: 1, limit: 3, inputRows: 6 },
      { columns: ["x"], rows: [...rows].map((cell) => [cell]) },
    ) === undefined;

  it("accepts any choice among ties at SKIP and LIMIT", () => {
    expect(["acd", "bcd", "bec"].filter((rows) => !accepts(rows))).toEqual([]);
  });

  it("rejects missing, extra, repeated and misplaced rows", () => {
    expect(["ac", "acde", "acc", "cad", "abc", "acf"].filter(accepts)).toEqual([]);
  });
});

describe("planted bugs", () => {
  /** Where the search starts for the bugs that the first seeds miss. */
  const SEEDS = {
    "a filter is moved in front of a limit": 17,
    "a range excludes its upper bound": 5,
  };

  it.each(Object.entries(ENGINE_BUGS))("detects that %s", async (name, plant) => {
    plant();
    const open = () => openEngineSubject({ cache: CACHES.on });
    const [failure] = await check({
      open,
      seed: SEEDS[name] ?? 1,
      queries: 4800,
      features: FEATURES,
      failuresMax: 1,
    });
    expect(failure).toMatch(/^CYPHER_SEED=/);
  });

  it.each(Object.entries(PLANTED_BUGS))("detects that %s", async (name, plant) => {
    const open = async () => plant(await openSqliteSubject());
    const [failure] = await check({
      open,
      seed: SEEDS[name] ?? 1,
      queries: 2000,
      features: [],
      failuresMax: 1,
    });
    // A wrong result, not a query that the bug has made invalid.
    expect(failure).toMatch(/^CYPHER_SEED=.*: (expected \d+ rows|row \d+ is not expected)/);
  });
});
