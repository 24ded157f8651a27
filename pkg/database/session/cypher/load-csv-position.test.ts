import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { openQueryFixture, type QueryFixture } from "../../../../test/support/query-fixture.js";

let folder: string;
let fixture: QueryFixture;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "csv-position-"));
  writeFileSync(join(folder, "a.csv"), 'name\nAda\n\n"B\no"\nCy\n');
  writeFileSync(join(folder, "b.csv"), "x\n");
  fixture = await openQueryFixture({ importDir: folder });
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
