import vm from "node:vm";
import { runtimeError } from "../../errors.ts";
import { CYPHER_LIMITS } from "../../limits.ts";
import { backtrackingDegree } from "../../regex/analysis.ts";
import { interpret } from "../../regex/interpreter.ts";
import { parsePattern, parseWithGroups } from "../../regex/parser.ts";
import { type Match, matchFinder } from "../../regex/search.ts";
import { type ParsedPattern, PatternError, type RegexNode } from "../../regex/syntax.ts";
import { translate } from "../../regex/translate.ts";

/** Whether the whole string matches. */
export type Matches = (text: string) => boolean;

/**
 * Compiles the pattern of `=~`, which has Java's syntax and semantics. A match that could backtrack
 * excessively runs under a timeout. Others do not, because the timeout costs more than most matches.
 * @param at - the operator's offset in the query
 * @throws CypherError for an invalid or unsupported pattern
 */
export function toMatches(pattern: string, at: number): Matches {
  let matches: Matches;
  try {
    matches = compile(parsePattern(pattern));
  } catch (error) {
    throw toCypherError(error, TOO_LARGE, at);
  }
  return (text) => {
    try {
      return matches(text);
    } catch (error) {
      throw toCypherError(error, tooComplex(text), at);
    }
  };
}

const TOO_LARGE = "is too large or nested too deeply";
const tooComplex = (text: string): string =>
  `is too complex for a string of ${text.length} characters`;

export interface Search extends ParsedPattern {
  /** @param onProgress - called with the number of matches so far; it throws to end the search */
  findAll(text: string, onProgress: (count: number) => void): readonly Match[];
}

/** Matches that are found under one timeout. */
const MATCHES_PER_PART = 1_000;

/** Like `toMatches`, for the matches inside a string. */
export function toSearch(pattern: string): Search {
  try {
    const parsed = parseWithGroups(pattern);
    const find = matchFinder(parsed);
    const degree = translate(parsed.root) ? backtrackingDegree(parsed.root) + 1 : Infinity;
    const findAll: Search["findAll"] = (text, onProgress) => {
      const isShort = Math.max(text.length, 2) ** degree <= CYPHER_LIMITS.matchStepsMax;
      const matches: Match[] = [];
      for (let from = 0; from <= text.length; onProgress(matches.length)) {
        const findPart = (): Match[] => find(text, from, MATCHES_PER_PART);
        try {
          const part = isShort ? findPart() : withTimeout(findPart, text);
          matches.push(...part);
          from = part[MATCHES_PER_PART - 1]?.next ?? Infinity;
        } catch (error) {
          throw toCypherError(error, tooComplex(text));
        }
      }
      return matches;
    };
    return { ...parsed, findAll };
  } catch (error) {
    throw toCypherError(error, TOO_LARGE);
  }
}

function compile(root: RegexNode): Matches {
  const translated = translate(root);
  if (translated === undefined) return (text) => withTimeout(() => interpret(root, text), text);
  const degree = Math.max(1, backtrackingDegree(root));
  return (text) =>
    Math.max(text.length, 2) ** degree <= CYPHER_LIMITS.matchStepsMax
      ? translated.test(text)
      : withTimeout(() => translated.test(text), text);
}

/** V8 reports an exhausted stack as a RangeError, and a RegExp beyond its limits as a SyntaxError. */
function toCypherError(error: unknown, limitReason: string, at?: number): unknown {
  const isLimit = error instanceof RangeError || error instanceof SyntaxError;
  if (!isLimit && !(error instanceof PatternError)) return error;
  const message = isLimit ? `The regular expression ${limitReason}: simplify it` : error.message;
  return runtimeError("ArgumentError", "InvalidArgumentValue", message, at);
}

const sandbox = { matches: (): unknown => false };
let context: vm.Context | undefined;
const script = new vm.Script("matches()");

/** A pause of the whole process also counts against the timeout, so a match is tried twice. */
function withTimeout<T>(matches: () => T, text: string): T {
  context ??= vm.createContext(sandbox);
  sandbox.matches = matches;
  for (let attempt = 1; attempt <= 2; attempt += 1) {
    try {
      return script.runInContext(context, { timeout: CYPHER_LIMITS.matchMs });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ERR_SCRIPT_EXECUTION_TIMEOUT") throw error;
    }
  }
  throw new PatternError(
    `The regular expression takes too long for a text of ${text.length} characters: ` +
      "avoid nested repetition, as in (a+)+",
  );
}
