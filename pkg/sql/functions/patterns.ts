import { SqlError } from "../errors.js";
import { cellBytes, type StatementMemory } from "../statement-memory.js";
import { packItems } from "../types/arrays.js";
import type { SqlFunction } from "./function.js";
import { type Match, RegularExpression } from "./regular-expression.js";

const PATTERN_CACHE_MAX = 200;
const STEPS_PER_WATCH = 65_536;

const ANY = Symbol("any text");
const ONE = Symbol("one character");
type Pattern = readonly (string | typeof ANY | typeof ONE)[];
const likeCache = new Map<string, Pattern>();

/** Compiles a LIKE pattern: `%` matches any sequence and `_` one character. */
function likePattern(pattern: string, escaping: string): Pattern {
  const key = `${escaping}\0${pattern}`;
  const cached = likeCache.get(key);
  if (cached !== undefined) return cached;
  const all = Array.from(pattern);
  const parts: (string | typeof ANY | typeof ONE)[] = [];
  for (let at = 0; at < all.length; at += 1) {
    let part: string | typeof ANY | typeof ONE | undefined = all[at];
    if (part === escaping) {
      at += 1;
      part = all[at];
    } else if (part === "%") part = ANY;
    else if (part === "_") part = ONE;
    if (part === undefined)
      throw new SqlError("22025", "LIKE pattern must not end with escape character");
    parts.push(part);
  }
  if (likeCache.size >= PATTERN_CACHE_MAX) likeCache.clear();
  likeCache.set(key, parts);
  return parts;
}

/**
 * Whether the string matches a LIKE pattern. Backtracks only to the last `%`, so that no pattern
 * takes exponential time.
 */
function isLike(text: string, pattern: string, escaping: string, watch: () => void): boolean {
  const given = Array.from(text);
  const parts = likePattern(pattern, escaping);
  let [at, part, anyPart, anyAt] = [0, 0, -1, 0];
  for (let step = 1; at < given.length; step += 1) {
    if (step % STEPS_PER_WATCH === 0) watch();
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

/** Translates the subset of PostgreSQL's regular expressions that JavaScript can express. */
function regularExpression(pattern: string, flags: string): RegularExpression {
  const isFolded = flags.includes("i") || pattern.startsWith("(?i)");
  const key = `${isFolded}\0${pattern}`;
  const cached = regExpCache.get(key);
  if (cached !== undefined) return cached;
  const source = pattern
    .replace(/^\(\?i\)/, "")
    .replace(/\\m|\\M|\\y/g, "\\b")
    .replace(/\[\[:(\w+):\]\]/g, (_, name: string) => CLASSES[name] ?? "")
    .replace(/\[:(\w+):\]/g, (_, name: string) => (CLASSES[name] ?? "").slice(1, -1));
  let native: RegExp;
  try {
    native = new RegExp(source, isFolded ? "gisu" : "gsu");
  } catch {
    throw new SqlError("2201B", `invalid regular expression: "${pattern.slice(0, 100)}"`);
  }
  if (regExpCache.size >= PATTERN_CACHE_MAX) regExpCache.clear();
  const compiled = new RegularExpression(native);
  regExpCache.set(key, compiled);
  return compiled;
}

const CLASSES: Readonly<Record<string, string>> = {
  alpha: "[\\p{L}]",
  digit: "[0-9]",
  alnum: "[\\p{L}\\p{N}]",
  space: "[\\s]",
  upper: "[\\p{Lu}]",
  lower: "[\\p{Ll}]",
  punct: "[\\p{P}\\p{S}]",
  xdigit: "[0-9a-fA-F]",
};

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
  const find = (text: string, pattern: string, flags: string) => {
    const countMax = flags.includes("g") ? Number.POSITIVE_INFINITY : 1;
    return regularExpression(pattern, flags).matches(text, countMax, watch);
  };
  return {
    like: (text: string, pattern: string, escaping = "\\") =>
      isLike(text, pattern, escaping, watch),
    ilike: (text: string, pattern: string, escaping = "\\") =>
      isLike(text.toLowerCase(), pattern.toLowerCase(), escaping, watch),
    similar_to: (text: string, pattern: string) => {
      const source = pattern
        .replace(/[.^$\\]/g, "\\$&")
        .replaceAll("%", ".*")
        .replaceAll("_", ".");
      return regularExpression(`^(?:${source})$`, "").test(text);
    },
    matches: (text: string, pattern: string, flags: string) =>
      regularExpression(pattern, flags).test(text),
    substring_match: (text: string, pattern: string) =>
      find(text, pattern, "").map(capturesOf)[0]?.[0],
    regexp_match: (text: string, pattern: string) =>
      find(text, pattern, "").map(capturesOf).map(packItems)[0],
    regexp_all: (text: string, pattern: string, flags: string) =>
      JSON.stringify(find(text, pattern, flags).map(capturesOf).map(packItems)),
    regexp_replace: (text: string, pattern: string, template: string, flags: string) =>
      replaceMatches(text, find(text, pattern, flags), template, memory),
    regexp_split_to_array: (text: string, pattern: string) =>
      packItems(splitAtMatches(text, find(text, pattern, "g"))),
  };
}
