/** Random choices, the feature set and the typed scope that all parts of the generator use. */

import type { SeededRandom } from "../../../../pkg/simulation/index.ts";
import type { Chain, Clause } from "../query.ts";

/** Syntax that is generated only on request. */
export const FEATURES = [
  /** One MATCH with several patterns that have relationships and need not share a node. */
  "disconnectedPatterns",
  /** `ANY`, `SHORTEST 2 GROUPS` and the like. */
  "selectors",
  /** `((a)-->(b) WHERE …)` without a quantifier. */
  "parenthesizedPaths",
  /** `REPEATABLE ELEMENTS` and `DIFFERENT RELATIONSHIPS`. */
  "matchModes",
  /** ORDER BY, SKIP and LIMIT as clauses. */
  "standalonePaging",
  /** Divisions that fail for some entities, in reads. */
  "errors",
] as const;
export type Feature = (typeof FEATURES)[number];

/** The static type of a variable. Each type includes null. */
export type Type =
  | "node"
  | "relationship"
  | "path"
  | "number"
  /** Anything that a property can hold. */
  | "value"
  | "nodes"
  | "relationships"
  /** Lists from `collect`, whose order is not specified. */
  | "nodeBag"
  | "valueBag"
  /** One of several paths that the engine may choose, all of the same length. */
  | "pathOfKnownLength"
  /** A variable that depends on the engine's choice of path. It is never used. */
  | "undetermined";

export type Scope = ReadonlyMap<string, Type>;

export const namesOf = (scope: Scope, ...types: Type[]): string[] =>
  [...scope].filter(([, type]) => types.includes(type)).map(([name]) => name);

/** Whether all correct engines give a variable of this type the same value. */
export const isDetermined = (type: Type) =>
  !["nodeBag", "valueBag", "pathOfKnownLength", "undetermined"].includes(type);

/** An alternative and its weight. A weight of 0 or false excludes it. */
export type Choice<T> = readonly [weight: number | false, make: () => T];

/** Passed in because patterns and expressions are mutually recursive. */
export interface Subqueries {
  clauses(source: Source, scope: Scope): Clause[];
  chain(source: Source, scope: Scope): Chain;
}

export class Source {
  readonly random: SeededRandom;
  readonly features: readonly Feature[];
  readonly subqueries: Subqueries;
  #variables = 0;
  /** The number of subqueries around the current position. */
  nesting = 0;
  /** Whether the statement may have divisions anywhere. */
  divides = false;

  constructor(random: SeededRandom, features: readonly Feature[], subqueries: Subqueries) {
    this.random = random;
    this.features = features;
    this.subqueries = subqueries;
  }

  has(feature: Feature): boolean {
    return this.features.includes(feature);
  }

  percent(probability: number): boolean {
    return this.random.chance(probability, 100);
  }

  maybe<T>(probability: number, make: () => T): T | undefined {
    return this.percent(probability) ? make() : undefined;
  }

  pick<const T>(choices: readonly T[]): T {
    return this.random.pick(choices);
  }

  several<T>(min: number, max: number, make: (at: number) => T): T[] {
    return Array.from({ length: this.random.between(min, max) }, (_, at) => make(at));
  }

  choose<T>(...choices: Choice<T>[]): T {
    let rest = this.random.below(choices.reduce((sum, [weight]) => sum + Number(weight), 0));
    const [, make] = choices.find(([weight]) => {
      rest -= Number(weight);
      return rest < 0;
    })!;
    return make();
  }

  /** A variable name that the query has not used. */
  fresh(prefix: string): string {
    this.#variables += 1;
    return `${prefix}${this.#variables}`;
  }
}
