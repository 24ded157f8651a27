import { integerIfWhole, kindOf, type Value } from "../../values/index.js";
import { runtimeError, syntaxError } from "../errors.js";
import { suggest } from "../nearest.js";
import type { CallExpression, Expression } from "../parser/ast.js";
import type { Compiled, Compiler, Evaluate, FunctionDefinition } from "./compiler.js";
import { compileCsvPosition } from "./csv-position.js";
import { expectKinds, located } from "./failures.js";
import type { Scope } from "./scope.js";
import { canBe, describeKinds, type StaticType } from "./types.js";

export function compileCall(c: Compiler, call: CallExpression, scope: Scope): Compiled {
  const definition = findFunction(c, call);
  if (definition.aggregating) {
    const message = `${definition.name}(…) stands only in WITH and RETURN, not in a condition or list`;
    throw syntaxError("InvalidAggregation", message, call.at);
  }
  checkCount(definition, call);
  const values = call.arguments.map((argument, at) => {
    const compiled = c.expression(argument, scope);
    const { kinds } = parameterAt(definition, at);
    if (kinds !== undefined) expectKinds(compiled, kinds, argument.at);
    // range() declares no types, because openCypher requires it to check them at run time.
    const takesInteger = definition.name === "range" || kinds?.includes("integer");
    return takesInteger ? asInteger(compiled) : compiled.evaluate;
  });
  const { name, returns: type } = definition;
  const evaluate = evaluateCall(definition, values, call.at);
  if (name === "file" || name === "linenumber")
    return { type, evaluate: compileCsvPosition(name, scope) ?? evaluate };
  if (name === "exists")
    return {
      type,
      evaluate: nullWithoutOwner(c, call.arguments[0] as Expression, scope, evaluate),
    };
  return { type, evaluate };
}

/** Accepts a FLOAT without a fraction, unless the query itself makes the argument a FLOAT. */
function asInteger({ type, evaluate }: Compiled): Evaluate {
  if (type.kind === "float" || type.kind === "integer") return evaluate;
  return (row, run) => integerIfWhole(evaluate(row, run));
}

/** `exists(n.key)` is null if `n` is null, unlike `n.key IS NOT NULL`. */
function nullWithoutOwner(
  c: Compiler,
  property: Expression,
  scope: Scope,
  exists: Evaluate,
): Evaluate {
  if (property.kind !== "property" && property.kind !== "index") return exists;
  const owner = c.expression(property.target, scope).evaluate;
  return (row, run) => exists(row, run) || (owner(row, run) === null ? null : false);
}

/** @throws CypherError `UnknownFunction` */
export function findFunction(c: Compiler, call: CallExpression): FunctionDefinition {
  const definition = c.functions.find(call.name);
  if (definition !== undefined) return definition;
  const hint = suggest(call.name, c.functions.names);
  throw syntaxError("UnknownFunction", `Unknown function '${call.name}'${hint}`, call.at);
}

function parameterAt(definition: FunctionDefinition, at: number) {
  const { parameters } = definition;
  return parameters[Math.min(at, parameters.length - 1)] ?? { name: "value" };
}

export function checkCount(definition: FunctionDefinition, call: CallExpression): void {
  const { parameters, name } = definition;
  const required = parameters.filter(({ optional, rest }) => !optional && !rest).length;
  const most = parameters.some(({ rest }) => rest) ? Number.POSITIVE_INFINITY : parameters.length;
  const given = call.arguments.length;
  if (given >= required && given <= most) return;
  const usage = `${name}(${parameters.map((one) => (one.optional ? `[${one.name}]` : one.name)).join(", ")})`;
  const message = `${name} was called with ${given} argument${given === 1 ? "" : "s"}: use ${usage}`;
  throw syntaxError("InvalidNumberOfArguments", message, call.at);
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
