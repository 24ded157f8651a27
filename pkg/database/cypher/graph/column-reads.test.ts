import { expect, it, vi } from "vitest";
import { measure, sampleGraph, withoutRules } from "../../../../test/support/cypher/work.ts";

const session = sampleGraph(600);
const KNOWS = "MATCH (a:P)-[r:KNOWS]->(b)";

it.each([
  [`${KNOWS} RETURN sum(startNode(r).u - 2 * endNode(r).u)`, `${KNOWS} RETURN sum(a.u - 2 * b.u)`],
  [`${KNOWS} RETURN max(elementId(endNode(r)))`, `${KNOWS} RETURN max(elementId(b))`],
  ["MATCH (p:P) RETURN sum(p[$key])", "MATCH (p:P) RETURN sum(p.u)"],
  ["MATCH (p:P) UNWIND [p] AS q RETURN sum(q[$key])", "MATCH (p:P) RETURN sum(p.u)"],
  ["MATCH (p:P) UNWIND [p] AS q RETURN max(labels(q))", "MATCH (p:P) RETURN max(labels(p))"],
  [
    "MATCH p = (:P)-[:KNOWS]->() UNWIND relationships(p) AS r RETURN sum(startNode(r).u)",
    `${KNOWS} RETURN sum(a.u)`,
  ],
])("reads cached columns and no records: %s", (text, equivalent) => {
  const run = () => measure(session, text, { key: "u" }).rows;
  run();
  const { nodes, edges } = session.graph.source.keyed;
  const loads = nodes.loads() + edges.loads();
  const records = [vi.spyOn(nodes, "record"), vi.spyOn(edges, "record")];
  expect(run()).toEqual(measure(session, equivalent).rows);
  expect(nodes.loads() + edges.loads() - loads).toBeLessThan(60);
  expect(records.flatMap(({ mock }) => mock.calls).length).toBeLessThan(10);
});

it.each([
  "MATCH p = (:G {id: 0})-[:ROAD*0..4]->()-[:ROAD]->() RETURN length(p), count(p)",
  "MATCH p = (:G {id: 0})(()-[:ROAD]->()-[:ROAD]->()){1,2} RETURN size(nodes(p)), size(relationships(p))",
  "MATCH (g:G) OPTIONAL MATCH p = (g)-[:ROAD]->({id: 7})-[:ROAD*..2]->() RETURN length(p), count(p), count(*)",
])("computes the length of a path without building it: %s", (text) => {
  const { graph } = session;
  const expected = measure(withoutRules(session, "path-length"), text).rows;
  const ids = vi.spyOn(graph.source.keyed.edges, "id");
  expect(measure(session, text).rows.toSorted()).toEqual(expected.toSorted());
  expect(ids).not.toHaveBeenCalled();
});
