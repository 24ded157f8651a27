import { syntaxError } from "../errors.ts";
import { expectKinds } from "../failures.ts";
import type { FunctionDefinition, FunctionParameter } from "../functions/definition.ts";
import { suggest } from "../nearest.ts";
import { cypher25, whyMissing } from "../out-of-scope.ts";
import type { CallExpression } from "../parser/ast.ts";
import type { Expr } from "../planner/plan.ts";
import type { Binder } from "./binder.ts";
import type { Scope } from "./scope.ts";

export function bindCall(b: Binder, call: CallExpression, scope: Scope): Expr {
  const definition = findFunction(b, call);
  if (definition.aggregating) {
    const message = `${definition.name}(…) stands only in WITH and RETURN, not in a condition or list`;
    throw syntaxError("InvalidAggregation", message, call.at);
  }
  checkCount(definition, call);
  const values = call.arguments.map((argument, at) => {
    const value = b.expression(argument, scope);
    const { kinds } = parameterAt(definition, at);
    if (kinds !== undefined) expectKinds(value, kinds, argument.at);
    return value;
  });
  const { name, returns: type, volatile: isVolatile = false } = definition;
  const position =
    name === "file" || name === "linenumber" ? scope.frame.csvPosition?.[name] : undefined;
  if (position !== undefined) return position;
  return { kind: "call", name, arguments: values, isVolatile, type, at: call.at };
}

/** @throws CypherError `UnknownFunction` */
export function findFunction(b: Binder, call: CallExpression): FunctionDefinition {
  const definition = b.functions.find(call.name);
  if (definition !== undefined) return definition;
  const hint = suggest(call.name, b.functions.names);
  const reason = whyMissing(call.name, hint);
  const message = `Unknown function '${call.name}'${reason === undefined ? hint : `. ${reason}`}`;
  throw syntaxError("UnknownFunction", message, call.at);
}

export function parameterAt(definition: FunctionDefinition, at: number): FunctionParameter {
  const { parameters } = definition;
  return parameters[Math.min(at, parameters.length - 1)] ?? { name: "value" };
}

export function checkCount(definition: FunctionDefinition, call: CallExpression): void {
  const { parameters, name } = definition;
  const required = parameters.filter(({ optional, rest }) => !optional && !rest).length;
  const most = parameters.some(({ rest }) => rest) ? Number.POSITIVE_INFINITY : parameters.length;
  const given = call.arguments.length;
  if (given >= required && given <= most) return;
  if (given === 2 && /^(local)?(date|time|datetime)$|^duration$/.test(name))
    throw cypher25("A temporal pattern", call.at);
  const usage = `${name}(${parameters.map((one) => (one.optional ? `[${one.name}]` : one.name)).join(", ")})`;
  const message = `${name} was called with ${given} argument${given === 1 ? "" : "s"}: use ${usage}`;
  throw syntaxError("InvalidNumberOfArguments", message, call.at);
}
