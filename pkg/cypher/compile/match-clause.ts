import { findMatches, planOf } from "../match/find.js";
import { isPlannedInOrder, type Step } from "../match/plan.js";
import { runSteps } from "../match/run-steps.js";
import type { EdgeSpec, Order } from "../match/spec.js";
import type { ClauseOf } from "../parser/ast.js";
import { operator } from "../run/row-operators.js";
import type { Rows, Running } from "../run/running.js";
import type { Compiler, Operator, PlanStep } from "./compiler.js";
import { compilePatterns } from "./patterns.js";
import type { Scope } from "./scope.js";

/** A match whose first rows by some property may be all that is wanted. */
export interface MatchOperator extends Operator {
  /** @returns whether the rows of an execution come in that order; asked when there are some */
  wantFirst?(order: Order): ((run: Running) => boolean) | undefined;
}

export function compileMatch(c: Compiler, clause: ClauseOf<"match">, scope: Scope): MatchOperator {
  const spec = compilePatterns(c, clause.patterns, clause.where, scope, clause.repeatable);
  const describe = (run: Running | undefined): readonly PlanStep[] =>
    run === undefined ? [] : planOf(spec, run).map((step) => describeStep(step, run));
  if (!clause.optional) {
    const execute = (input: Rows, run: Running) => runSteps(spec, planOf(spec, run), input, run);
    const wantFirst = (order: Order) => {
      if (!spec.fills.has(order.thing)) return undefined;
      spec.order = order;
      return (run: Running) =>
        run.writeSet.isClean &&
        !run.unordered.has(spec) &&
        isPlannedInOrder(spec, planOf(spec, run));
    };
    return { name: "Match", execute, describe, wantFirst };
  }
  const matches = findMatches(spec);
  const optional = function* (input: Rows, run: Running): Rows {
    for (const row of input) {
      if (row === null) {
        yield null;
        continue;
      }
      let isFound = false;
      for (const found of matches(row, run)) {
        isFound ||= found !== null;
        yield found;
      }
      if (isFound) continue;
      for (const slot of spec.fills) row[slot] = null;
      yield row;
    }
  };
  return operator("OptionalMatch", "", optional, describe);
}

const NAMES: Readonly<Record<Step["kind"], string>> = {
  filter: "Filter",
  "all-nodes": "AllNodesScan",
  "label-scan": "NodeByLabelScan",
  "index-seek": "NodeIndexSeek",
  "index-union": "NodeIndexSeekAny",
  "index-range": "NodeIndexSeekByRange",
  "node-by-id": "NodeByElementIdSeek",
  "edge-scan": "RelationshipTypeScan",
  expand: "Expand",
  "bound-edge": "ProjectEndpoints",
  shortest: "ShortestPath",
};

function describeStep(step: Step, run: Running): PlanStep {
  const filter = step.texts.length === 0 ? "" : `; filter: ${step.texts.join(" AND ")}`;
  return {
    operator: operatorName(step),
    details: `${detailsOf(step)}${filter}`,
    children: [],
    ...run.rowsOf(step),
  };
}

function operatorName(step: Step): string {
  if (step.kind !== "expand") return NAMES[step.kind];
  const length = step.edge.range === undefined ? "" : "VarLength";
  return `${length}Expand(${step.into ? "Into" : "All"})`;
}

function detailsOf(step: Step): string {
  switch (step.kind) {
    case "filter":
      return "";
    case "all-nodes":
      return step.node.name;
    case "label-scan":
      return `${step.node.name}:${step.label}`;
    case "node-by-id":
      return `${step.seek.key}(${step.node.name})`;
    case "index-union":
      return step.ways
        .map(({ label, seek }) => `${step.node.name}:${label}(${seek.key})`)
        .join(" or ");
    case "index-range":
      return `${step.node.name}:${step.range.index.label}(${step.range.index.properties.join(", ")})`;
    case "index-seek":
      return `${step.node.name}:${step.label}(${step.seek.key})`;
    case "shortest":
      return step.selection.segments.map(({ edge }) => describeEdge(edge)).join("()");
    default:
      return describeEdge(step.edge);
  }
}

function describeEdge({ name, types, direction, range, group }: EdgeSpec): string {
  const length =
    range === undefined ? "" : `*${range.min}..${Number.isFinite(range.max) ? range.max : ""}`;
  if (group !== undefined) return `a group${length}`;
  const inside = `[${name}${types === undefined ? "" : `:${types.join("|")}`}${length}]`;
  return `${direction === "in" ? "<" : ""}-${inside}-${direction === "out" ? ">" : ""}`;
}
