import { expect, it } from "vitest";
import { collectThisThread } from "../../runtime/node/garbage-collection.ts";
import { nextTurn } from "../../runtime/node/time.ts";
import { CypherEngine } from "../cypher/index.ts";
import { PlanCache } from "./sql/plan-cache.ts";

const LONG = `'${"x".repeat(70_000)}'`;
const engine = new CypherEngine();
const plans = new PlanCache(undefined as never, false);

it.each([
  ["keeps a short Cypher query", () => engine.prepare("RETURN 1"), true],
  ["frees a long Cypher query", () => engine.prepare(`RETURN ${LONG}`), false],
  ["keeps a short SQL statement", () => plans.commands("SELECT 1"), true],
  ["frees a long SQL statement", () => plans.commands(`SELECT ${LONG}`), false],
  ["keeps a long SQL script", () => plans.commands(`SELECT ${LONG}; SELECT 2`), true],
])("a garbage collection %s", async (_, parse: () => object, isKept) => {
  const parsed = new WeakRef(parse());
  await nextTurn();
  collectThisThread();
  expect(parsed.deref() !== undefined).toBe(isKept);
  expect(parse()).toBeDefined();
  expect(parse()).toBe(parse());
});
