import { literalSet, rangeSet } from "./case-folding.ts";
import { readEscape } from "./escapes.ts";
import type { Scanner } from "./scanner.ts";
import { type CharacterSet, complement, invalid, unsupported } from "./syntax.ts";

const VERTICAL_TAB = 0x0b;

/**
 * Reads a character class whose `[` has been consumed. Union binds tighter than `&&`, and `^`
 * negates the whole class.
 */
export function readClass(scanner: Scanner): CharacterSet {
  const isNegated = scanner.peekRaw() === "^" && scanner.accept("^");
  const operands: CharacterSet[] = [];
  let members = "";
  let isIntersection = false;
  /** The members of the current operand: `n` for a nested class, `m` for any other. */
  let shape = "";
  // A `]` in the first position is a literal.
  while ((members === "" && !isIntersection) || !scanner.accept("]")) {
    if (scanner.peek() === "") throw invalid("a character class lacks its closing ]");
    if (scanner.peek() !== "&") shape += scanner.peek() === "[" ? "n" : "m";
    if (scanner.accept("[")) members += readClass(scanner);
    else if (!scanner.accept("&")) members += readMember(scanner, readCharacter(scanner, false));
    else if (scanner.accept("&")) {
      // Java would exempt the leading nested classes from the following intersection.
      if (isIntersection && /^n+m/.test(shape))
        throw unsupported("a mixed operand between two &&", "enclose the operand in [ and ]");
      if (members !== "") operands.push(`[${members}]`);
      else if (isIntersection) throw ambiguousIntersection();
      members = "";
      shape = "";
      isIntersection = true;
    } else if (isIntersection) throw ambiguousIntersection();
    else members += readMember(scanner, "&".charCodeAt(0));
  }
  if (members === "") throw ambiguousIntersection();
  const set = `[${[...operands, `[${members}]`].join("&&")}]`;
  return isNegated ? complement(set) : set;
}

/** Java accepts these forms, with results that depend on the order of the members. */
function ambiguousIntersection(): Error {
  const construct = "&& without a right operand, or followed by a single &, in a character class";
  return unsupported(construct, String.raw`write \& for a literal ampersand`);
}

function readCharacter(scanner: Scanner, endsRange: boolean): number | CharacterSet {
  const character = scanner.next();
  if (character !== "\\") return character.codePointAt(0) ?? 0;
  const isRangeBound = endsRange || scanner.peekRaw(1) === "-";
  if (scanner.peekRaw() !== "v" || !isRangeBound) return readEscape(scanner);
  scanner.nextRaw();
  return VERTICAL_TAB;
}

/** Reads the rest of a range, if `first` starts one. */
function readMember(scanner: Scanner, first: number | CharacterSet): CharacterSet {
  if (typeof first === "string") return first;
  if (scanner.peek() !== "-" || "[]".includes(scanner.peekRaw(1)))
    return literalSet(first, scanner.folding);
  scanner.next();
  const last = readCharacter(scanner, true);
  if (typeof last === "number" && last >= first) return rangeSet(first, last, scanner.folding);
  throw invalid(`the range that starts at ${String.fromCodePoint(first)} has no valid end`);
}
