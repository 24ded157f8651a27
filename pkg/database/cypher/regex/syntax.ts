/**
 * Regular expressions with the syntax and semantics of `java.util.regex`.
 *
 * `parser.ts` builds a tree in which every flag is already resolved. `translate.ts` prints the tree
 * as a JavaScript RegExp. The few trees that no RegExp can express run on `interpreter.ts`.
 */

/** A set of code points, as an operand of a JavaScript character class under the `v` flag. */
export type CharacterSet = string;

export type RegexNode =
  | { readonly kind: "set"; readonly source: CharacterSet }
  /** An anchor or a boundary, as JavaScript source. */
  | { readonly kind: "assertion"; readonly source: string }
  /** `\R` */
  | { readonly kind: "linebreak" }
  | { readonly kind: "sequence"; readonly items: readonly RegexNode[] }
  | { readonly kind: "alternation"; readonly items: readonly RegexNode[] }
  | { readonly kind: "group"; readonly body: RegexNode; readonly capture: number | undefined }
  | { readonly kind: "atomic"; readonly body: RegexNode }
  | { readonly kind: "backreference"; readonly capture: number; readonly folding: Folding }
  | Lookaround
  | Repeat;

export interface ParsedPattern {
  readonly root: RegexNode;
  readonly groupCount: number;
  readonly names: ReadonlyMap<string, number>;
}

export interface Lookaround {
  readonly kind: "lookaround";
  readonly body: RegexNode;
  readonly isBehind: boolean;
  readonly isNegated: boolean;
}

export interface Repeat {
  readonly kind: "repeat";
  readonly body: RegexNode;
  readonly min: number;
  readonly max: number;
  readonly isLazy: boolean;
}

/** Which characters are compared without regard to case. */
export type Folding = "none" | "ascii" | "unicode";

/** The pattern is invalid in Java, or uses a construct that is not supported. */
export class PatternError extends Error {
  override readonly name = "PatternError";
}

export function invalid(reason: string): PatternError {
  return new PatternError(`Invalid regular expression: ${reason}`);
}

export function unsupported(construct: string, remedy: string): PatternError {
  return new PatternError(`Regular expressions do not support ${construct}: ${remedy}`);
}

export function codePointSet(codePoint: number): CharacterSet {
  return `\\u{${codePoint.toString(16)}}`;
}

export const ANY_CHARACTER: CharacterSet = String.raw`[\x00-\u{10ffff}]`;

export function complement(set: CharacterSet): CharacterSet {
  return `[^${set}]`;
}
