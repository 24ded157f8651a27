import type { Expr, Labels, Step, StepOf } from "../planner/plan.ts";
import { contains, slotsIn } from "../planner/traversal.ts";
import { BOOLEAN } from "../types.ts";
import { isInfallibleTest } from "./infallible.ts";

/** The scan passes over all relationships, so the expansion must be expected to visit this share. */
const SHARE_MIN = 1 / 4;

/**
 * Replaces the expansion of a whole label by a scan of the relationships, if their properties are
 * read. The scan reads those columns in order, and finds the ends of only the relationships that pass.
 * @param run - the first steps of a pipeline
 * @param stored - gives the number of all relationships
 */
export function scanRelationships(
  run: readonly Step[],
  later: readonly Step[],
  stored: () => number,
): readonly Step[] {
  const [scan, expand, third] = run;
  if (scan?.op !== "node-scan" || expand?.op !== "expand" || expand.isInto) return run;
  const { relationship, isForward, estimatedRows = 0 } = expand;
  const { edge, types } = relationship;
  const readsProperty = contains(
    [run, later],
    ({ kind, target }) => kind === "property" && target === edge,
  );
  const isScanned = (isForward ? relationship.from : relationship.to).slot === scan.node.slot;
  if (!isScanned || !readsProperty || estimatedRows < SHARE_MIN * stored()) return run;
  const predicates = third?.op === "filter" ? third.predicates : [];
  const early = predicates.filter(
    (one) => isInfallibleTest(one) && slotsIn(one).every((slot) => slot === edge.slot),
  );
  const late = [...labelTests(scan), ...predicates.filter((one) => !early.includes(one))];
  const passing = third?.op === "filter" ? (third.estimatedRows ?? 0) : estimatedRows;
  const filter = (tested: readonly Expr[]): Step[] =>
    tested.length === 0 ? [] : [{ op: "filter", predicates: tested, estimatedRows: passing }];
  return [
    { op: "type-scan", edge, types, estimatedRows },
    ...filter(early),
    { op: "endpoints", relationship, isFromKnown: false, isToKnown: false, estimatedRows: passing },
    ...filter(late),
    ...run.slice(third?.op === "filter" ? 3 : 2),
  ];
}

function labelTests({ node, labels: names }: StepOf<"node-scan">): Expr[] {
  const operands = names.map((name): Labels => ({ kind: "name", name }));
  const labels: Labels | undefined = names.length < 2 ? operands[0] : { kind: "or", operands };
  if (labels === undefined) return [];
  return [{ kind: "has-labels", target: node, labels, inPattern: true, type: BOOLEAN, at: 0 }];
}
