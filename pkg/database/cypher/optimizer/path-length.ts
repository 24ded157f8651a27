import type { Assignment, Expr, Pipeline, Step, Variable } from "../planner/plan.ts";
import { contains, transform } from "../planner/traversal.ts";
import { BOOLEAN, INTEGER } from "../types.ts";

/** The relationship variables of each named path, by its slot. */
type Paths = Map<number, { readonly edges: readonly Variable[]; readonly isOptional: boolean }>;

/**
 * Computes the length of a named path from its relationship variables. If nothing else reads the
 * path, `prune-variables` then drops it.
 */
export function pathLength(pipeline: Pipeline): Pipeline {
  // No key survives a commit.
  if (contains(pipeline, ({ op }) => op === "transactions")) return pipeline;
  const paths: Paths = new Map();
  const steps = pipeline.steps.map((given) => {
    const step = paths.size === 0 ? given : withLengths(given, paths);
    if (step.op === "aggregation") paths.clear();
    for (const { variable, value } of namedPaths(step)) {
      if (value.kind !== "path" || value.edges.length === 0) continue;
      const isOptional = step.op === "optional";
      if (!isOptional || value.edges.every((edge) => step.body.outputs.includes(edge)))
        paths.set(variable.slot, { edges: value.edges, isOptional });
    }
    return step;
  });
  return { ...pipeline, steps };
}

function namedPaths(step: Step): readonly Assignment[] {
  if (step.op === "projection") return step.assignments;
  if (step.op !== "optional") return [];
  return step.body.steps.flatMap((inner) => (inner.op === "match" ? inner.pattern.paths : []));
}

function withLengths(step: Step, paths: Paths): Step {
  const pathOf = (part: Expr | undefined) =>
    part?.kind === "variable" ? paths.get(part.slot) : undefined;
  const replaced = transform(step, (part) => {
    if (part.kind !== "call") return undefined;
    const [argument] = part.arguments;
    const list = part.name === "size" && argument?.kind === "call" ? argument : undefined;
    const isLength = part.name === "length" || list?.name === "relationships";
    if (!isLength && list?.name !== "nodes") return undefined;
    const path = pathOf(list === undefined ? argument : list.arguments[0]);
    return path && lengthOf(path.edges, isLength ? 0 : 1, path.isOptional, part.at);
  });
  if (replaced.op !== "aggregation") return replaced;
  // A path is null exactly if its relationships are.
  const calls = replaced.calls.map((call) => {
    const path = call.name === "count" && !call.isDistinct ? pathOf(call.value) : undefined;
    return path === undefined
      ? call
      : { ...call, value: path.isOptional ? path.edges[0] : undefined };
  });
  return { ...replaced, calls };
}

function lengthOf(
  edges: readonly Variable[],
  added: number,
  isOptional: boolean,
  at: number,
): Expr {
  const common = { type: INTEGER, at };
  const lists = edges.filter(({ holds }) => holds !== "edge");
  const fixed: Expr = { ...common, kind: "literal", value: added + edges.length - lists.length };
  const length = lists.reduce<Expr>(
    (left, list) => ({
      ...common,
      kind: "binary",
      operator: "+",
      left,
      right: { ...common, kind: "call", name: "size", arguments: [list], isVolatile: false },
    }),
    fixed,
  );
  if (!isOptional) return length;
  const when: Expr = {
    kind: "is-null",
    operand: edges[0] as Variable,
    negated: true,
    type: BOOLEAN,
    at,
  };
  const branches = [{ when, result: length }];
  return { ...common, kind: "case", subject: undefined, branches, otherwise: undefined };
}
