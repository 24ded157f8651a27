import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { EngineFixture, seededChoice } from "../../../../test/support/sql/engine-fixture.ts";

const ROWS = 12;
let engine: EngineFixture;
beforeAll(async () => {
  engine = await EngineFixture.open();
  engine.run(
    "CREATE TABLE t (id int PRIMARY KEY)",
    `INSERT INTO t SELECT generate_series(1, ${ROWS})`,
    "CREATE TABLE big (id int PRIMARY KEY, v int)",
    "INSERT INTO big SELECT g, g FROM generate_series(1, 2000) g",
    "CREATE VIEW grouped AS SELECT id, count(*) AS n FROM big GROUP BY id",
  );
});
afterEach(() => {
  engine.watch = () => {};
});
afterAll(() => engine.close());

function countWatches(text: string): number {
  let count = 0;
  engine.watch = () => {
    count += 1;
  };
  const { error } = engine.execute(text);
  expect(error, text).toBeUndefined();
  return count;
}

describe("cancellation", () => {
  const endless = "generate_series(1, 1000000000000)";
  it.each([
    `WITH x AS MATERIALIZED (SELECT id FROM big LIMIT 1000) SELECT count(*) FROM x a, x b, x c
       WHERE a.id < b.id AND b.id < c.id AND c.id < a.id`,
    `SELECT count(*) FROM ${endless} g WHERE g < 0`,
    `SELECT count(*) FROM t LEFT JOIN ${endless} g ON g < 0`,
    `SELECT count(*) FROM ${endless} g FULL JOIN (SELECT 1 WHERE false) e ON g < 0 WHERE g < 0`,
    `SELECT count(*) FROM t LEFT JOIN (${endless} g LEFT JOIN t u ON false) ON g < 0`,
    `SELECT count(*) FROM ${endless} g RIGHT JOIN t ON g < 0`,
    `SELECT count(*) FROM t RIGHT JOIN ${endless} g ON false WHERE g < 0`,
    `SELECT count(*) FROM ${endless} g LEFT JOIN t u ON false RIGHT JOIN t ON g < 0`,
    `SELECT 1 WHERE EXISTS (SELECT FROM ${endless} g WHERE g < 0)`,
    "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n FROM r) SELECT n FROM r WHERE n < 0",
    `SELECT max(id) OVER (ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING EXCLUDE CURRENT ROW)
       FROM generate_series(1, 1000) id`,
  ])("ends %s", (text) => {
    const canceled = new Error("canceled");
    let count = 0;
    engine.watch = () => {
      count += 1;
      if (count > 1_500) throw canceled;
    };
    expect(engine.execute(text).error).toBe(canceled);
  });

  const list = Array.from({ length: ROWS }, (_, at) => at + 1);
  /** Each has the column `id` with the values 1 to `ROWS`, and a column `one`. */
  const SOURCES = [
    "stored",
    "inlined",
    "counted",
    "(SELECT 1 AS one, id FROM t)",
    "(SELECT 1 AS one, id FROM t ORDER BY id LIMIT 100)",
    "(SELECT DISTINCT 1 AS one, id FROM t)",
    "(SELECT 1 AS one, id FROM t GROUP BY id)",
    "(SELECT 1 AS one, id FROM t UNION ALL SELECT 1, id FROM t WHERE false)",
    `(SELECT * FROM (VALUES ${list.map((id) => `(1, ${id})`)}) v(one, id))`,
    `(SELECT 1 AS one, id FROM generate_series(1, ${ROWS}) id)`,
    `(SELECT 1 AS one, id FROM unnest(ARRAY[${list}]) id)`,
    `LATERAL (SELECT 1 AS one, id FROM t)`,
  ];
  // The cast gives `one` an affinity, which makes it subject to SQLite's constant propagation.
  const WITH = `WITH RECURSIVE stored AS MATERIALIZED (SELECT date_part('day', date '2024-01-01') AS one, id FROM t),
    inlined AS NOT MATERIALIZED (SELECT 1 AS one, id FROM t),
    counted(one, id) AS (SELECT 1, 1 UNION ALL SELECT 1, id + 1 FROM counted WHERE id < ${ROWS})`;

  it.each([1, 2])("reaches a cancellation point in every nested loop (seed %i)", (seed) => {
    const pick = seededChoice(seed);
    // No index can serve this condition, and no combination of rows meets it.
    const never = "a.id + b.id + c.id < 0";
    for (let round = 0; round < 100; round += 1) {
      const [a, b, c] = ["a", "b", "c"].map((name) => `${pick(...SOURCES)} ${name}`);
      const fixed = pick("true", "a.one = 1 AND b.one = 1 AND c.one = 1");
      const join = pick("JOIN", "LEFT JOIN");
      const body = pick(
        `${a}, ${b}, ${c} WHERE ${fixed} AND ${never}`,
        `${a} ${join} ${b} ON true ${join} ${c} ON ${fixed} AND ${never}`,
        `${a} JOIN ${b} USING (one) ${pick("RIGHT", "FULL")} JOIN t c ON ${never}`,
        `${a} WHERE EXISTS (SELECT FROM ${b}, ${c} WHERE ${fixed} AND ${never})`,
        `stored a LEFT JOIN (stored b CROSS JOIN counted c) ON ${fixed} AND ${never}`,
        `(SELECT a.id + b.id + c.id AS sum, a.one FROM ${a}, ${b}, ${c}) s WHERE one = 1 AND sum < 0`,
      );
      expect(countWatches(`${WITH} SELECT count(*) FROM ${body}`), body).toBeGreaterThan(ROWS ** 3);
    }
  });

  it("reaches cancellation points while it builds a write set or validates rows", () => {
    const reading = countWatches("SELECT * FROM big");
    expect(countWatches("DELETE FROM big")).toBeGreaterThan(reading + 10);
    expect(countWatches("ALTER TABLE big ALTER v SET NOT NULL")).toBeGreaterThan(10);
  });

  it("does not evaluate a column for the sake of a cancellation point", () => {
    const text = "SELECT q FROM (SELECT 2 / (id - 1) AS q, id FROM t) s WHERE id = 3";
    expect(engine.run(text)).toEqual(["1"]);
  });
});

describe("index use", () => {
  const BY_KEY = [
    "SELECT * FROM big a JOIN big b ON b.id = a.v WHERE a.id = 7",
    "SELECT * FROM big a, big b WHERE a.id IN (7, 8) AND b.id = a.id",
    "SELECT * FROM (SELECT * FROM big) s WHERE id = 7",
    "UPDATE big SET v = 0 FROM t WHERE t.id = 7 AND big.id = t.id",
  ];

  it("adds no cancellation point to a statement by key", () => {
    expect(countWatches("SELECT * FROM big WHERE id = 7")).toBe(1);
  });

  it.each([...BY_KEY, "SELECT * FROM grouped WHERE id = 7"])("%s", (text) => {
    expect(countWatches(text)).toBeLessThan(20);
  });

  it("holds with uncommitted rows", () => {
    engine.keep(engine.execute("INSERT INTO big VALUES (0, 0)").writeSet);
    for (const text of BY_KEY) expect(countWatches(text), text).toBeLessThan(40);
  });
});
