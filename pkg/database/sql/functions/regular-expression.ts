/**
 * Regular expression matching in bounded time. JavaScript's engine backtracks and cannot be
 * interrupted, so it runs unguarded only where the pattern and the string's length bound its work.
 * Other matches use RE2, which takes linear time. RE2 lacks back references and lookaround; those
 * patterns run on JavaScript's engine under a timeout.
 */
import vm from "node:vm";
import { RE2JS, RE2JSException } from "re2js";
import { SqlError, unsupported } from "../errors.ts";
import { isUnambiguous, type Match, PosixMatcher, regexNodes } from "./posix-match.ts";
import { type ParsedRegex, regexSource } from "./regex-syntax.ts";

/** Worst-case steps up to which backtracking runs unguarded: a few milliseconds. */
const STEPS_MAX = 2_000_000;
/** RE2 is guarded too if a program of more than `PROGRAM_LARGE` instructions can exceed this. */
const LINEAR_STEPS_MAX = 20_000_000;
const PROGRAM_LARGE = 100;
const TIMEOUT_MS = 250;

export class RegularExpression {
  readonly #regex: ParsedRegex;
  readonly #native: RegExp;
  /** Whether the engines find the same end and groups of a match as PostgreSQL. */
  readonly #isUnambiguous: boolean;
  readonly #cost: Cost;
  /** Compiled at first use; null if RE2 cannot express the pattern. */
  #linear: RE2JS | null | undefined;

  constructor(regex: ParsedRegex) {
    this.#regex = regex;
    this.#native = new RegExp(regexSource(regex.root), regex.ignoresCase ? "gisu" : "gsu");
    this.#isUnambiguous = isUnambiguous(regex.root);
    this.#cost = costOf(this.#native.source);
  }

  test(text: string): boolean {
    const backtrack = () => {
      this.#native.lastIndex = 0;
      return this.#native.test(text);
    };
    return this.#run(text, backtrack, (linear) => linear.test(text));
  }

  /**
   * Finds non-overlapping matches from left to right.
   * @param from - an offset in UTF-16 code units
   * @param watch - a cancellation point
   */
  matches(text: string, from: number, countMax: number, watch: () => void): readonly Match[] {
    if (this.#isUnambiguous) return this.#firstMatches(text, from, countMax, watch);
    if (regexNodes(this.#regex.root).some(({ kind }) => kind === "back-reference"))
      throw unsupported("Extracting a match with back references and alternatives");
    const matcher = new PosixMatcher(this.#regex, text, watch);
    const matches: Match[] = [];
    for (let at = from; matches.length < countMax && at <= text.length;) {
      const [found] = this.#firstMatches(text, at, 1, watch);
      if (found === undefined) break;
      const match = matcher.matchAt(found.start);
      matches.push(match);
      at = after(match, text);
    }
    return matches;
  }

  #firstMatches(text: string, from: number, countMax: number, watch: () => void): readonly Match[] {
    const collect = (find: (at: number) => Match | undefined, check?: () => void) => {
      const matches: Match[] = [];
      for (let at = from; matches.length < countMax && at <= text.length; check?.()) {
        const match = find(at);
        if (match === undefined) break;
        matches.push(match);
        at = after(match, text);
      }
      return matches;
    };
    return this.#run(
      text,
      () => collect((at) => nativeMatch(this.#native, text, at)),
      // `watch` may serve other statements, which a timeout must not interrupt.
      (linear, isTimed) => collect(linearFinder(linear, text), isTimed ? undefined : watch),
    );
  }

  #run<T>(text: string, backtrack: () => T, scan: (linear: RE2JS, isTimed: boolean) => T): T {
    const { factor, degree } = this.#cost;
    if (factor * (text.length + 2) ** degree <= STEPS_MAX) return backtrack();
    if (this.#linear === undefined) this.#linear = toLinear(this.#native);
    const linear = this.#linear;
    if (linear === null) return withTimeout(backtrack, text);
    const size = linear.programSize();
    if (size <= PROGRAM_LARGE || size * text.length <= LINEAR_STEPS_MAX) return scan(linear, false);
    // A timeout can leave RE2's caches inconsistent, so each attempt compiles its own program.
    return withTimeout(() => scan(toLinear(this.#native) as RE2JS, true), text);
  }
}

/** Where the search for the next match starts. */
const after = ({ start, end }: Match, text: string): number =>
  start < end ? end : end + ((text.codePointAt(end) ?? 0) > 0xffff ? 2 : 1);

function nativeMatch(native: RegExp, text: string, from: number): Match | undefined {
  native.lastIndex = from;
  const found = native.exec(text);
  if (found === null) return undefined;
  return { start: found.index, end: native.lastIndex, groups: found.map((group) => group ?? null) };
}

function linearFinder(linear: RE2JS, text: string): (from: number) => Match | undefined {
  const matcher = linear.matcher(text);
  return (from) => {
    if (!matcher.find(from)) return undefined;
    const groups = Array.from({ length: matcher.groupCount() + 1 }, (_, at) => matcher.group(at));
    return { start: matcher.start(), end: matcher.end(), groups };
  };
}

/** Backtracking takes at most `factor * length ** degree` steps. */
interface Cost {
  readonly factor: number;
  readonly degree: number;
}

/** An escape, a character class, the opening of a group, a bound, or any other character. */
const TOKEN = /\\[pPu]\{[^}]*\}|\\.|\[(?:\\.|[^\]\\])*\]|\(\??|\{[\d,]+\}|./gs;

function costOf(source: string): Cost {
  // Degree 1 is the search for the start of the match.
  let [factor, degree] = [source.length, 1];
  let previous = "";
  for (const [token] of source.matchAll(TOKEN)) {
    const isRepetition = /^[*+{]/.test(token);
    if ((isRepetition && previous === ")") || /^\\[1-9k]/.test(token))
      return { factor: Number.POSITIVE_INFINITY, degree };
    if (isRepetition) degree += 1;
    else if (token === "|" || token === "?") factor *= 2;
    previous = token;
  }
  return { factor, degree };
}

/** @returns null if RE2 cannot express the pattern */
function toLinear({ source, ignoreCase }: RegExp): RE2JS | null {
  if (/\\[1-9]|\(\?<?[=!]/.test(source)) return null;
  try {
    const flags = RE2JS.DOTALL | (ignoreCase ? RE2JS.CASE_INSENSITIVE : 0);
    return RE2JS.compile(RE2JS.translateRegExp(source), flags);
  } catch (error) {
    if (error instanceof RE2JSException) return null;
    throw error;
  }
}

const sandbox: { run: (() => unknown) | undefined } = { run: undefined };
let script: vm.Script | undefined;

/** A pause of the whole process counts as time too, so only a second timeout is an error. */
function withTimeout<T>(run: () => T, text: string): T {
  if (script === undefined) vm.createContext(sandbox);
  script ??= new vm.Script("run()");
  for (let attempt = 0; attempt < 2; attempt += 1) {
    sandbox.run = run;
    try {
      return script.runInContext(sandbox, { timeout: TIMEOUT_MS }) as T;
    } catch (error) {
      if (Object(error).code !== "ERR_SCRIPT_EXECUTION_TIMEOUT") throw error;
    } finally {
      sandbox.run = undefined;
    }
  }
  const message = `regular expression takes more than ${TIMEOUT_MS} ms for a string of ${text.length} characters`;
  throw new SqlError("54000", message, {
    hint: "shorten the pattern, or remove its back references and lookaround",
  });
}
