import { describe, expect, it } from "vitest";
import { Session } from "../../../test/support/cypher/session.ts";
import { CypherEngine, WriteSet } from "./index.ts";

const session = new Session(new CypherEngine());
session.run("CREATE (:A {name: 'x'})-[:T]->(:B)");

const noticed = (query: string) =>
  session.engine
    .prepare(query)
    .notices(new WriteSet(session.graph.source))
    .map(({ kind, subject }) => `${kind} ${subject}`);

describe("notifications", () => {
  it.each([
    ["MATCH (a:A), (b:B) RETURN a, b", ["CartesianProduct a, b"]],
    ["MATCH (a:A)-->(b), (b)-->(c) RETURN c", []],
    ["MATCH (a)-->(x), (b)-->(y), (x)-->(y) RETURN a", []],
    ["MATCH (a:A) MATCH (a)-->(b), (c) RETURN b, c", []],
    ["MATCH (a:A) CALL (a) { MATCH (a)-->(b), (c:C) RETURN c } RETURN c", ["UnknownLabel C"]],
    ["MATCH (n:A|C&!D) RETURN n UNION MATCH (n:E) RETURN n", ["UnknownLabel C", "UnknownLabel E"]],
    ["MATCH ((a:C)-->(b)){2} RETURN a", ["UnknownLabel C"]],
    ["MERGE (n:C) RETURN n", []],
    ["MATCH (a:A)-[:TT]->(b) RETURN b", ["UnknownType TT"]],
    ["MATCH (a:A) WHERE (a)-[:U]->(:C) RETURN a", ["UnknownLabel C", "UnknownType U"]],
    [
      "MATCH (a:A {nmae: 1})-[t:T]->() RETURN a.name, t.k",
      ["UnknownProperty nmae", "UnknownProperty k"],
    ],
    ["UNWIND [{k: 1}] AS m MATCH (a:A) WITH a.name AS a, m RETURN a.k, m.k", []],
    ["MATCH (a:B) WHERE a.name = 1 SET a.new = 1 RETURN a.new", []],
  ])("%s: %s", (query, notices) => {
    expect(noticed(query)).toEqual(notices);
  });
});

it("a notification has the name's position and suggests a similar name", () => {
  const query = session.engine.prepare("MATCH (a:A)\nWHERE a.nmae = 1 RETURN a");
  expect(query.notices(new WriteSet(session.graph.source))).toEqual([
    {
      kind: "UnknownProperty",
      subject: "nmae",
      nearest: "name",
      place: { offset: 20, line: 2, column: 9 },
    },
  ]);
});

it.each([
  ["iso_zoned_date_time", "2026-05-01T10:00:00+02:00[Europe/Paris]"],
  ["iso_offset_date_time", "2026-05-01T10:00:00+02:00"],
  ["iso_local_date_time", "2026-05-01T10:00:00"],
  ["iso_local_date", "2026-05-01"],
])("formats a datetime as %s", (format, text) => {
  const moment = "toString(datetime('2026-05-01T10:00+02:00[Europe/Paris]'))";
  const convert = (to: string) =>
    session.run(`RETURN apoc.date.convertFormat(${moment}, 'iso_date_time', '${to}')`).rows;
  expect(convert(format)).toEqual([[text]]);
  expect(() => convert("EEEE")).toThrow("Unsupported format");
});
