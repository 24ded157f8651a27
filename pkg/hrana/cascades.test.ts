import { expect, it } from "vitest";
import { connect } from "../sqlite/file/connection.ts";
import { tokenize } from "../sqlite/sql/tokens.ts";
import { findCascade, tableWriteOf } from "./cascades.ts";

const schemaOf = (constraint = "", key = "") => `
  CREATE TABLE Ép (id INTEGER PRIMARY KEY, v UNIQUE ${constraint}, g UNIQUE AS (v + 0));
  CREATE TABLE c (p REFERENCES Ép ${key} ON DELETE SET NULL ON UPDATE CASCADE);
  CREATE TABLE a (begin, y); CREATE TABLE b (x); CREATE VIEW w AS SELECT * FROM a;
  INSERT INTO Ép VALUES (1, 1); INSERT INTO c VALUES (1); INSERT INTO a VALUES (1, 1);`;

/** Compares the prediction with what SQLite does to the child. */
async function cascades(schema: string, sql: string): Promise<boolean> {
  const db = connect(":memory:", "write").exec(schema);
  const query = async (text: string, params: string[]) =>
    db.prepare<unknown[], unknown[]>(text).raw().safeIntegers().all(params);
  const found = await findCascade(query, [tableWriteOf(tokenize(sql))!]);
  const hasCascaded = db.exec(sql).prepare("SELECT p FROM c").pluck().get() !== 1;
  db.close();
  expect(found, `${schema}\n${sql}`).toBe(hasCascaded ? "Ép" : undefined);
  return hasCascaded;
}

it("predicts the cascades of statements through triggers and views", async () => {
  const outcomes = new Set<boolean>();
  for (const inner of [
    "DELETE FROM ÉP",
    "REPLACE INTO Ép VALUES (2, 1)",
    "INSERT INTO Ép VALUES (2, 2)",
    "INSERT INTO Ép VALUES (2, 1) ON CONFLICT DO UPDATE SET id = 3",
    "UPDATE Ép SET (v, rowid) = (2, 2)",
    "UPDATE Ép SET v = 2",
  ]) {
    await cascades(schemaOf(), inner);
    for (const event of ["INSERT", "DELETE", "UPDATE", "UPDATE OF y"]) {
      const schema = `${schemaOf()}
        CREATE TRIGGER t INSTEAD OF DELETE ON w BEGIN DELETE FROM a; END;
        CREATE TRIGGER u AFTER ${event} ON a WHEN (SELECT count(begin) + 1 FROM a)
          BEGIN INSERT INTO b VALUES (1); END;
        CREATE TEMP TRIGGER v BEFORE INSERT ON b BEGIN INSERT INTO b VALUES (1); ${inner}; END`;
      for (const sql of [
        "WITH n AS (SELECT 1, 2) INSERT INTO main.a SELECT * FROM n",
        "DELETE FROM w",
        "UPDATE a SET begin = 2",
        "UPDATE a SET y = 2",
        "DROP TABLE a;",
      ])
        outcomes.add(await cascades(schema, sql));
    }
  }
  expect(outcomes.size).toBe(2);
});

it("predicts the cascades of conflict clauses and generated keys", async () => {
  const insert = "INTO Ép VALUES (2, 1)";
  const trigger = `CREATE TRIGGER t AFTER INSERT ON b BEGIN INSERT ${insert}; END`;
  const replacing = schemaOf("ON CONFLICT REPLACE").replace("g UNIQUE", "g");
  expect(await cascades(replacing, `INSERT ${insert}`)).toBe(true);
  expect(await cascades(replacing, `INSERT OR IGNORE ${insert}`)).toBe(false);
  expect(await cascades(schemaOf() + trigger, "REPLACE INTO b VALUES (1)")).toBe(true);
  expect(await cascades(schemaOf("", "(g)"), "UPDATE Ép SET v = 2")).toBe(true);
  expect(await cascades(schemaOf(), 'DROP TABLE IF EXISTS "Ép";')).toBe(true);
});
