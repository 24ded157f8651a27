import { microsOfClock, roundMicros } from "../types/datetime.ts";
import { checkInterval, type Interval, isInt64 } from "../types/interval.ts";
import { IntervalSum, UNIT_MICROS } from "./interval-sum.ts";
import { isKeyword } from "./keywords.ts";
import { findUnit, type Unit } from "./names.ts";
import type { IntervalStyle } from "./style.ts";
import { InputFault, parseClock, parsing, type Token, tokenize } from "./tokens.ts";

/** The qualifier of an interval, as in `INTERVAL '1:30' MINUTE TO SECOND(2)`. */
export interface IntervalFields {
  readonly first: Unit;
  readonly last: Unit;
  /** The fractional digits of the seconds. */
  readonly precision: number;
}

const ALL_FIELDS: IntervalFields = { first: "year", last: "second", precision: 6 };

/** @throws SqlError `22007` for invalid syntax, `22015` or `22008` for a value out of range */
export function parseInterval(text: string, style: IntervalStyle, fields = ALL_FIELDS): Interval {
  const sum = parsing(text, "interval", () =>
    text.startsWith("P")
      ? readIso8601(text)
      : readQuantities(tokenize(text, isKeyword), style, fields),
  );
  return restrictInterval(sum.result(), fields);
}

/** Discards what is smaller than the last field of the qualifier. */
export function restrictInterval(
  interval: Interval,
  { last, precision }: IntervalFields,
): Interval {
  const { months, days, micros } = interval;
  if (last === "year") return { months: months - (months % 12), days: 0, micros: 0n };
  if (last === "month") return { months, days: 0, micros: 0n };
  if (last === "second")
    return checkInterval({ months, days, micros: roundMicros(micros, precision) });
  const size = UNIT_MICROS[last];
  return { months, days, micros: size === undefined ? 0n : micros - (micros % size) };
}

const SECONDS: readonly Unit[] = ["second", "millisecond", "microsecond"];
const isSigned = ({ text }: Token): boolean => /^[+-]/.test(text);

/** Reads from right to left, because a unit follows its number. */
function readQuantities(
  tokens: readonly Token[],
  style: IntervalStyle,
  { first, last }: IntervalFields,
): IntervalSum {
  const sum = new IntervalSum();
  const seen = new Set<Unit>();
  const claim = (...units: readonly Unit[]): void => {
    if (units.some((one) => seen.has(one))) throw new InputFault("syntax");
    for (const one of units) seen.add(one);
  };
  // In the SQL standard, a leading minus applies to all fields.
  const isAllNegative =
    style === "sql_standard" && tokens[0]?.text[0] === "-" && !tokens.slice(1).some(isSigned);
  let unit: Unit | undefined = last;
  let isAgo = false;
  for (const { kind, text } of tokens.toReversed()) {
    const sign = isAllNegative || text.startsWith("-") ? -1 : 1;
    const unsigned = text.replace(/^[+-]/, "");
    if (kind === "word") {
      unit = findUnit(text);
      if (text === "ago") isAgo = true;
      else if (unit === undefined) throw new InputFault("syntax");
    } else if (kind !== "date" && text.includes(":")) {
      const clock = parseClock(unsigned, first === "minute" && last === "second");
      sum.setTime(BigInt(sign) * microsOfClock(clock));
      claim("hour", "minute", ...SECONDS);
      unit = "day";
    } else {
      const { whole, fraction, isYearMonth } = readNumber(unsigned, sign);
      if (isYearMonth) unit = "month";
      if (unit === undefined) throw new InputFault("syntax");
      sum.add(unit, whole, fraction);
      claim(...(unit === "second" && fraction !== 0 ? SECONDS : [unit]));
      if (unit === "hour") unit = "day";
    }
  }
  if (seen.size === 0) throw new InputFault("syntax");
  if (isAgo) sum.negate();
  return sum;
}

/** Reads `1`, `1.5`, or years and months as `1-2`. */
function readNumber(text: string, sign: 1 | -1) {
  const [, digits = "", fraction = "", months, rest] =
    /^(\d*)(?:(\.\d*)|-(\d*))?(.*)$/.exec(text) ?? [];
  const count = months === undefined ? BigInt(digits) : BigInt(digits) * 12n + BigInt(months);
  const whole = BigInt(sign) * count;
  if (!isInt64(whole) || Number(months) > 11) throw new InputFault("field");
  if (rest !== "") throw new InputFault("syntax");
  return { whole, fraction: sign * Number(`0${fraction}`), isYearMonth: months !== undefined };
}

const NUMBER = "-?(?:\\d+(?:\\.\\d*)?|\\.\\d+)(?:[eE][+-]?\\d+)?";

/** One half of an ISO 8601 duration, in its three notations. */
function isoPart(designators: Readonly<Record<string, Unit>>, digits: number, separator: string) {
  const more = `(?:${separator}(${NUMBER}))?`;
  return {
    designators,
    units: Object.values(designators).filter((unit) => unit !== "week"),
    designated: new RegExp(`(${NUMBER})([${Object.keys(designators).join("")}])`, "gy"),
    basic: new RegExp(`^-?\\d{${digits}}(\\.\\d*)?$`),
    extended: new RegExp(`^(${NUMBER})${more}${more}$`),
  };
}

const ISO_DATE = isoPart({ Y: "year", M: "month", W: "week", D: "day" }, 8, "-");
const ISO_TIME = isoPart({ H: "hour", M: "minute", S: "second" }, 6, ":");
const ISO_NUMBER_MAX = 1e15;
const ISO_CHARS_MAX = 1_000;

/** Reads `P1Y2M3DT4H5M6S`, `P00010203T040506` or `P0001-02-03T04:05:06`. */
function readIso8601(text: string): IntervalSum {
  if (text === "P" || text.length > ISO_CHARS_MAX) throw new InputFault("syntax");
  const sum = new IntervalSum();
  const add = (unit: Unit | undefined, value: number): void => {
    if (Math.abs(value) > ISO_NUMBER_MAX) throw new InputFault("field");
    sum.add(unit as Unit, BigInt(Math.trunc(value)), value % 1);
  };
  for (const [index, part] of text.slice(1).split("T").entries()) {
    const { designators, units, designated, basic, extended } = index === 0 ? ISO_DATE : ISO_TIME;
    const quantities = [...part.matchAll(designated)];
    if (quantities.map(([whole]) => whole).join("") === part)
      for (const [, count, letter = ""] of quantities) add(designators[letter], Number(count));
    else if (basic.test(part)) {
      const value = Number(part);
      const counts = [value / 10_000, (value / 100) % 100, value % 100].map(Math.trunc);
      for (const [at, count] of counts.entries()) add(units[at], count);
      add(index === 0 ? "day" : "microsecond", value % 1);
    } else {
      const counts = extended.exec(part)?.slice(1);
      if (counts === undefined) throw new InputFault("syntax");
      for (const [at, count] of counts.entries()) add(units[at], Number(count ?? 0));
    }
  }
  return sum;
}
