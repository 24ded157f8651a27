import type { LabelSets } from "./cost-model.ts";
import type { Assignment, Expr, Pattern, Pipeline, Step, Variable } from "./plan.ts";
import { requiredLabels } from "./seeks.ts";
import { contains } from "./traversal.ts";

/**
 * The labels that a node had in the clause that bound it, followed through projections, `collect`,
 * `UNWIND`, `IN` and subqueries. A later clause may remove them, so they serve only for estimates.
 */
export class CarriedLabels {
  readonly #statement: Pipeline;
  #isCollected = false;
  readonly #own = new Map<number, LabelSets>();
  /** The earlier variable whose value, or an item of it, a variable holds. */
  readonly #origins = new Map<number, Variable>();

  constructor(statement: Pipeline) {
    this.#statement = statement;
  }

  of({ slot }: Variable): LabelSets {
    if (!this.#isCollected)
      contains(this.#statement, (part) => {
        if (part.op !== undefined) this.#collect(part as Step);
        return false;
      });
    this.#isCollected = true;
    const origin = this.#origins.get(slot);
    return [...(this.#own.get(slot) ?? []), ...(origin ? this.of(origin) : [])];
  }

  #collect(step: Step): void {
    const assign = ({ variable, value }: Assignment): void => this.#derive(variable, value);
    if (step.op === "match") this.#collectPattern(step.pattern);
    else if (step.op === "projection") step.assignments.forEach(assign);
    else if (step.op === "unwind") this.#derive(step.variable, step.list);
    else if (step.op === "aggregation") {
      step.keys.forEach(assign);
      for (const { name, variable, value } of step.calls)
        if (name === "collect") this.#derive(variable, value);
    } else if (step.op === "apply" || step.op === "transactions")
      for (const [at, result] of step.results.entries())
        this.#derive(result, step.body.outputs[at]);
  }

  #collectPattern({ nodes, binds, predicates }: Pattern): void {
    for (const node of nodes.filter((one) => binds.includes(one))) {
      const sets = predicates.map((predicate) => requiredLabels(predicate, node));
      this.#own.set(
        node.slot,
        sets.filter((names) => names !== undefined),
      );
      for (const one of predicates)
        if (one.kind === "binary" && ["=", "IN"].includes(one.operator) && one.left === node)
          this.#derive(node, one.right);
    }
  }

  #derive(variable: Variable, value: Expr | undefined): void {
    if (value?.kind === "index" || value?.kind === "slice") this.#derive(variable, value.target);
    else if (value?.kind === "list") this.#derive(variable, value.items[0]);
    // Slots ascend in the order of the clauses, so no chain of origins is a cycle.
    else if (value?.kind === "variable" && value.slot < variable.slot)
      this.#origins.set(variable.slot, value);
  }
}
