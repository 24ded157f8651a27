import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { openQueryFixture, type QueryFixture } from "../../../../test/support/query-fixture.ts";

let folder: string;
let fixture: QueryFixture;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "csv-position-"));
  writeFileSync(join(folder, "a.csv"), 'name\nAda\n\n"B\no"\nCy\n');
  writeFileSync(join(folder, "b.csv"), "x\n");
  const dates = Array.from(
    { length: 300 },
    (_, k) => `${k},${k === 3 ? "15/03/2024" : "2024-03-15"}`,
  );
  writeFileSync(join(folder, "dates.csv"), `k,d\n${dates.join("\n")}\n`);
  writeFileSync(join(folder, "valid.csv"), "k,d\n1,2024-03-15\n");
  fixture = await openQueryFixture({ importDir: folder });
  await fixture.rows("UNWIND range(0, 299) AS k CREATE (:Key {k: k})-[:TO]->(:Target {k: k})");
});

afterAll(async () => {
  await fixture.close();
  rmSync(folder, { recursive: true });
});

const LOAD = "LOAD CSV WITH HEADERS FROM 'file:///a.csv' AS row";
const LOAD_OTHER = "LOAD CSV FROM 'file:///b.csv' AS other";

it.each<[string, (number | null)[]]>([
  [`${LOAD} RETURN linenumber()`, [2, 4, 6]],
  [`${LOAD} WITH row.name AS name ORDER BY name DESC RETURN linenumber()`, [6, 4, 2]],
  [`${LOAD} WITH row WHERE linenumber() > 2 RETURN min(linenumber())`, [4]],
  [`${LOAD} CREATE (n:Line {at: linenumber()}) RETURN n.at`, [2, 4, 6]],
  [`${LOAD} MERGE (n:Merged {at: linenumber()}) RETURN n.at`, [2, 4, 6]],
  [`${LOAD} CALL { RETURN linenumber() AS line } RETURN line`, [2, 4, 6]],
  [
    `${LOAD} CALL { CREATE (n {at: linenumber()}) RETURN n } IN TRANSACTIONS RETURN n.at`,
    [2, 4, 6],
  ],
  [`${LOAD} CALL { ${LOAD_OTHER} RETURN other } RETURN linenumber()`, [2, 4, 6]],
  [`${LOAD} ${LOAD_OTHER} RETURN linenumber()`, [1, 1, 1]],
  [`${LOAD} WITH count(*) AS rows RETURN linenumber()`, [null]],
  [`${LOAD_OTHER} RETURN linenumber() AS n UNION ALL RETURN linenumber() AS n`, [1, null]],
  ["RETURN linenumber()", [null]],
  ["RETURN file()", [null]],
])("%s", async (query, expected) => {
  expect((await fixture.rows(query)).flat()).toEqual(expected);
});

it("file() returns the absolute path", async () => {
  expect(await fixture.rows(`${LOAD} RETURN DISTINCT file()`)).toEqual([[join(folder, "a.csv")]]);
});

const DATES = "LOAD CSV WITH HEADERS FROM 'file:///dates.csv' AS r";
const messageOf = (query: string): Promise<string> =>
  fixture.rows(query).then(
    () => "no error",
    (error: Error) => error.message,
  );

it.each([
  `${DATES} RETURN date(r.d)`,
  `${DATES} CREATE (:P {d: date(r.d)})`,
  `${DATES} MERGE (:P {d: date(r.d)})`,
  `${DATES} CREATE (p:P) SET p.d = date(r.d)`,
  `${DATES} WITH r.d AS d ORDER BY d DESC CREATE (:P {d: date(d)})`,
  `${DATES} WITH r WHERE date(r.d).year > 0 RETURN count(*)`,
  `${DATES} RETURN max(date(r.d))`,
  `${DATES} FOREACH (d IN [r.d] | CREATE (:P {d: date(d)}))`,
  `${DATES} MATCH (n:Key {k: toInteger(r.k)}) CREATE (n)-[:ON {d: date(r.d)}]->(n)`,
  `${DATES} MATCH (:Key)-[:TO]->(t:Target) WHERE t.k < 2 SET t.d = date(r.d)`,
  `${DATES} CALL (r) { CREATE (:P {d: date(r.d)}) } IN TRANSACTIONS OF 3 ROWS`,
  `${DATES} CALL apoc.cypher.run('RETURN date($d)', {d: r.d}) YIELD value RETURN value`,
  `CALL { ${DATES} CREATE (:P {d: date(r.d)}) }`,
  `UNWIND ['dates', 'valid'] AS name LOAD CSV WITH HEADERS FROM 'file:///' + name + '.csv' AS r
    CREATE (:P {d: date(r.d)})`,
])("an error names the record: %s", async (query) => {
  // The second execution uses the cached plan.
  for (let execution = 0; execution < 2; execution += 1) {
    const message = await messageOf(query);
    expect(message.match(/\(in the record at .*?\)/g), message).toEqual([
      `(in the record at line 5 of ${join(folder, "dates.csv")})`,
    ]);
    expect(message).toMatch(/\(line \d, column \d+/);
  }
});

it.each([
  `${DATES} WITH min(r.d) AS d RETURN date(d)`,
  `${DATES} CREATE (:P) WITH min(r.d) AS d RETURN date(d)`,
  `CALL { ${DATES} CREATE (:P) RETURN r } CREATE (:P {d: date(r.d)})`,
  `UNWIND ['2024-03-15', 'x'] AS d WITH date(d) AS day ${DATES} CREATE (:P {day: day})`,
])("an error without a current record names none: %s", async (query) => {
  const message = await messageOf(query);
  expect(message).toMatch(/\(line \d, column \d+/);
  expect(message).not.toContain("in the record");
});
