import { expect, it } from "vitest";
import { measure, sampleGraph, withoutRules } from "../../../test/support/cypher/work.ts";

const session = sampleGraph(500);

it("counts the same work in every execution, in proportion to the rows that are read", () => {
  const seek = measure(session, "MATCH (p:P {id: 7}) RETURN p.name");
  const scan = measure(session, "MATCH (p:P {u: 7}) RETURN p.name");
  expect(seek.rows).toEqual(['"name7"']);
  expect(scan.rows).toEqual(seek.rows);
  expect(seek.work).toBeLessThan(20);
  expect(scan.work).toBeGreaterThan(1_000);
  expect(measure(session, "MATCH (p:P {u: 7}) RETURN p.name")).toEqual(scan);
});

it("counts the work that a rule saves", () => {
  const text = "MATCH (p:P) RETURN count(p)";
  expect(measure(session, text).work).toBeLessThan(10);
  expect(measure(withoutRules(session, "count-store"), text).work).toBeGreaterThan(500);
});

it("counts the items of a list and the entries of the write set", () => {
  const list = Array.from({ length: 200 }, (_, at) => at);
  expect(measure(session, "RETURN -1 IN $list", { list }).work).toBeGreaterThanOrEqual(200);
  const written = "FOREACH (i IN $list | CREATE ())";
  expect(measure(session, written, { list }).work).toBeGreaterThanOrEqual(200);
});
