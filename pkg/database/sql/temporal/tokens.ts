import { SqlError } from "../errors.ts";
import { type Clock, roundToEven } from "../types/datetime.ts";

/**
 * A field of a date, time or interval, in lower case. A `date` is any field with separators, which
 * includes zone names, and `signed` is a number or time after a sign.
 */
export interface Token {
  readonly kind: "time" | "date" | "number" | "word" | "signed";
  readonly text: string;
}

/** Why a string is not a value. The caller knows the string and the type, and builds the error. */
export class InputFault extends Error {
  readonly kind: "syntax" | "field" | "month-or-day" | "offset";

  constructor(kind: "syntax" | "field" | "month-or-day" | "offset") {
    super(kind);
    this.kind = kind;
  }

  toSqlError(text: string, type: string): SqlError {
    if (this.kind === "syntax")
      return new SqlError("22007", `invalid input syntax for type ${type}: "${text}"`);
    if (this.kind === "offset")
      return new SqlError("22009", `time zone displacement out of range: "${text}"`);
    if (type === "interval")
      return new SqlError("22015", `interval field value out of range: "${text}"`);
    const hint =
      this.kind === "month-or-day"
        ? 'Perhaps you need a different "datestyle" setting.'
        : undefined;
    return new SqlError("22008", `date/time field value out of range: "${text}"`, { hint });
  }
}

/** Runs a parser, and turns its `InputFault` into the error for this string and type. */
export function parsing<T>(text: string, type: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw error instanceof InputFault ? error.toSqlError(text, type) : error;
  }
}

const PATTERNS: readonly (readonly [kind: Token["kind"], pattern: RegExp])[] = [
  ["time", /\d+:[\d:.]*/y],
  ["date", /\d+([-/.])\d+\1(?:\d|\1)*|\d+[-/]\d+|\d+([-/.])(?!\d)(?:[a-z\d]|\2)*/y],
  ["number", /\d+(?:\.\d+)?|\.\d*/y],
  ["word", /(?:[+-]\s*)?[a-z]+/y],
  ["signed", /[+-]\s*\d[\d:.-]*/y],
];
const COMPOUND = /[\w+\-/.:]+/y;
const IGNORED = /[ \t-\r!-*,/:-@[-`{-~]*/y;
const TOKENS_MAX = 25;
const TOKEN_CHARS_MAX = 255;

function matchAt(pattern: RegExp, text: string, at: number): string | undefined {
  pattern.lastIndex = at;
  return pattern.exec(text)?.[0];
}

function tokenAt(text: string, at: number, isKeyword: (word: string) => boolean): Token {
  for (const [kind, pattern] of PATTERNS) {
    const found = matchAt(pattern, text, at);
    if (found === undefined) continue;
    if (kind !== "word" || /^[+-]/.test(found)) return { kind, text: found };
    // Letters begin a date or a zone name, as in `jan-08-1999` or `utc+3`, but not in `t0405`.
    const next = text[at + found.length] ?? "";
    const isCompound = /[-/.]/.test(next) || (/[+\d]/.test(next) && !isKeyword(found));
    return isCompound
      ? { kind: "date", text: matchAt(COMPOUND, text, at) as string }
      : { kind, text: found };
  }
  throw new InputFault("syntax");
}

export function tokenize(input: string, isKeyword: (word: string) => boolean): readonly Token[] {
  const text = input.toLowerCase();
  const tokens: Token[] = [];
  for (let at = 0; ;) {
    at += (matchAt(IGNORED, text, at) as string).length;
    if (at === text.length) return tokens;
    const token = tokenAt(text, at, isKeyword);
    if (tokens.length === TOKENS_MAX || token.text.length > TOKEN_CHARS_MAX)
      throw new InputFault("syntax");
    at += token.text.length;
    tokens.push({ kind: token.kind, text: token.text.replace(/\s+/, "") });
  }
}

/** @param text - digits, which may be empty */
export function int32(text: string): number {
  const value = Number(text);
  if (value > 2 ** 31 - 1) throw new InputFault("field");
  return value;
}

/** Converts `.25` to microseconds. */
export const fractionMicros = (text = ""): number => roundToEven(Number(`0${text}`) * 1e6);

/**
 * Parses `hh:mm[:ss[.fff]]` or `mm:ss.fff`, with any number of hours.
 * @param startsWithMinutes - two fields are minutes and seconds
 */
export function parseClock(text: string, startsWithMinutes = false): Clock {
  const [, first, second = "", third, fraction] =
    /^(\d+):(\d*)(?::(\d*))?(\.\d*)?$/.exec(text) ?? [];
  if (first === undefined) throw new InputFault("syntax");
  const isShifted = third === undefined && (startsWithMinutes || fraction !== undefined);
  const fields = isShifted ? ["", first, second] : [first, second, third];
  const [hour = 0, minute = 0, seconds = 0] = fields.map((field) => Number(field ?? 0));
  if (!Number.isSafeInteger(hour) || minute > 59 || seconds > 60) throw new InputFault("field");
  return { hour, minute, second: seconds, micros: fractionMicros(fraction) };
}

const OFFSET_HOURS_MAX = 15;

/** Parses `+2`, `-0800` or `+05:30:15` into seconds east of UTC. */
export function parseOffset(text: string): number {
  const [, sign, first, second, third = "", rest] =
    /^([+-])(\d*)(?::(\d*)(?::(\d*))?)?(.*)$/s.exec(text) ?? [];
  if (first === undefined) throw new InputFault("syntax");
  const isPacked = second === undefined && rest === "" && first.length > 2;
  const hours = isPacked ? Math.floor(Number(first) / 100) : Number(first);
  const minutes = isPacked ? Number(first) % 100 : Number(second ?? 0);
  if (hours > OFFSET_HOURS_MAX || minutes > 59 || Number(third) > 59)
    throw new InputFault("offset");
  if (rest !== "") throw new InputFault("syntax");
  const size = hours * 3600 + minutes * 60 + Number(third);
  return sign === "-" ? 0 - size : size;
}
