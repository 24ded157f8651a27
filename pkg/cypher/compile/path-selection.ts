import { Float } from "../../values/index.js";
import { runtimeError, syntaxError } from "../errors.js";
import type { Condition, EdgeSpec, PathSpec, Segment, SelectionSpec } from "../match/spec.js";
import type { Expression, PathPattern } from "../parser/ast.js";
import type { Compiler } from "./compiler.js";
import type { Scope } from "./scope.js";

/** A path pattern with a selector, or inside a shortest path function, after it has been read. */
export interface SelectivePattern {
  readonly pattern: PathPattern;
  readonly edges: readonly EdgeSpec[];
  readonly paths: readonly PathSpec[];
  /** The slots that the pattern fills, except those of its two end nodes. */
  readonly interior: ReadonlySet<number>;
  /** The predicates that apply before the selection. */
  readonly conditions: readonly Condition[];
  readonly isRepeatable: boolean;
}

/** Compiles the pattern to one connection between its end nodes, for the planner. */
export function compileSelection(c: Compiler, selective: SelectivePattern, scope: Scope): EdgeSpec {
  const { pattern, edges, paths, interior, conditions, isRepeatable } = selective;
  const { selector, shortest, at } = pattern;
  checkSupported(selective);
  const local = new Set<Condition>();
  const testsOf = (slot: number) => {
    const own = conditions.filter(({ slots, isVolatile }) => {
      const inside = slots.filter((one) => interior.has(one));
      return !isVolatile && inside.length === 1 && inside[0] === slot;
    });
    for (const condition of own) local.add(condition);
    return own.map(({ test }) => test);
  };
  const segments = edges.map(
    (edge): Segment => ({
      edge,
      edgeTests: edge.range === undefined ? testsOf(edge.slot) : [],
      endTests: testsOf(edge.to),
      isEndBound: !interior.has(edge.to),
    }),
  );
  const selection: SelectionSpec = {
    unit: selector?.unit ?? (shortest === "all" ? "groups" : "paths"),
    count: compileCount(c, selector?.count ?? { kind: "literal", value: 1, at }, scope),
    segments,
    interior,
    paths,
    tests: conditions.filter((one) => !local.has(one)).map(({ test }) => test),
    excludesCycles: shortest !== undefined && edges[0]?.range?.min !== 0,
    isRepeatable,
  };
  const mentioned = [
    ...conditions.flatMap(({ slots }) => slots),
    ...edges.flatMap(({ slot, needs }) => [slot, ...needs]),
    ...edges.slice(1).map(({ from }) => from),
  ];
  const needs = mentioned.filter((slot) => !interior.has(slot));
  const [first, last] = [edges[0], edges.at(-1)] as [EdgeSpec, EdgeSpec];
  return { ...first, slot: scope.frame.slot(), to: last.to, needs, selection };
}

function checkSupported({ pattern, edges, interior }: SelectivePattern): void {
  const refuse = (what: string) =>
    syntaxError("UnexpectedSyntax", `Not supported with a path selector: ${what}`, pattern.at);
  const groups = pattern.edges.flatMap((edge) => ("group" in edge ? edge.group : []));
  if (groups.some((group) => group.edges.some((edge) => edge.range !== undefined)))
    throw refuse("a quantifier inside a quantified path pattern");
  if (groups.some(({ selector, shortest }) => (selector ?? shortest) !== undefined))
    throw refuse("a second selector inside it");
  if (edges.some(({ needs }) => needs.some((slot) => interior.has(slot))))
    throw refuse(
      "a predicate on a quantified part that uses another part of the path; write it as (… WHERE …) around the whole path",
    );
}

function compileCount(c: Compiler, count: Expression, scope: Scope): SelectionSpec["count"] {
  const { evaluate } = c.expression(count, scope);
  return (row, run) => {
    const given = evaluate(row, run);
    const value = given instanceof Float ? given.value : given;
    if (typeof value === "number" && Number.isInteger(value) && value >= 1) return value;
    const message = "The number of paths must be an integer of at least 1";
    throw runtimeError("ArgumentError", "InvalidArgumentValue", message, count.at);
  };
}
