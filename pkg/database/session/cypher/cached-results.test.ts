import { expect, it } from "vitest";
import type { PlanStep } from "../../cypher/index.ts";
import { type CachedResult, decodeNote, encodeNote } from "./cached-results.ts";
import type { Summary } from "./protocol.ts";

const step = (operator: string, rows: number, ...children: PlanStep[]): PlanStep => ({
  operator,
  details: operator === "ProduceResults" ? "v" : operator.toLowerCase(),
  identifiers: [],
  estimatedRows: rows,
  rows,
  children,
});

it("a cached profile keeps its operators, their nesting and their rows", () => {
  const nested = step("Expand(All)", 7, step("Argument", 3));
  const plan = step("ProduceResults", 2, step("Apply", 2, step("AllNodesScan", 3), nested));
  const result: CachedResult = {
    fingerprint: 1,
    columns: ["v"],
    type: "rw",
    format: { kind: "json", jsonFormat: "readable" },
    rows: "",
    ends: [],
    summary: { plan, mode: "profile" } as Summary,
  };
  expect(decodeNote(encodeNote(1, [result]), 1)).toEqual([result]);
});
