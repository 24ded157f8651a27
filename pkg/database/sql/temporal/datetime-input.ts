import { daysInMonth, daysOf } from "../../../storage/values/index.ts";
import {
  checkDate,
  checkTimestamp,
  clockOf,
  DATE_INFINITY,
  DAY_MICROS,
  JULIAN_1970,
  microsOfClock,
  splitMicros,
  TIMESTAMP_INFINITY,
} from "../types/datetime.ts";
import { findAbbreviation } from "./abbreviations.ts";
import { DateFields, PART } from "./date-fields.ts";
import { isKeyword, KEYWORDS, type Keyword, type Label } from "./keywords.ts";
import type { TemporalStyle } from "./style.ts";
import { fixedZone, secondsOf, type TimeZone, toInstant, toLocal, UTC } from "./time-zone.ts";
import {
  fractionMicros,
  InputFault,
  int32,
  parseClock,
  parseOffset,
  parsing,
  type Token,
  tokenize,
} from "./tokens.ts";
import { findZone, unknownZone } from "./zone-names.ts";

export interface InputContext {
  readonly style: TemporalStyle;
  /** The current time in microseconds since 1970, for `now` and `today`. */
  readonly now: bigint;
}

/** Reads a date, a time and a zone in any of the forms that PostgreSQL accepts. */
class DateTimeReader {
  readonly fields: DateFields;
  zone: TimeZone | undefined;
  special: "epoch" | "infinity" | "-infinity" | undefined;
  /** The zone was given by its name, and not as an offset or abbreviation. */
  hasZoneName = false;
  readonly #context: InputContext;
  readonly #isTimeOnly: boolean;
  readonly #tokens: readonly Token[];
  #label: Label | undefined;
  #isPm: boolean | undefined;

  constructor(text: string, context: InputContext, isTimeOnly: boolean) {
    this.fields = new DateFields(context.style.dateOrder);
    this.#context = context;
    this.#isTimeOnly = isTimeOnly;
    this.#tokens = tokenize(text, isKeyword);
    for (const [at, token] of this.#tokens.entries()) this.#read(token, at);
    this.#finish();
  }

  get days(): bigint {
    const { year, month, day } = this.fields;
    if (!this.fields.has(PART.date)) throw new InputFault("syntax");
    return BigInt(daysOf(year, month, day));
  }

  get local(): bigint {
    return this.days * DAY_MICROS + microsOfClock(this.fields.clock);
  }

  #finish(): void {
    const { fields, zone } = this;
    fields.validate();
    if (this.#isPm !== undefined) {
      if (fields.clock.hour > 12) throw new InputFault("field");
      fields.clock = { ...fields.clock, hour: (fields.clock.hour % 12) + (this.#isPm ? 12 : 0) };
    }
    if (!fields.has(PART.dst)) return;
    if (zone === undefined || this.hasZoneName) throw new InputFault("syntax");
    this.zone = fixedZone("", zone.offsetAt(0) + 3600);
  }

  #read({ kind, text }: Token, at: number): void {
    if (kind === "word") this.#readWord(text, at);
    else if (kind === "signed") this.#setOffset(text);
    else {
      const label = this.#label;
      this.#label = undefined;
      if (kind === "date") this.#readCompound(text, label, at);
      else if (kind === "time") this.#readClock(text, label);
      else if (label === undefined) this.#readNumber(text, at);
      else this.#readLabeled(text, label);
    }
  }

  #setZone(zone: TimeZone): void {
    this.fields.claim(PART.zone);
    this.zone = zone;
  }

