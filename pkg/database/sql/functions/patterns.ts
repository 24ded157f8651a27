import { SqlError } from "../errors.ts";
import { cellBytes, type StatementMemory } from "../statement-memory.ts";
import { packItems } from "../types/arrays.ts";
import type { SqlFunction } from "./function.ts";
import type { Match } from "./posix-match.ts";
import { parseRegex } from "./regex-syntax.ts";
import { RegularExpression } from "./regular-expression.ts";
import { lower } from "./strings.ts";

const PATTERN_CACHE_MAX = 200;
const STEPS_PER_WATCH = 65_536;

const ANY = Symbol("any text");
const ONE = Symbol("one character");
/** An escape character at the end, which is an error only if matching gets that far. */
const DANGLING = Symbol("escape");
type Part = string | typeof ANY | typeof ONE | typeof DANGLING;
type Pattern = readonly Part[];
const likeCache = new Map<string, Pattern>();

function checkEscape(escaping: string): void {
  if ([...escaping].length > 1)
    throw new SqlError("22025", "invalid escape string", {
      hint: "Escape string must be empty or one character.",
    });
}

/** Compiles a LIKE pattern: `%` matches any sequence and `_` one character. */
function likePattern(pattern: string, escaping: string): Pattern {
  const key = `${escaping}\0${pattern}`;
  const cached = likeCache.get(key);
  if (cached !== undefined) return cached;
  const all = Array.from(pattern);
  checkEscape(escaping);
  const parts: Part[] = [];
  for (let at = 0; at < all.length; at += 1) {
    const character = all[at] as string;
    if (character === escaping) parts.push(all[++at] ?? DANGLING);
    else parts.push(character === "%" ? ANY : character === "_" ? ONE : character);
  }
  if (likeCache.size >= PATTERN_CACHE_MAX) likeCache.clear();
  likeCache.set(key, parts);
  return parts;
}

/** Backtracks only to the last `%`, so that no pattern takes exponential time. */
function isLike(text: string, pattern: string, escaping: string, watch: () => void): boolean {
  const given = Array.from(text);
  const parts = likePattern(pattern, escaping);
  let [at, part, anyPart, anyAt] = [0, 0, -1, 0];
  for (let step = 1; at < given.length; step += 1) {
    if (step % STEPS_PER_WATCH === 0) watch();
    if (parts[part] === DANGLING)
      throw new SqlError("22025", "LIKE pattern must not end with escape character");
    if (parts[part] === ANY) {
      anyPart = part;
      anyAt = at;
      part += 1;
    } else if (parts[part] === ONE || parts[part] === given[at]) {
      part += 1;
      at += 1;
    } else if (anyPart >= 0) {
      part = anyPart + 1;
      anyAt += 1;
      at = anyAt;
    } else return false;
  }
  while (parts[part] === ANY) part += 1;
  return part === parts.length;
}

const regExpCache = new Map<string, RegularExpression>();

function regularExpression(pattern: string, flags: string): RegularExpression {
  const key = `${flags}\0${pattern}`;
  const cached = regExpCache.get(key);
  if (cached !== undefined) return cached;
  const compiled = new RegularExpression(parseRegex(pattern, flags));
  if (regExpCache.size >= PATTERN_CACHE_MAX) regExpCache.clear();
  regExpCache.set(key, compiled);
  return compiled;
}

const SIMILAR_PARTS: Readonly<Record<string, string>> = {
  "%": ".*",
  _: ".",
  "(": "(?:",
  ".": "\\.",
  "^": "\\^",
  $: "\\$",
  "\\": "\\\\",
};
/** What the two escaped double quotes become: the part between them is the only group. */
const SEPARATORS = ["){1,1}?(", "){1,1}(?:"];

/** Translates a SIMILAR TO pattern into a regular expression. */
function similarToRegex(pattern: string, escaping = "\\"): string {
  checkEscape(escaping);
  const all = Array.from(pattern);
  let [source, separators, isInBracket] = ["", 0, false];
  for (let at = 0; at < all.length; at += 1) {
    const character = all[at] as string;
    if (character === escaping) {
      const escaped = all[++at];
      if (escaped !== '"' || isInBracket) source += escaped === undefined ? "" : `\\${escaped}`;
      else if (separators < SEPARATORS.length) source += SEPARATORS[separators++];
      else throw new SqlError("2200C", "SQL regular expression has more than two separators");
    } else if (isInBracket) {
      source += character === "\\" ? "\\\\" : character;
      isInBracket = character !== "]";
    } else {
      source += SIMILAR_PARTS[character] ?? character;
      isInBracket = character === "[";
    }
  }
  return `^(?:${source})$`;
}

