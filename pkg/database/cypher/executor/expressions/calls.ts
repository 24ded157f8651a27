import type { Key } from "../../../../storage/keyed-graph.ts";
import { integerIfWhole, kindOf, numericId, type Value } from "../../../../storage/values/index.ts";
import { parameterAt } from "../../binder/calls.ts";
import { runtimeError } from "../../errors.ts";
import { located } from "../../failures.ts";
import type { FunctionDefinition } from "../../functions/definition.ts";
import type { GraphView } from "../../graph/graph-view.ts";
import type { Expr, ExprOf } from "../../planner/plan.ts";
import { canBe, describeKinds, type StaticType } from "../../types.ts";
import type { Compiler, Evaluate } from "../compiler.ts";
import { compileKey } from "./entities.ts";

export function compileCall(call: ExprOf<"call">, c: Compiler): Evaluate {
  const definition = c.functions.find(call.name) as FunctionDefinition;
  const [first] = call.arguments;
  const entity = compileKey(first);
  const accessor = entity && ACCESSORS[`${call.name} ${entity.kind}`];
  if (entity !== undefined && accessor !== undefined) {
    return (row, run) => {
      const key = entity.keyOf(row, run);
      return key === null ? null : accessor(key, run.graph);
    };
  }
  if (call.name === "size" && first?.kind === "variable" && first.holds === "edges") {
    const { slot } = first;
    return (row) => (row[slot] as readonly Key[] | null)?.length ?? null;
  }
  const values = call.arguments.map((argument, at) => {
    // range() declares no types, because openCypher requires it to check them at run time.
    const takesInteger =
      call.name === "range" || parameterAt(definition, at).kinds?.includes("integer");
    return takesInteger ? asInteger(argument, c) : c.expression(argument);
  });
  const evaluate = evaluateCall(definition, values, call.at);
  if (call.name !== "exists" || (first?.kind !== "property" && first?.kind !== "index"))
    return evaluate;
  // `exists(n.key)` is null if `n` is null, unlike `n.key IS NOT NULL`.
  const owner = c.stored(first.target);
  return (row, run) => evaluate(row, run) || (owner(row, run) === null ? null : false);
}

/** Functions that need only one column of an entity, by name and kind of entity. */
const ACCESSORS: Readonly<Record<string, (key: Key, graph: GraphView) => Value>> = {
  "elementId node": (key, graph) => graph.id("node", key),
  "elementId edge": (key, graph) => graph.id("edge", key),
  "id node": (key, graph) => numericId(graph.id("node", key)),
  "id edge": (key, graph) => numericId(graph.id("edge", key)),
  "labels node": (key, graph) => graph.labels(key) ?? graph.refuseDeleted("node", key),
  "type edge": (key, graph) => graph.types(key)[0] as string,
};

/** Accepts a FLOAT without a fraction, unless the query itself makes the value a FLOAT. */
export function asInteger(value: Expr, c: Compiler): Evaluate {
  const evaluate = c.expression(value);
  if (value.type.kind === "float" || value.type.kind === "integer") return evaluate;
  return (row, run) => integerIfWhole(evaluate(row, run));
}

function evaluateCall(
  definition: FunctionDefinition,
  evaluates: readonly Evaluate[],
  at: number,
): Evaluate {
  const kinds = definition.parameters.map((parameter) => parameter.kinds);
  const { takesNull } = definition;
  return (row, run) => {
    const values: Value[] = [];
    for (let index = 0; index < evaluates.length; index += 1) {
      const value = (evaluates[index] as Evaluate)(row, run);
      if (value === null && !takesNull) return null;
      const allowed = kinds[Math.min(index, kinds.length - 1)];
      if (allowed !== undefined && value !== null && !allows(allowed, value)) {
        throw wrongArgument(definition, allowed, value, at);
      }
      values.push(run.countWork(value));
    }
    try {
      return run.countWork(definition.call(values, run));
    } catch (error) {
      throw located(error, at);
    }
  };
}

function allows(kinds: readonly StaticType["kind"][], value: Value): boolean {
  const kind = kindOf(value);
  return kinds.includes(kind) || canBe({ kind }, kinds);
}

function wrongArgument(
  { name }: FunctionDefinition,
  kinds: readonly StaticType["kind"][],
  value: Value,
  at: number,
): Error {
  const message = `Invalid input for ${name}(): expected ${describeKinds(kinds)}, got ${kindOf(value)}`;
  return runtimeError("TypeError", "InvalidArgumentValue", message, at);
}
