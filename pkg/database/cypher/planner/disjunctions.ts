import { isInfallibleTest } from "../optimizer/infallible.ts";
import { BOOLEAN } from "../types.ts";
import { withoutLeaves } from "./pattern-core.ts";
import type { Expr, Pattern } from "./plan.ts";
import { isSargable } from "./seeks.ts";
import { conjuncts, disjuncts, isVolatile, variablesIn } from "./traversal.ts";

/** Each disjunct is planned separately, and tests all earlier ones. */
const DISJUNCTS_MAX = 64;
const SPLITS_MAX = 3;
const TRUE: Expr = { kind: "literal", value: true, type: BOOLEAN, at: 0 };
const FALSE: Expr = { ...TRUE, value: false };

/** The matches of a pattern for which one disjunct of an OR is the first that is true. */
export interface Branch {
  /** It has these matches, and perhaps others. */
  readonly pattern: Pattern;
  /** Selects them. It evaluates the disjuncts in the order of the OR. Undefined if there are no others. */
  readonly test: Expr | undefined;
}

/** A part of a pattern, whose matches are those of the branches. No match is in two of them. */
export interface Split {
  readonly core: Pattern;
  readonly branches: readonly Branch[];
  /** Several branches expand the same relationships for one input row. */
  readonly repeatsExpansions: boolean;
}

/** The ways to split a pattern at an OR, so that a disjunct can use an index. */
export function splits(pattern: Pattern): readonly Split[] {
  // Two branches could select different paths between the same nodes.
  if (pattern.connections.some(({ kind }) => kind === "selection")) return [];
  const splittable = pattern.predicates.filter((predicate) => {
    const parts = disjuncts(predicate);
    const isWithinLimit = parts.length > 1 && parts.length <= DISJUNCTS_MAX;
    return isWithinLimit && parts.some((part) => conjuncts(part).some(isSargable));
  });
  if (splittable.length === 0 || isVolatile(pattern)) return [];
  const isOuter = (part: Expr): boolean =>
    !pattern.binds.some(({ slot }) => variablesIn(part).has(slot));
  return splittable.slice(0, SPLITS_MAX).map((predicate) => {
    const core = withoutLeaves(pattern, [predicate]);
    const others = core.predicates.filter((one) => one !== predicate);
    const branches = disjuncts(predicate).map((own, at, all): Branch => {
      const earlier = all.slice(0, at);
      // In `x = 0 OR n.id = 10 / x`, the first disjunct guards the value that is sought.
      const guard = earlier.some(isOuter) ? [firstTrue(earlier.filter(isOuter), TRUE)] : [];
      const implied = conjuncts(own).filter(
        (one) => isOuter(one) || isInfallibleTest(one) || isSargable(one),
      );
      const isExact = earlier.every(isOuter) && implied.length === conjuncts(own).length;
      return {
        pattern: { ...core, predicates: [...others, ...guard, ...implied] },
        test: isExact ? undefined : firstTrue(earlier, own),
      };
    });
    const isGuarded = disjuncts(predicate).some((one) => conjuncts(one).some(isOuter));
    return { core, branches, repeatsExpansions: core.connections.length > 0 && !isGuarded };
  });
}

/** False if one of the `earlier` predicates is true, and otherwise `own`. */
function firstTrue(earlier: readonly Expr[], own: Expr): Expr {
  if (earlier.length === 0) return own;
  const branches = earlier.map((when) => ({ when, result: FALSE }));
  return { kind: "case", subject: undefined, branches, otherwise: own, type: BOOLEAN, at: 0 };
}
