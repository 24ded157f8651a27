import { contains, isNullable } from "./analysis.ts";
import { interpretAt } from "./interpreter.ts";
import type { ParsedPattern } from "./syntax.ts";
import { translateSearch } from "./translate.ts";

export interface Match {
  readonly start: number;
  readonly end: number;
  /** Where the search for the following match begins. */
  readonly next: number;
  /** The whole match, and then each group; null if it took no part. */
  readonly groups: readonly (string | null)[];
}

/**
 * Returns a function that finds successive matches, as Java's `Matcher.find` does. A RegExp finds
 * where a match starts. The interpreter supplies its groups, and its end where an empty iteration
 * could make JavaScript choose another one.
 */
export function matchFinder({
  root,
  groupCount,
}: ParsedPattern): (text: string, from: number, limit: number) => Match[] {
  const locator = translateSearch(root);
  const isExact =
    groupCount === 0 && !contains(root, (node) => node.kind === "repeat" && isNullable(node.body));
  return (text, from, limit) => {
    const matches: Match[] = [];
    for (let start = from; start <= text.length && matches.length < limit;) {
      let captures: readonly (string | undefined)[] | undefined;
      if (locator !== undefined) {
        locator.lastIndex = start;
        const found = locator.exec(text);
        if (found === null) break;
        start = found.index;
        if (isExact) captures = found;
      }
      captures ??= interpretAt(root, text, start);
      const end = start + (captures?.[0]?.length ?? 0);
      const next = end > start ? end : start + ((text.codePointAt(start) ?? 0) > 0xffff ? 2 : 1);
      const groups =
        captures && Array.from({ length: groupCount + 1 }, (_, at) => captures[at] ?? null);
      if (groups !== undefined) matches.push({ start, end, next, groups });
      start = next;
    }
    return matches;
  };
}
