import { float, kindOf, type Value } from "../../values/index.js";
import { CypherError, runtimeError, syntaxError } from "../errors.js";
import { suggest } from "../nearest.js";
import type { ProcedureClause } from "../parser/ast.js";
import type { Procedure, ProcedureField } from "../run/context.js";
import { filterRows, operator } from "../run/row-operators.js";
import type { Row, Rows, Running } from "../run/running.js";
import { hasAggregate } from "./aggregation.js";
import type { Compiled, Compiler, Operator } from "./compiler.js";
import { describeExpression } from "./describe.js";
import { located, typeMismatch } from "./failures.js";
import { alreadyBound } from "./patterns.js";
import type { Column } from "./projection.js";
import type { Scope } from "./scope.js";
import { ANY, canBe, type StaticType, typeOfValue } from "./types.js";

interface CompiledCall {
  readonly operators: readonly Operator[];
  /** Results of a call that is the whole query. */
  readonly columns: readonly Column[];
}

/** @param isAlone the query is this call only: arguments and columns may be left out */
export function compileProcedure(
  c: Compiler,
  clause: ProcedureClause,
  scope: Scope,
  isAlone: boolean,
): CompiledCall {
  const procedure = findProcedure(c, clause);
  const values = compileArguments(c, clause, procedure, scope, isAlone);
  const columns = compileYield(clause, procedure, scope, isAlone);
  const execute = function* (input: Rows, run: Running): Rows {
    for (const row of input) {
      if (row === null) {
        yield null;
        continue;
      }
      const given = values.map((value) => value(row, run));
      let isFound = false;
      for (const found of callProcedure(procedure, given, clause.at, run)) {
        if (found === null) {
          yield null;
          continue;
        }
        isFound = true;
        const next = row.slice();
        for (const { slot, place } of columns) next[slot] = found[place] ?? null;
        yield next;
      }
      if (!isFound && (clause.optional || procedure.columns.length === 0)) yield row;
    }
  };
  const isWriting = WRITING_MODES.includes(procedure.mode);
  const whole = (input: Rows, run: Running) => gathered(execute(gathered(input), run));
  const operators = [operator("ProcedureCall", procedure.name, isWriting ? whole : execute)];
  if (clause.where !== undefined) {
    const { where } = clause;
    operators.push(filterRows(c.predicate(where, scope), where.at, describeExpression(where)));
  }
  return { operators, columns };
}

/** Modes of procedures that can change the graph. */
export const WRITING_MODES: readonly unknown[] = ["write", "schema"];

/** All rows before the first: a clause that writes never meets its own effects. */
function* gathered(rows: Rows): Rows {
  const all: Row[] = [];
  for (const row of rows) {
    if (row === null) yield null;
    else all.push(row);
  }
  yield* all;
}

function findProcedure(c: Compiler, { name, at }: ProcedureClause): Procedure {
  const procedure = c.procedures.get(name.toLowerCase());
  if (procedure !== undefined) return procedure;
  const hint = suggest(
    name,
    [...c.procedures.values()].map((one) => one.name),
  );
  const message = `There is no procedure with the name \`${name}\`${hint}`;
  throw new CypherError("ProcedureError", "ProcedureNotFound", message, { at });
}

function* callProcedure(
  procedure: Procedure,
  values: readonly Value[],
  at: number,
  run: Running,
): Generator<readonly Value[] | null> {
  try {
    yield* procedure.call(values, run.context, run.counters);
  } catch (error) {
    const known = located(error, at);
    if (known instanceof CypherError) throw known;
    const message = `Failed to invoke procedure \`${procedure.name}\`: ${(error as Error).message}`;
    throw new CypherError("ProcedureError", "ProcedureCallFailed", message, {
      phase: "runtime",
      at,
      cause: error,
    });
  }
}

