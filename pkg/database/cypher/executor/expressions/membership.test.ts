import { expect, it } from "vitest";
import { having, rows } from "../../../../../test/support/cypher/results.ts";
import { seededRandom } from "../../../../simulation/index.ts";

const VALUES =
  `null; 0; -0.0; 1; 1.0; 1.5; 0.0 / 0.0; 9007199254740993; 9007199254740992; 9007199254740992.0;
  true; false; ''; '1'; '\\u0001s'; []; [1]; [1.0]; [null]; [1, null]; [2, null]; [1, 2]; [0.0 / 0.0]; {}; {k: 1};
  {k: null}; date('2020-01-01'); datetime('2020-01-01T01:00+01:00'); datetime('2020-01-01T00:00Z');
  duration('P1D'); duration('PT24H'); point({x: 0, y: 0}); point({x: -0.0, y: 0}); a; b; r; p; [a]`.split(
    ";",
  );

const session = having("CREATE (:A)-[:R]->(:B)");

it.each([1, 2, 3, 4, 5, 6, 7, 8])("IN on a hashed list equals any() with =, seed %i", (seed) => {
  const random = seededRandom(seed);
  const items = VALUES.filter(() => random.chance(1, 2));
  const test = (value: string): string[] =>
    [`${value} IN l`, `any(item IN l WHERE ${value} = item)`].map((predicate) =>
      rows(
        session,
        `MATCH p = (a)-[r]->(b) WITH *, [${items}] AS l
         UNWIND [1, 2] AS pass UNWIND [${VALUES}] AS x RETURN ${predicate}`,
      ).join(),
    );
  for (const value of ["x", "a", "b", "r"]) {
    const [hashed, searched] = test(value);
    expect(hashed, value).toBe(searched);
  }
});

it("IN evaluates its list again when a variable or the graph has changed", () => {
  const own = having("CREATE (:N {l: [0]})");
  expect(rows(own, "UNWIND [1, 2, 1] AS i RETURN 2 IN range(0, i)")).toEqual([
    "false",
    "true",
    "false",
  ]);
  const text = `MATCH (n:N) UNWIND [1, 1, 2, 2] AS i
    CALL (n, i) { WITH n, i WHERE NOT i IN n.l SET n.l = n.l + i } RETURN DISTINCT n.l`;
  expect(rows(own, text)).toEqual(["[0, 1, 2]"]);
  const random = "UNWIND range(1, 50) AS i RETURN DISTINCT true IN [rand() < 0.5]";
  expect(rows(own, random)).toHaveLength(2);
});
