import { CypherError, syntaxError } from "../errors.ts";
import { typeMismatch } from "../failures.ts";
import { suggest } from "../nearest.ts";
import { whyMissing } from "../out-of-scope.ts";
import type { ProcedureClause } from "../parser/ast.ts";
import type { Step, StepOf } from "../planner/plan.ts";
import { conjuncts } from "../planner/traversal.ts";
import type { Procedure } from "../procedure.ts";
import { kindsOf, plainType } from "../procedure-types.ts";
import { ANY, canBe } from "../types.ts";
import { hasAggregate } from "./aggregation.ts";
import type { Binder, BoundClauses } from "./binder.ts";
import { literal } from "./expressions.ts";
import { alreadyBound } from "./patterns.ts";
import type { Scope } from "./scope.ts";

/** @param isAlone - the query is this call only, so arguments and columns may be left out */
export function bindProcedure(
  b: Binder,
  clause: ProcedureClause,
  scope: Scope,
  isAlone: boolean,
): BoundClauses {
  const procedure = findProcedure(b, clause);
  const values = bindArguments(b, clause, procedure, scope, isAlone);
  const results = bindYield(clause, procedure, scope, isAlone);
  const { name, mode } = procedure;
  const { optional: isOptional, where, at } = clause;
  const writes = WRITING_MODES.includes(mode);
  const steps: Step[] = [
    { op: "procedure", name, arguments: values, results, isOptional, writes, at },
  ];
  if (where !== undefined)
    steps.push({ op: "filter", predicates: conjuncts(b.predicate(where, scope)) });
  return {
    steps,
    scope,
    columns: results.map(({ variable }) => ({ name: variable.name, variable })),
  };
}

/** Modes of procedures that can change the graph. */
export const WRITING_MODES: readonly unknown[] = ["write", "schema"];

function findProcedure(b: Binder, { name, at }: ProcedureClause): Procedure {
  const procedure = b.procedures.get(name.toLowerCase());
  if (procedure !== undefined) return procedure;
  const hint = suggest(
    name,
    [...b.procedures.values()].map((one) => one.name),
  );
  const reason = whyMissing(name, hint);
  const message = `There is no procedure with the name \`${name}\`${reason === undefined ? hint : `. ${reason}`}`;
  throw new CypherError("ProcedureError", "ProcedureNotFound", message, { at });
}

function bindArguments(
  b: Binder,
  clause: ProcedureClause,
  procedure: Procedure,
  scope: Scope,
  isAlone: boolean,
): StepOf<"procedure">["arguments"] {
  const { at } = clause;
  const fields = procedure.arguments;
  if (clause.arguments === undefined) {
    if (isAlone && clause.yield === undefined) return fields.map(() => ({ value: undefined, at }));
    if (fields.length === 0) return [];
    const message = `Inside a query the arguments are written out: CALL ${signature(procedure)}`;
    throw syntaxError("InvalidArgumentPassingMode", message, at);
  }
  const required = fields.filter((field) => field.default === undefined).length;
  const given = clause.arguments.length;
  if (given < required || given > fields.length) {
    const message = `${procedure.name} was called with ${given} arguments: use ${signature(procedure)}`;
    throw syntaxError("InvalidNumberOfArguments", message, at);
  }
  return fields.map((field, index) => {
    const argument = clause.arguments?.[index];
    if (argument === undefined) return { value: literal(field.default ?? null, at), at };
    if (hasAggregate(b, argument)) {
      const message = "A procedure's argument cannot aggregate: use WITH before CALL";
      throw syntaxError("InvalidAggregation", message, argument.at);
    }
    const value = b.expression(argument, scope);
    if (!canBe(value.type, kindsOf(field.type))) {
      throw typeMismatch(plainType(field.type), value.type, argument.at);
    }
    return { value, at: argument.at };
  });
}

function signature({ name, arguments: fields }: Procedure): string {
  return `${name}(${fields.map((field) => `${field.name} :: ${field.type}`).join(", ")})`;
}

function bindYield(
  clause: ProcedureClause,
  procedure: Procedure,
  scope: Scope,
  isAlone: boolean,
): StepOf<"procedure">["results"] {
  const all = procedure.columns.map(({ name }) => ({ field: name, name, at: clause.at }));
  const items = clause.yield === "*" || clause.yield === undefined ? all : clause.yield;
  if (clause.yield === undefined && !isAlone) return [];
  if (clause.yield === "*" && !isAlone) {
    const names = all.map(({ name }) => name).join(", ");
    const message = `YIELD * is for a call that is the whole query: write YIELD ${names}`;
    throw syntaxError("UnexpectedSyntax", message, clause.at);
  }
  return items.map(({ field, name, at }) => {
    const column = procedure.columns.findIndex((one) => one.name === field);
    if (column < 0) {
      const known = procedure.columns.map((one) => one.name).join(", ") || "none";
      const message = `${procedure.name} has no column ${field}: it has ${known}`;
      throw syntaxError("UndefinedVariable", message, at);
    }
    if (scope.isDeclared(name)) throw alreadyBound(name, at);
    return { variable: scope.declare(name, ANY), column };
  });
}
