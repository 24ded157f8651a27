import { shorthandSet } from "./properties.ts";
import { ANY_CHARACTER, type CharacterSet, complement } from "./syntax.ts";

type Flags = ReadonlySet<string>;

const TERMINATOR = String.raw`[\n\r\x85\u2028\u2029]`;
const NOT_INSIDE_CRLF = String.raw`(?!(?<=\r)\n)`;

/** A character that does not end a line. */
function lineCharacter(flags: Flags): CharacterSet {
  return complement(flags.has("d") ? "\\n" : TERMINATOR);
}

/** `.` */
export function dotSet(flags: Flags): CharacterSet {
  return flags.has("s") ? ANY_CHARACTER : lineCharacter(flags);
}

/** `^`. Under `(?m)` it never matches at the end of the input, even of an empty one. */
export function lineStart(flags: Flags): string {
  if (!flags.has("m")) return "^";
  return `(?<!${lineCharacter(flags)})${flags.has("d") ? "" : NOT_INSIDE_CRLF}(?!$)`;
}

/** `$` */
export function lineEnd(flags: Flags): string {
  if (!flags.has("m")) return lastLineEnd(flags);
  return `(?!${lineCharacter(flags)})${flags.has("d") ? "" : NOT_INSIDE_CRLF}`;
}

/** `\Z`: the end of the input, or the position before a final line terminator. */
export function lastLineEnd(flags: Flags): string {
  if (flags.has("d")) return String.raw`(?=\n?$)`;
  return String.raw`(?=(?:\r\n|${TERMINATOR})?$)${NOT_INSIDE_CRLF}`;
}

/**
 * `\b` or `\B`, as of Java 19: the word characters are those of `\w`, and the combining marks that
 * follow a letter or a digit.
 */
export function wordBoundary(flags: Flags, isNegated: boolean): string {
  const mark = String.raw`\p{Mn}(?<=[\p{L}\p{Nd}]\p{Mn}+)`;
  const word = `${shorthandSet("w", flags)}|${mark}`;
  const boundary = `(?<=${word})(?!${word})|(?<!${word})(?=${word})`;
  return isNegated ? `(?!${boundary})` : `(?=${boundary})`;
}
