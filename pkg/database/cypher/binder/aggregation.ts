import { type CypherError, syntaxError, UndefinedVariable } from "../errors.ts";
import { expectKinds } from "../failures.ts";
import type { CallExpression, Expression, ProjectionItem } from "../parser/ast.ts";
import type { AggregateCall, Assignment, Expr, Step, Variable } from "../planner/plan.ts";
import type { Binder } from "./binder.ts";
import { checkCount, findFunction } from "./calls.ts";
import { fingerprint, patternVariables, rewrite } from "./names.ts";
import { Scope } from "./scope.ts";

/**
 * Items without an aggregating function make the groups. In the others, each aggregating call and
 * each part that is a group's key already is replaced by a variable of the grouped rows; whatever
 * variable is then left would have no single value in a group.
 */
export class Aggregation {
  readonly isNeeded: boolean;
  readonly #b: Binder;
  readonly #scope: Scope;
  readonly #items: readonly ProjectionItem[];
  readonly #calls: AggregateCall[] = [];
  readonly #after: Scope;

  constructor(b: Binder, scope: Scope, items: readonly ProjectionItem[]) {
    this.#b = b;
    this.#scope = scope;
    this.#items = items;
    this.#after = scope.projected();
    this.isNeeded = items.some(({ expression }) => hasAggregate(b, expression));
  }

  bind(): { steps: Step[]; after: Scope } {
    const keys: Assignment[] = [];
    /** Hidden variables of the grouped rows, by what they stand for. */
    const known = new Map<string, string>();
    const constants = [...this.#scope.imports].filter(([name]) => this.#scope.isImport(name));
    const inner = new Scope(this.#scope.frame, new Map(constants));
    for (const { expression, name } of this.#items) {
      if (hasAggregate(this.#b, expression)) continue;
      const value = this.#b.expression(expression, this.#scope);
      const binding = this.#declareKey(name, expression, value);
      keys.push({ variable: binding, value });
      if (!isSimple(expression)) continue;
      const hidden = ` key ${known.size}`;
      known.set(fingerprint(expression), hidden);
      inner.alias(hidden, binding);
      // Patterns and subqueries are not rewritten: they refer to the key by its variable.
      if (expression.kind === "variable") inner.alias(expression.name, binding);
    }
    const assignments: Assignment[] = [];
    for (const { expression, name } of this.#items) {
      if (!hasAggregate(this.#b, expression)) continue;
      this.#refuseInList(expression);
      const value = this.#bindGrouped(this.#replace(expression, known, inner), inner);
      const variable = this.#after.declare(name, value.type);
      assignments.push({ variable, value });
    }
    this.#scope.frame.csvPosition = undefined;
    const steps: Step[] = [
      { op: "aggregation", keys, calls: this.#calls },
      { op: "projection", assignments },
    ];
    return { steps, after: this.#after };
  }

  /** An import that is grouped by under its own name stays that import. */
  #declareKey(name: string, expression: Expression, value: Expr): Variable {
    const isItself = expression.kind === "variable" && expression.name === name;
    if (!isItself || !this.#scope.isImport(name))
      return this.#after.declare(
        name,
        value.type,
        value.kind === "variable" ? value.holds : "value",
      );
    const binding = this.#scope.use(name, expression.at);
    this.#after.alias(name, binding);
    return binding;
  }

  /** Aggregates of a list's own variable would have no rows to go over. */
  #refuseInList(expression: Expression): void {
    rewrite(expression, (part) => {
      const inner =
        part.kind === "list-comprehension" || part.kind === "pattern-comprehension"
          ? [part.where, part.map]
          : part.kind === "quantifier"
            ? [part.where]
            : part.kind === "reduce"
              ? [part.body]
              : [];
      for (const one of inner) {
        if (one === undefined || !hasAggregate(this.#b, one)) continue;
        const message = "An aggregating function cannot be used for each item of a list";
        throw syntaxError("InvalidAggregation", message, one.at);
      }
      return undefined;
    });
  }

  #replace(expression: Expression, known: ReadonlyMap<string, string>, inner: Scope): Expression {
    return rewrite(expression, (part) => {
      if (part.kind === "call" && isAggregate(this.#b, part)) {
        const name = ` aggregate ${this.#calls.length}`;
        const call = this.#aggregate(part);
        inner.alias(name, call.variable);
        this.#calls.push(call);
        return { kind: "variable", name, at: part.at };
      }
      const key = isSimple(part) ? known.get(fingerprint(part)) : undefined;
      return key === undefined ? undefined : { kind: "variable", name: key, at: part.at };
    });
  }

  #aggregate(call: CallExpression): AggregateCall {
    const definition = findFunction(this.#b, call);
    const [value, parameter] = call.arguments;
    const { name, returns: type } = definition;
    const { at } = call;
    const variable = this.#scope.frame.variable(`${name}(…)`, type);
    if (call.star) {
      if (name === "count")
        return { variable, name, isDistinct: false, value: undefined, parameter: undefined, at };
      throw syntaxError("UnexpectedSyntax", `${name}(*) does not exist; count(*) does`, call.at);
    }
    checkCount(definition, call);
    for (const argument of call.arguments) {
      if (!hasAggregate(this.#b, argument)) continue;
      const message = "An aggregating function cannot be inside another: use WITH between them";
      throw syntaxError("NestedAggregation", message, argument.at);
    }
    if (isRandom(value)) {
      const message = "rand() cannot be aggregated: give it a name with WITH first";
      throw syntaxError("NonConstantExpression", message, call.at);
    }
    const bound = this.#b.expression(value as Expression, this.#scope);
    const { kinds } = definition.parameters[0] ?? {};
    if (kinds !== undefined) expectKinds(bound, kinds, (value as Expression).at);
    const second = parameter && this.#b.expression(parameter, this.#scope);
    return { variable, name, isDistinct: call.distinct, value: bound, parameter: second, at };
  }

  /** A variable that is left over belongs to no group. */
  #bindGrouped(expression: Expression, inner: Scope): Expr {
    // In a pattern an unknown name raises no error: it would silently match every node.
    for (const name of patternVariables(expression)) {
      if (this.#scope.has(name) && !inner.has(name)) throw ambiguous(name, expression.at);
    }
    try {
      return this.#b.expression(expression, inner);
    } catch (error) {
      if (!(error instanceof UndefinedVariable)) throw error;
      const name = error.variable;
      if (!this.#scope.has(name)) throw error;
      throw ambiguous(name, error.at);
    }
  }
}

export function ambiguous(name: string, at: number | undefined): CypherError {
  const message = `\`${name}\` has many values in a group: return it as a column of its own, or aggregate it`;
  return syntaxError("AmbiguousAggregationExpression", message, at);
}

/** Only variables and their properties are recognised as a group's key inside other expressions. */
export function isSimple(expression: Expression): boolean {
  if (expression.kind === "variable") return true;
  return expression.kind === "property" && isSimple(expression.target);
}

function isAggregate(b: Binder, call: CallExpression): boolean {
  return b.functions.find(call.name)?.aggregating === true;
}

export function hasAggregate(b: Binder, expression: Expression): boolean {
  let found = false;
  rewrite(expression, (part) => {
    found ||= part.kind === "call" && isAggregate(b, part);
    return undefined;
  });
  return found;
}

function isRandom(expression: Expression | undefined): boolean {
  return expression?.kind === "call" && expression.name.toLowerCase() === "rand";
}