function compileArguments(
  c: Compiler,
  clause: ProcedureClause,
  procedure: Procedure,
  scope: Scope,
  isAlone: boolean,
): readonly Compiled["evaluate"][] {
  const { at } = clause;
  const fields = procedure.arguments;
  if (clause.arguments === undefined) {
    if (isAlone && clause.yield === undefined)
      return fields.map((field) => fromParameters(field, at));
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
    if (argument === undefined) return () => field.default ?? null;
    if (hasAggregate(c, argument)) {
      const message = "A procedure's argument cannot aggregate: use WITH before CALL";
      throw syntaxError("InvalidAggregation", message, argument.at);
    }
    const compiled = c.expression(argument, scope);
    if (!canBe(compiled.type, kindsOf(field.type))) {
      throw typeMismatch(plainType(field.type), compiled.type, argument.at);
    }
    return (row, run) => converted(compiled.evaluate(row, run), field, argument.at);
  });
}

function signature({ name, arguments: fields }: Procedure): string {
  return `${name}(${fields.map((field) => `${field.name} :: ${field.type}`).join(", ")})`;
}

function fromParameters(field: ProcedureField, at: number): Compiled["evaluate"] {
  return (_row, run) => {
    const value = run.context.parameters.get(field.name) ?? field.default;
    if (value !== undefined) return converted(value, field, at);
    const message = `Expected parameter(s): ${field.name}`;
    throw new CypherError("ParameterMissing", "MissingParameter", message, { at });
  };
}

const KINDS: Readonly<Record<string, readonly StaticType["kind"][]>> = {
  BOOLEAN: ["boolean"],
  STRING: ["string"],
  INTEGER: ["integer"],
  FLOAT: ["number"],
  NUMBER: ["number"],
  MAP: ["map", "node", "edge"],
  NODE: ["node"],
  RELATIONSHIP: ["edge"],
  PATH: ["path"],
  LIST: ["list"],
};

const plainType = (type: string) => type.replace("?", "").trim().toUpperCase();

function kindsOf(type: string): readonly StaticType["kind"][] {
  return KINDS[plainType(type).replace(/[< ].*$/, "")] ?? EVERYTHING;
}

const EVERYTHING = [
  "boolean",
  "string",
  "number",
  "list",
  "map",
  "bytes",
  "node",
  "edge",
  "path",
  "date",
  "time",
  "localtime",
  "datetime",
  "localdatetime",
  "duration",
  "point",
] as const;

/** An INTEGER is welcome where a FLOAT is wanted. */
function converted(value: Value, field: ProcedureField, at: number): Value {
  if (value === null) return null;
  if (!canBe(typeOfValue(value), kindsOf(field.type))) {
    const message = `The argument ${field.name} is a ${kindOf(value)}, but must be ${plainType(field.type)}`;
    throw runtimeError("TypeError", "InvalidArgumentType", message, at);
  }
  return plainType(field.type) === "FLOAT" && kindOf(value) === "integer"
    ? float(Number(value))
    : value;
}

interface YieldColumn extends Column {
  readonly place: number;
}

function compileYield(
  clause: ProcedureClause,
  procedure: Procedure,
  scope: Scope,
  isAlone: boolean,
): readonly YieldColumn[] {
  const all = procedure.columns.map(({ name }) => ({ field: name, name, at: clause.at }));
  const items = clause.yield === "*" || clause.yield === undefined ? all : clause.yield;
  if (clause.yield === undefined && !isAlone) return [];
  if (clause.yield === "*" && !isAlone) {
    const names = all.map(({ name }) => name).join(", ");
    const message = `YIELD * is for a call that is the whole query: write YIELD ${names}`;
    throw syntaxError("UnexpectedSyntax", message, clause.at);
  }
  return items.map(({ field, name, at }) => {
    const place = procedure.columns.findIndex((column) => column.name === field);
    if (place < 0) {
      const known = procedure.columns.map((column) => column.name).join(", ") || "none";
      const message = `${procedure.name} has no column ${field}: it has ${known}`;
      throw syntaxError("UndefinedVariable", message, at);
    }
    if (scope.isDeclared(name)) throw alreadyBound(name, at);
    return { name, slot: scope.declare(name, ANY).slot, place };
  });
}
