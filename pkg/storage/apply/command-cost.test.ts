import { describe, expect, it } from "vitest";
import type { Operation } from "../graph/graph.ts";
import { INDEX_KEYSPACE } from "../tables/row-store.ts";
import { estimateCost, estimateRowsCost, SHORT_COST_MAX } from "./command-cost.ts";

const puts = (count: number): Operation[] =>
  Array.from({ length: count }, (_, n) => ({ op: "put_node", id: `n${n}` }));
const lonely = { edgesOf: () => 0, isIndexed: (label: string) => label === "Indexed" };

describe("command cost estimation", () => {
  it("ST-78 counts each operation, and the edges of a deleted node", () => {
    expect(estimateCost(puts(20), lonely)).toBe(20);
    const edgesOf = (id: string, limit: number) => (id === "hub" ? limit : 3);
    const linked = { ...lonely, edgesOf };
    expect(estimateCost([{ op: "delete_node", id: "a" }], linked)).toBe(4);
    const hub: Operation = { op: "delete_node", id: "hub", detach: true };
    expect(estimateCost([hub], linked)).toBeGreaterThan(SHORT_COST_MAX);
    expect(estimateCost(puts(SHORT_COST_MAX + 1), lonely)).toBeGreaterThan(SHORT_COST_MAX);
  });

  it("ST-78 counts the matches of a check, and a scan if there is no index", () => {
    const check = { op: "check", count: 2, version: 9 } as const;
    const nodes = (label: string) => ({ ...check, label, property: "p", value: 1 });
    expect(estimateCost([nodes("Indexed")], lonely)).toBe(3);
    expect(estimateCost([{ ...check, node: "a", direction: "both" }], lonely)).toBe(3);
    expect(estimateCost([nodes("Other")], lonely)).toBeGreaterThan(100);
  });

  it("ST-78 schema changes and whole-table operations have unbounded cost", () => {
    const index: Operation = { op: "create_index", label: "L", property: "p" };
    const schema: Operation = {
      op: "create_schema",
      name: "s",
      type: "exists",
      label: "L",
      properties: ["p"],
    };
    for (const operation of [index, schema]) {
      expect(estimateCost([...puts(1), operation], lonely)).toBe(Number.POSITIVE_INFINITY);
    }
    const row = { space: "a", key: "k", data: "[]" };
    expect(estimateRowsCost({ rows: [row, row] })).toBe(2);
    for (const command of [
      { rows: [row], drop: ["a"] },
      { rows: [{ space: "a", prefix: "", count: 0, version: 0 }] },
      { rows: [{ ...row, space: INDEX_KEYSPACE }] },
    ]) {
      expect(estimateRowsCost(command)).toBe(Number.POSITIVE_INFINITY);
    }
  });
});
