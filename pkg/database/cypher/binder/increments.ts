import { Float } from "../../../storage/values/index.ts";
import type { Expression, SetItem } from "../parser/ast.ts";
import { namesIn } from "./names.ts";

/**
 * Whether an assignment has the form `n.x = n.x + k` or `n.x = n.x - k`, where `k` does not mention
 * `n`. The old value may also be written as `coalesce(n.x, 0)`.
 */
export function isIncrement({
  target,
  key,
  value,
}: Extract<SetItem, { kind: "property" }>): boolean {
  if (target.kind !== "variable") return false;
  const isProperty = (one: Expression | undefined): boolean =>
    one?.kind === "property" &&
    one.key === key &&
    one.target.kind === "variable" &&
    one.target.name === target.name;
  const isOldValue = (one: Expression): boolean => {
    if (one.kind !== "call" || one.name.toLowerCase() !== "coalesce") return isProperty(one);
    const [first, fallback] = one.arguments;
    if (!isProperty(first) || fallback?.kind !== "literal") return false;
    return (fallback.value instanceof Float ? fallback.value.value : fallback.value) === 0;
  };
  const isDelta = (one: Expression): boolean => !namesIn(one).has(target.name);
  const isSum = (one: Expression): boolean => {
    if (one.kind !== "binary") return isOldValue(one);
    const { operator, left, right } = one;
    if (operator !== "+" && operator !== "-") return false;
    return (isSum(left) && isDelta(right)) || (operator === "+" && isDelta(left) && isSum(right));
  };
  return value.kind === "binary" && isSum(value);
}
