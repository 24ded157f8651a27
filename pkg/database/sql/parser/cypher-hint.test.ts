import { expect, it } from "vitest";
import type { SqlError } from "../errors.ts";
import { parseStatements } from "./commands.ts";

function hintOf(text: string): string {
  try {
    parseStatements(text);
  } catch (error) {
    return (error as SqlError).details.hint ?? "";
  }
  throw new Error("the statement was accepted");
}

it.each([
  "MATCH (n) RETURN n;",
  "\n optional match (n:`P` {id: $id})-->(m) return m",
  "CREATE (:P {name: 'a'})",
  "MERGE p = (a:P)",
  "UNWIND [1] AS i RETURN i",
  "RETURN 1",
  "EXPLAIN MATCH (n) RETURN n",
  "CALL db.labels()",
  "CREATE INDEX i IF NOT EXISTS FOR (n:P) ON (n.id)",
])("the error for %j says where Cypher runs", (text) => {
  expect(hintOf(text)).toContain("looks like Cypher");
});

it.each(["SELEC 1", "CREATE TABLE (a int)", "MERGE INTO t USING u ON true", "CALL f()"])(
  "the error for %j does not mention Cypher",
  (text) => expect(hintOf(text)).not.toContain("Cypher"),
);
