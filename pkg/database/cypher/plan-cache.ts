import type { Statistics } from "../../storage/keyed-graph.ts";
import type { Binder } from "./binder/binder.ts";
import { type CompiledPlan, compilePlan } from "./executor/compile-plan.ts";
import { optimize, type RuleName } from "./optimizer/optimize.ts";
import { CostModel } from "./planner/cost-model.ts";
import type { Pipeline } from "./planner/plan.ts";
import { contains } from "./planner/traversal.ts";

/** After its first executions, a plan's statistics are compared only this often. */
const CHECK_EVERY = 16;

/** The schema for which each plan was made; undefined for a plan without patterns. */
const signatures = new WeakMap<CompiledPlan, string | undefined>();

/** The plan of one statement. It is made again when the indexes change, or a count doubles or halves. */
export class PlanCache {
  readonly #logical: Pipeline;
  readonly #width: number;
  readonly #binder: Binder;
  readonly #disabledRules: ReadonlySet<RuleName>;
  readonly #hasPatterns: boolean;
  #current:
    | { readonly compiled: CompiledPlan; readonly hasDiverged: CostModel["hasDiverged"] }
    | undefined;
  #uses = 0;

  constructor(
    logical: Pipeline,
    width: number,
    binder: Binder,
    disabledRules: ReadonlySet<RuleName>,
  ) {
    this.#logical = logical;
    this.#width = width;
    this.#binder = binder;
    this.#disabledRules = disabledRules;
    this.#hasPatterns = contains(logical, ({ op }) => op === "match");
  }

  planFor(statistics: Statistics, retried: CompiledPlan | undefined): CompiledPlan {
    const signature = this.#hasPatterns ? statistics.schemaSignature : undefined;
    if (retried !== undefined && signatures.get(retried) === signature) return retried;
    const current = this.#current;
    this.#uses += 1;
    if (current !== undefined && signatures.get(current.compiled) === signature) {
      const isChecked = this.#uses < CHECK_EVERY || this.#uses % CHECK_EVERY === 0;
      if (!isChecked || !current.hasDiverged(statistics)) return current.compiled;
    }
    const model = new CostModel(statistics, this.#disabledRules);
    const compiled = compilePlan(
      optimize(this.#logical, model, this.#disabledRules),
      this.#width,
      this.#binder,
    );
    signatures.set(compiled, signature);
    this.#current = { compiled, hasDiverged: model.hasDiverged };
    return compiled;
  }
}
