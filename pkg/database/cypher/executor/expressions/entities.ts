import type { EntityKind, Key } from "../../../../storage/keyed-graph.ts";
import {
  EdgeValue,
  equals,
  isList,
  isMap,
  NodeValue,
  PathValue,
  type Value,
} from "../../../../storage/values/index.ts";
import { runtimeError } from "../../errors.ts";
import { wrongType } from "../../failures.ts";
import { degrees } from "../../graph/neighbors.ts";
import type { Expr, ExprOf, LabelList, Labels, Variable } from "../../planner/plan.ts";
import { isEntity } from "../../planner/seeks.ts";
import { contains } from "../../planner/traversal.ts";
import type { Compiler, Evaluate } from "../compiler.ts";
import type { ExecutionState, Row } from "../state.ts";
import { propertyOf } from "./access.ts";

/** A variable as a value. Keys become handles, whose properties are read only when they are used. */
export function compileVariable({ slot, holds }: Variable): Evaluate {
  if (holds === "value") return (row) => row[slot] as Value;
  if (holds === "edges")
    return (row, { graph }) =>
      (row[slot] as readonly Key[] | null)?.map((key) => graph.handle("edge", key)) ?? null;
  return (row, { graph }) => (row[slot] === null ? null : graph.handle(holds, row[slot] as Key));
}

/** An expression that gives an entity, evaluated to its key without building the value. */
export interface KeyExpression {
  readonly kind: EntityKind;
  readonly keyOf: (row: Row, run: ExecutionState) => Key | null;
}

export function compileKey(expression: Expr | undefined): KeyExpression | undefined {
  if (expression?.kind === "call") {
    const [edge] = expression.arguments;
    const end = expression.name === "startNode" ? "source" : "target";
    if ((end === "target" && expression.name !== "endNode") || !isEntity(edge)) return undefined;
    const { slot, holds } = edge;
    const keyOf: KeyExpression["keyOf"] = (row, { graph }) =>
      row[slot] === null ? null : graph.livingEnd(row[slot] as Key, end);
    return holds === "edge" ? { kind: "node", keyOf } : undefined;
  }
  if (!isEntity(expression)) return undefined;
  const { slot } = expression;
  return { kind: expression.holds, keyOf: (row) => row[slot] as Key | null };
}

export function compileProperty({ target, key }: ExprOf<"property">, c: Compiler): Evaluate {
  if (isEntity(target)) {
    const { slot } = target;
    const column = c.column(target.holds, key);
    return (row, run) => {
      const entity = row[slot] as Key | null;
      return entity === null ? null : run.graph.property(entity, column);
    };
  }
  const owner = compileKey(target);
  if (owner !== undefined) {
    const column = c.column(owner.kind, key);
    return (row, run) => {
      const entity = owner.keyOf(row, run);
      return entity === null ? null : run.graph.property(entity, column);
    };
  }
  const evaluate = c.expression(target);
  const readerOf = (entity: EntityKind) =>
    c.local((run) => run.graph.addColumn({ entity, name: key }));
  const columns = { node: readerOf("node"), edge: readerOf("edge") };
  return (row, run) => {
    const value = evaluate(row, run);
    if (!(value instanceof NodeValue || value instanceof EdgeValue))
      return propertyOf(value, key, run);
    const entity = run.graph.keyOf(value);
    return entity === undefined
      ? propertyOf(value, key, run)
      : run.graph.property(entity, columns[value.kind](run));
  };
}

type LabelTest = (labels: readonly string[], row: Row, run: ExecutionState) => boolean;

export function compileHasLabels(
  { target, labels, inPattern, at }: ExprOf<"has-labels">,
  c: Compiler,
): Evaluate {
  const test = contains(labels, ({ kind }) => kind === "dynamic")
    ? labelTest(labels, c)
    : remembered(labelTest(labels, c));
  if (isEntity(target)) {
    const { slot } = target;
    const isNode = target.holds === "node";
    return (row, run) => {
      const key = row[slot] as Key | null;
      if (key === null) return null;
      const names = isNode ? run.graph.labels(key) : run.graph.types(key);
      if (names === undefined) return inPattern ? false : run.graph.refuseDeleted("node", key);
      return test(names, row, run);
    };
  }
  const evaluate = c.expression(target);
  return (row, run) => {
    const value = evaluate(row, run);
    if (value === null) return null;
    if (value instanceof EdgeValue) return test([value.type], row, run);
    if (!(value instanceof NodeValue)) throw wrongType("Node or Relationship", value, at);
    return test(run.graph.labelsOf(value), row, run);
  };
}