function withoutGlobal(flags: string, name: string): string {
  if (!flags.includes("g")) return flags;
  throw new SqlError("22023", `${name}() does not support the "global" option`);
}

function atLeast(least: number, value: bigint, parameter: string): number {
  if (value >= least) return Number(value);
  throw new SqlError("22023", `invalid value for parameter "${parameter}": ${value}`);
}

/** The UTF-16 offset of a character position, which counts from 1. */
function offsetOf(text: string, start: bigint): number {
  const count = atLeast(1, start, "start") - 1;
  if (count === 0) return 0;
  const all = Array.from(text);
  return count > all.length ? text.length + 1 : all.slice(0, count).join("").length;
}

/** The capture groups of a match, or the whole match if the pattern has none. */
const capturesOf = ({ groups }: Match) => (groups.length > 1 ? groups.slice(1) : groups);

/** Replaces each match with the template, in which `\1` to `\9`, `\&` and `\\` are expanded. */
function replaceMatches(
  text: string,
  matches: readonly Match[],
  template: string,
  memory: StatementMemory,
): string {
  let [result, at] = ["", 0];
  for (const { start, end, groups } of matches) {
    const expanded = template.replace(/\\([1-9&\\])/g, (_, name: string) =>
      name === "\\" ? name : (groups[name === "&" ? 0 : Number(name)] ?? ""),
    );
    result += text.slice(at, start) + expanded;
    memory.checkPeak(cellBytes(result));
    at = end;
  }
  return result + text.slice(at);
}

/** As in PostgreSQL, an empty match at either end or right after another match does not split. */
function splitAtMatches(text: string, matches: readonly Match[]): readonly string[] {
  const parts: string[] = [];
  let at = 0;
  for (const { start, end } of matches) {
    if (start === end && (start === at || start === text.length)) continue;
    parts.push(text.slice(at, start));
    at = end;
  }
  return [...parts, text.slice(at)];
}

/**
 * LIKE, SIMILAR TO and the regular expression functions.
 * @param watch - a cancellation point
 */
export function patternFunctions(
  watch: () => void,
  memory: StatementMemory,
): Readonly<Record<string, SqlFunction>> {
  const find = (text: string, pattern: string, flags: string, start = 1n, count?: number) =>
    regularExpression(pattern, flags.replaceAll("g", "")).matches(
      text,
      offsetOf(text, start),
      count ?? (flags.includes("g") ? Number.POSITIVE_INFINITY : 1),
      watch,
    );
  return {
    like: (text: string, pattern: string, escaping = "\\") =>
      isLike(text, pattern, escaping, watch),
    ilike: (text: string, pattern: string, escaping = "\\") =>
      isLike(lower(text), lower(pattern), lower(escaping), watch),
    similar_to: (text: string, pattern: string, escaping?: string) =>
      regularExpression(similarToRegex(pattern, escaping), "").test(text),
    similar_to_escape: similarToRegex,
    matches: (text: string, pattern: string, flags: string) =>
      regularExpression(pattern, withoutGlobal(flags, "regexp_like")).test(text),
    substring_match: (text: string, pattern: string) =>
      find(text, pattern, "").map(capturesOf)[0]?.[0],
    regexp_match: (text: string, pattern: string, flags = "") =>
      find(text, pattern, withoutGlobal(flags, "regexp_match")).map(capturesOf).map(packItems)[0],
    regexp_all: (text: string, pattern: string, flags: string) =>
      JSON.stringify(find(text, pattern, flags).map(capturesOf).map(packItems)),
    regexp_count: (text: string, pattern: string, start = 1n, flags = "") =>
      BigInt(find(text, pattern, `${withoutGlobal(flags, "regexp_count")}g`, start).length),
    regexp_substr: (text: string, pattern: string, start = 1n, nth = 1n, flags = "", part = 0n) => {
      const [count, group] = [atLeast(1, nth, "n"), atLeast(0, part, "subexpr")];
      const match = find(text, pattern, withoutGlobal(flags, "regexp_substr"), start, count);
      const groups = match[count - 1]?.groups ?? [];
      return groups[groups.length === 1 && group === 1 ? 0 : group];
    },
    regexp_replace: (text: string, pattern: string, template: string, flags: string) =>
      replaceMatches(text, find(text, pattern, flags), template, memory),
    regexp_split_to_array: (text: string, pattern: string, flags = "") =>
      packItems(
        splitAtMatches(
          text,
          find(text, pattern, `${withoutGlobal(flags, "regexp_split_to_array")}g`),
        ),
      ),
  };
}
