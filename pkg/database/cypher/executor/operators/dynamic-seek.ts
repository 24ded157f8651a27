import type { EntityKind } from "../../../../storage/keyed-graph.ts";
import { seekMoves } from "../../planner/access-paths.ts";
import { CostModel, selectivity } from "../../planner/cost-model.ts";
import type { Step, StepOf } from "../../planner/plan.ts";
import type { Compiler } from "../compiler.ts";
import type { Operator } from "../cursor.ts";
import { compileLabelList } from "../expressions/entities.ts";
import type { ExecutionState } from "../state.ts";
import { rangePages } from "./index-range.ts";
import { scanInstead, seekPages } from "./index-seek.ts";
import { compileSeekValues, distinctKeys, keyScan } from "./key-scan.ts";

/** The lists of names whose access paths one execution remembers. */
const CHOICES_MAX = 1_000;

/** An index lookup, or else the labels or types to scan. Undefined stands for all of them. */
type Choice = Step | { readonly op: "scan"; readonly names: readonly (string | undefined)[] };

/** Chooses the access path for labels or types that are known only at run time. */
export function compileDynamicSeek(step: StepOf<"dynamic-seek">, c: Compiler): Operator {
  const entity = step.variable.holds as EntityKind;
  const namesOf = compileLabelList([step.labels], c);
  const sought = compileSeekValues(step.seeks, c);
  const choicesOf = c.local(() => new Map<string, Choice>());
  return keyScan(step.variable, (run) => {
    const names = namesOf(run.row, run);
    const choices = choicesOf(run);
    const key = JSON.stringify(names);
    const choice = choices.get(key) ?? choose(step, names, run);
    if (choices.size < CHOICES_MAX) choices.set(key, choice);
    if (choice.op === "index-seek") return seekPages(choice.seeks, sought, run);
    if (choice.op === "index-range") return rangePages(choice, sought, run);
    const scans = (choice.op === "scan" ? choice.names : []).map((label) =>
      scanInstead({ entity, label }, run),
    );
    return scans.length === 1 ? scans[0] : distinctKeys(scans, run);
  });
}

function choose(
  { variable, labels: { how }, seeks }: StepOf<"dynamic-seek">,
  names: readonly string[],
  { graph }: ExecutionState,
): Choice {
  if (names.length === 0) return { op: "scan", names: how === "all" ? [undefined] : [] };
  const entity = variable.holds as EntityKind;
  const model = new CostModel(graph.keyed.statistics);
  const labels = how === "any" ? [{ names }] : names.map((name) => ({ names: [name] }));
  const target = { variable, entity, labels, seeks, either: [], selectivity, order: undefined };
  const moves = seekMoves(target, model);
  const [best] = moves.sort((one, other) => one.cost - other.cost);
  const [smallest] = labels.sort(
    (one, other) => model.rows(entity, one.names) - model.rows(entity, other.names),
  );
  return best?.step ?? { op: "scan", names: smallest?.names ?? [] };
}
