import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { Session } from "../../../../test/support/cypher/session.ts";
import {
  allRows,
  openQueryFixture,
  type QueryFixture,
} from "../../../../test/support/query-fixture.ts";
import { APOC_PROCEDURES } from "../../cypher/apoc/procedures.ts";
import { CypherEngine } from "../../cypher/index.ts";

let fixture: QueryFixture;
beforeAll(async () => {
  fixture = await openQueryFixture();
  for (const rule of ["u.k IS UNIQUE", "u.k IS NOT NULL", "u.k IS :: INTEGER"])
    await fixture.rows(`CREATE CONSTRAINT FOR (u:U) REQUIRE ${rule}`);
});
beforeEach(async () => {
  await fixture.rows("MATCH (n) DETACH DELETE n");
  await fixture.rows("CREATE (:Job {k: 0}), (:U {k: 1})");
});
afterAll(() => fixture.close());

const keys = async () => (await fixture.rows("MATCH (n) RETURN n.k ORDER BY n.k")).flat();
const ITERATE = "CALL apoc.periodic.iterate('RETURN 1 AS i', 'CREATE ({k: 5})', {}) YIELD total";

describe.each([
  ITERATE,
  `CALL () { ${ITERATE} RETURN total }`,
  "CALL apoc.periodic.commit('CREATE ({k: 5}) RETURN 0 LIMIT 1') YIELD updates",
  "CALL () { CREATE ({k: 5}) } IN TRANSACTIONS",
])("%s", (call) => {
  it("does not commit the writes of its caller", async () => {
    const text = `MATCH (n:Job) DELETE n WITH count(*) AS c ${call} RETURN 1 / (c - $d)`;
    await expect(fixture.rows(text, { d: 1 })).rejects.toThrow("division by zero");
    expect(await keys()).toEqual([0, 1]);
    await fixture.rows(text, { d: 0 });
    expect(await keys()).toEqual([1, 5]);
  });

  it("stays committed if a later clause violates a constraint, whose error is reported", async () => {
    await expect(
      fixture.rows(`${call} WITH count(*) AS c CREATE (:U {k: 1})`),
    ).rejects.toMatchObject({
      code: "CONSTRAINT_VIOLATED",
      outcome: "partial",
      message: expect.stringContaining("have the same k"),
    });
    expect(await keys()).toEqual([0, 1, 5]);
  });
});

it("a violation after batches that wrote nothing is the constraint's error", async () => {
  const text = "CALL () { MATCH (n:No) DELETE n } IN TRANSACTIONS CREATE (:U {k: 1})";
  await expect(fixture.rows(text)).rejects.toMatchObject({
    code: "CONSTRAINT_VIOLATED",
    outcome: "not_applied",
  });
});

describe("a batch that violates a constraint fails alone", () => {
  // A stored value, an earlier batch's, its own, a missing one and a wrong type; then a failed batch's.
  const list = [2, 3, 4, 1, 5, 2, 6, 6, 7, null, 8, "x", 4, 6];
  const text = `CALL apoc.periodic.iterate('UNWIND $list AS k RETURN k', 'CREATE (:U {k: k})',
    {batchSize: 2, params: {list: $list}}) YIELD failedBatches RETURN failedBatches`;

  it.each(["", "MATCH (n:Job) SET n.seen = true WITH n"])(
    "in autocommit mode %s",
    async (write) => {
      expect(await fixture.rows(`${write} ${text}`, { list })).toEqual([[5]]);
      expect(await keys()).toEqual([0, 1, 2, 3, 4, 6]);
    },
  );

  it("in an explicit transaction", async () => {
    const transaction = await fixture.queries.begin({});
    const result = await transaction.run(text, { list }, { kind: "json", jsonFormat: "readable" });
    expect(await allRows(result)).toEqual([[5]]);
    await transaction.commit();
    expect(await keys()).toEqual([0, 1, 2, 3, 4, 6]);
  });
});

it.each([
  [false, `UNWIND [1, 2, 3] AS i ${ITERATE}`, "call the procedure directly, in autocommit mode"],
  [true, `CREATE (a), (b) WITH a ${ITERATE}`, "run the write as a separate statement"],
  [false, "CREATE (), (), ()", "IN TRANSACTIONS, in autocommit mode"],
])(
  "the limit of changes names a remedy that works (autocommit: %s): %s",
  (commitsBatches, text, advice) => {
    const session = new Session(new CypherEngine({ procedures: APOC_PROCEDURES }), undefined, {
      changesMax: 2,
      commitsBatches,
    });
    expect(() => session.run(`${text} RETURN 1`)).toThrow(advice);
  },
);