/** Entities with the same labels share one list, so the last result usually still applies. */
function remembered(test: LabelTest): LabelTest {
  let last: readonly string[] | undefined;
  let result = false;
  return (labels, row, run) => {
    if (labels !== last) [last, result] = [labels, test(labels, row, run)];
    return result;
  };
}

export function labelTest(expression: Labels, c: Compiler): LabelTest {
  switch (expression.kind) {
    case "name":
      return (labels) => labels.includes(expression.name);
    case "dynamic": {
      const names = compileLabelList([expression], c);
      const test = expression.how === "all" ? "every" : "some";
      return (labels, row, run) => names(row, run)[test]((name) => labels.includes(name));
    }
    case "any":
      return (labels) => labels.length > 0;
    case "not": {
      const test = labelTest(expression.operand, c);
      return (labels, row, run) => !test(labels, row, run);
    }
    default: {
      const tests = expression.operands.map((one) => labelTest(one, c));
      const combine = expression.kind === "and" ? "every" : "some";
      return (labels, row, run) => tests[combine]((test) => test(labels, row, run));
    }
  }
}

export function compileLabelList(
  given: LabelList,
  c: Compiler,
): (row: Row, run: ExecutionState) => readonly string[] {
  const fixed = given.filter((one) => typeof one === "string");
  if (fixed.length === given.length) return () => fixed;
  const parts = given.map((one) => {
    if (typeof one === "string") return () => [one];
    const evaluate = c.expression(one.value);
    return (row: Row, run: ExecutionState) => {
      const found = evaluate(row, run);
      return (isList(found) ? found : [found]).map((name) => asName(name, one.at));
    };
  });
  return (row, run) => parts.flatMap((names) => names(row, run));
}

function asName(value: Value, at: number): string {
  if (typeof value !== "string") throw wrongType("String or a list of them", value, at);
  if (value !== "") return value;
  throw runtimeError(
    "ArgumentError",
    "InvalidArgumentValue",
    "The name of a label or type cannot be empty",
    at,
  );
}

export function compileHasProperties(expression: ExprOf<"has-properties">, c: Compiler): Evaluate {
  const [target, map] = [c.expression(expression.target), c.expression(expression.map)];
  return (row, run) => {
    const [entity, wanted] = [target(row, run), map(row, run)];
    return (
      isMap(wanted) &&
      [...wanted].every(([key, value]) => equals(propertyOf(entity, key, run), value))
    );
  };
}

export function compileDisjoint({ left, right }: ExprOf<"disjoint">): Evaluate {
  const [one, other] = [left.slot, right.slot];
  if (left.holds === "edge" && right.holds === "edge") return (row) => row[one] !== row[other];
  return (row) => {
    const keys = edgeKeys(row[other] as Value);
    return !edgeKeys(row[one] as Value).some((key) => keys.includes(key));
  };
}

const edgeKeys = (held: Value): readonly Key[] =>
  typeof held === "number" ? [held] : (held as readonly Key[]);

export function compilePath({ start, edges }: ExprOf<"path">): Evaluate {
  return (row, run) => {
    const { graph } = run;
    const first = row[start.slot] as Key | NodeValue;
    let node = typeof first === "number" ? first : (graph.keyOf(first) as Key);
    const path = { nodes: [graph.handle("node", node) as NodeValue], edges: [] as EdgeValue[] };
    for (const { slot } of edges) {
      for (const edge of edgeKeys(row[slot] as Value)) {
        const source = graph.end(edge, "source");
        node = source === node ? graph.end(edge, "target") : source;
        path.edges.push(graph.handle("edge", edge) as EdgeValue);
        path.nodes.push(graph.handle("node", node) as NodeValue);
      }
    }
    return new PathValue(path.nodes, path.edges);
  };
}

export function compileDegree(degree: ExprOf<"degree">, c: Compiler): Evaluate {
  const degreesOf = c.local((run) => degrees(run.writeSet, degree));
  const { slot } = degree.node;
  return (row, run) => (row[slot] === null ? 0 : degreesOf(run)(row[slot] as Key));
}