  #setOffset(text: string): void {
    this.#setZone(fixedZone("", parseOffset(text)));
  }

  #readClock(text: string, label: Label | undefined): void {
    if (label !== undefined && label !== "time") throw new InputFault("syntax");
    const clock = parseClock(text);
    if (!this.#isTimeOnly && microsOfClock(clock) > DAY_MICROS) throw new InputFault("field");
    this.fields.setClock(clock);
  }

  /** A time may be preceded by a date, which is then ignored. */
  #isDateBeforeTime(at: number): boolean {
    const [, second] = this.#tokens;
    if (at > 0 || second === undefined) return false;
    return second.kind === "time" || this.#tokens.at(-1)?.kind === "date";
  }

  /** Reads a date, a zone name, or a number with a negative offset such as `040506-08`. */
  #readCompound(text: string, label: Label | undefined, at: number): void {
    const { fields } = this;
    const isDate = this.#isTimeOnly
      ? this.#isDateBeforeTime(at)
      : label === undefined && !fields.has(PART.month | PART.day);
    if (isDate) fields.readDate(text);
    else if (label === undefined && text >= "a") {
      const zone = findZone(text);
      if (zone === undefined) throw unknownZone(text);
      this.#setZone(zone);
      this.hasZoneName = true;
    } else {
      const [, number, offset] = /^(\d+)(-.*)$/.exec(text) ?? [];
      if (number === undefined || offset === undefined || fields.has(PART.time))
        throw new InputFault("syntax");
      this.#setOffset(offset);
      if (label === "julian") this.#readLabeled(`${number}.0`, label);
      else if (label === "time" || this.#isTimeOnly) fields.readPackedTime(number);
      else if (label === undefined) fields.readPacked(number);
      else throw new InputFault("syntax");
    }
  }

  #readNumber(text: string, at: number): void {
    const { fields } = this;
    const point = text.indexOf(".");
    const hasNoDate = (fields.given & PART.date) === 0;
    if (this.#isTimeOnly) {
      if (point >= 0 && at === 0 && this.#tokens.at(-1)?.kind === "date") fields.readDate(text);
      else fields.readPackedTime(text);
    } else if (point >= 0 && hasNoDate) fields.readDate(text);
    else if (point > 2 || (text.length >= 6 && (hasNoDate || (fields.given & PART.time) === 0)))
      fields.readPacked(text);
    else fields.readNumber(text);
  }

  #readLabeled(text: string, label: Label): void {
    const { fields } = this;
    const [, digits = "", fraction] = /^(\d*)(\..*)?$/.exec(text) ?? [];
    const value = int32(digits);
    const part = label === "month" && fields.has(PART.month | PART.hour) ? "minute" : label;
    if (part === "time") fields.readPackedTime(text);
    else if (part === "julian") {
      fields.setDays(value - JULIAN_1970);
      if (fraction !== undefined)
        fields.setClock(clockOf(BigInt(Math.trunc(Number(`0${fraction}`) * Number(DAY_MICROS)))));
    } else if (fraction !== undefined && part !== "second") throw new InputFault("syntax");
    else if (part === "year" || part === "month" || part === "day") fields.set(part, value);
    else {
      fields.claim(PART[part]);
      const micros = part === "second" ? fractionMicros(fraction) : fields.clock.micros;
      fields.clock = { ...fields.clock, [part]: value, micros };
    }
  }

  #readWord(word: string, at: number): void {
    const keyword = KEYWORDS.get(word);
    if (keyword !== undefined) {
      this.#readKeyword(keyword, at);
      return;
    }
    const abbreviation = findAbbreviation(word);
    const zone = abbreviation ?? findZone(word);
    if (zone === undefined) throw new InputFault("syntax");
    this.#setZone(zone);
    this.hasZoneName = abbreviation === undefined;
  }

  #readKeyword(keyword: Keyword, at: number): void {
    const { fields } = this;
    const { kind } = keyword;
    if (this.#isTimeOnly && ["month", "weekday", "relative-day", "special"].includes(kind))
      throw new InputFault("syntax");
    if (kind === "month") fields.setMonthName(keyword.month);
    else if (kind === "now") this.#setNow();
    else if (kind === "relative-day")
      fields.setDays(splitMicros(localNow(this.#context)).days + keyword.days);
    else if (kind === "midnight-utc") {
      fields.setClock(clockOf(0n));
      this.#setZone(UTC);
    } else if (kind === "label") {
      const isAfterDate = this.#isTimeOnly || fields.has(PART.date);
      const next = this.#tokens[at + 1]?.kind ?? "word";
      if (keyword.label === "time" && (!isAfterDate || next === "word" || next === "signed"))
        throw new InputFault("syntax");
      this.#label = keyword.label;
    } else if (kind !== "noise") fields.claim(PART[kind]);
    if (kind === "meridiem") this.#isPm = keyword.isPm;
    else if (kind === "era") fields.isBc = keyword.isBc;
    else if (kind === "special") this.special = keyword.value;
  }

  #setNow(): void {
    const { days, ofDay } = splitMicros(localNow(this.#context));
    this.fields.setClock(clockOf(ofDay));
    if (this.#isTimeOnly) return;
    const { now, style } = this.#context;
    this.fields.setDays(days);
    this.#setZone(fixedZone("", style.zone.offsetAt(secondsOf(now))));
  }
}

const localNow = ({ now, style }: InputContext): bigint => toLocal(now, style.zone);

const SPECIAL_SIGNS = { epoch: 0n, infinity: 1n, "-infinity": -1n } as const;

/** The form that drivers and dumps send. */
const ISO =
  /^(\d{4})-(\d\d)-(\d\d)(?:[ T](\d\d):([0-5]\d):([0-5]\d)(\.\d{1,6})?(Z|[+-]\d\d(?::\d\d)?)?)?$/;

type Reading = Pick<DateTimeReader, "special" | "zone" | "days" | "local">;

/** Reads the usual form without tokenizing it, and leaves all doubtful values to the full reader. */
function read(text: string, context: InputContext): Reading {
  const match = ISO.exec(text);
  const [year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0] =
    match?.slice(1, 7).map((field) => Number(field ?? 0)) ?? [];
  const isDate = year > 0 && month >= 1 && month <= 12 && day >= 1;
  if (match === null || !isDate || day > daysInMonth(year, month) || hour > 23)
    return new DateTimeReader(text, context, false);
  const [fraction, offset] = [match[7], match[8]];
  const days = BigInt(daysOf(year, month, day));
  const ofDay = (hour * 3600 + minute * 60 + second) * 1e6 + fractionMicros(fraction);
  const zone =
    offset === undefined ? undefined : offset === "Z" ? UTC : fixedZone("", parseOffset(offset));
  return { special: undefined, zone, days, local: days * DAY_MICROS + BigInt(ofDay) };
}

/** @throws SqlError `22007` for invalid syntax, `22008` for a value out of range */
export function parseDate(text: string, context: InputContext): bigint {
  return parsing(text, "date", () => {
    const reading = read(text, context);
    if (reading.special !== undefined) return SPECIAL_SIGNS[reading.special] * DATE_INFINITY;
    return checkDate(reading.days, text);
  });
}

/** A `timestamp` ignores a zone in the input. A `timestamptz` without one is in the session's zone. */
export function parseTimestamp(text: string, hasZone: boolean, context: InputContext): bigint {
  return parsing(text, hasZone ? "timestamp with time zone" : "timestamp", () => {
    const reading = read(text, context);
    if (reading.special !== undefined) return SPECIAL_SIGNS[reading.special] * TIMESTAMP_INFINITY;
    const { local, zone = context.style.zone } = reading;
    return checkTimestamp(hasZone ? toInstant(local, zone) : local, text);
  });
}

/** 1900 and the two halves of 2020: a zone whose offset is the same at all three is taken as fixed. */
const PROBES = [-2_208_988_800, 1_577_836_800, 1_593_561_600];

export function parseTime(text: string, context: InputContext): bigint {
  return parsing(text, "time", () => {
    const { fields, zone, hasZoneName } = new DateTimeReader(text, context, true);
    const micros = microsOfClock(fields.clock);
    const { minute, second } = fields.clock;
    if (minute > 59 || second > 60 || micros > DAY_MICROS) throw new InputFault("field");
    const needsDate = hasZoneName && new Set(PROBES.map((at) => zone?.offsetAt(at))).size > 1;
    if (!fields.has(PART.time) || (needsDate && !fields.has(PART.date)))
      throw new InputFault("syntax");
    return micros;
  });
}
