import type { Analyzer } from "../analysis/analyzers.ts";
import { prefixRange } from "../postings.ts";
import type { PatternQuery } from "./query.ts";

const ANY_STRING = Symbol("*");
const ANY_CHARACTER = Symbol("?");

type Part = string | typeof ANY_STRING | typeof ANY_CHARACTER;

/** Compiles a term with `*` and `?`. As in Lucene, an escaped character is not normalized. */
export function compileWildcard(
  text: string,
  analyzer: Analyzer,
): Pick<PatternQuery, "range" | "accepts"> {
  const parts = (text.match(/\\.|\*+|\?|[^\\*?]+/gsu) ?? []).flatMap((part): readonly Part[] => {
    if (part.startsWith("\\")) return [part.slice(1)];
    if (part.startsWith("*")) return [ANY_STRING];
    return part === "?" ? [ANY_CHARACTER] : [...analyzer.normalize(part)];
  });
  const literals = parts.findIndex((part) => typeof part !== "string");
  const range = prefixRange(parts.slice(0, literals).join(""));
  if (literals === parts.length - 1 && parts[literals] === ANY_STRING) return { range };
  return { range, accepts: (term) => matches(parts, term) };
}

/** Backtracks only to the last `*`, so the time is at most quadratic in the term's length. */
function matches(parts: readonly Part[], term: string): boolean {
  const width = (at: number): number => ((term.codePointAt(at) as number) > 0xffff ? 2 : 1);
  let next = 0;
  let star = -1;
  let starEnd = 0;
  for (let at = 0; at < term.length;) {
    const part = parts[next];
    if (part === ANY_STRING) {
      star = next++;
      starEnd = at;
    } else if (part === ANY_CHARACTER || (part !== undefined && term.startsWith(part, at))) {
      at += width(at);
      next += 1;
    } else if (star < 0) return false;
    else {
      starEnd += width(starEnd);
      at = starEnd;
      next = star + 1;
    }
  }
  return next + (parts[next] === ANY_STRING ? 1 : 0) === parts.length;
}
