import { civilOf, dayOfWeek, daysInMonth, daysOf } from "../../../storage/values/index.ts";
import { DAY_SECONDS } from "../types/datetime.ts";
import { fixedZone, type TimeZone } from "./time-zone.ts";

const NAME = "<[^>]*>|[^<\\d,+-][^\\d,+-]*";
const CLOCK = "[+-]?\\d+(?::\\d+){0,2}";
const RULE = `,(J?\\d+|M\\d+\\.[1-5]\\.[0-6])(?:/(${CLOCK}))?`;
const SPECIFICATION = new RegExp(
  `^(${NAME})?(${CLOCK})(?:(${NAME})(${CLOCK})?(?:${RULE}${RULE})?)?$`,
);

const HOURS_MAX = 167;

/** @returns NaN if a field is out of range */
function clockSeconds(text: string): number {
  const [hours = 0, minutes = 0, seconds = 0] = text.replace(/^[+-]/, "").split(":").map(Number);
  if (hours > HOURS_MAX || minutes > 59 || seconds > 60) return Number.NaN;
  return (text.startsWith("-") ? -1 : 1) * (hours * 3600 + minutes * 60 + seconds);
}

/** The day of a transition: `Mmonth.week.weekday`, `Jn` without leap days, or `n` from 0. */
function dayOfRule(rule: string, year: number): number {
  const [first = 0, week = 0, weekday = 0] = rule.replace(/^[JM]/, "").split(".").map(Number);
  if (rule.startsWith("J"))
    return first < 60 ? daysOf(year, 1, first) : daysOf(year, 3, 1) + first - 60;
  if (!rule.startsWith("M")) return daysOf(year, 1, 1) + first;
  const start = daysOf(year, first, 1);
  const day = ((weekday - dayOfWeek(start) + 7) % 7) + (week - 1) * 7;
  return start + (day < daysInMonth(year, first) ? day : day - 7);
}

const isRule = (rule: string): boolean =>
  rule.startsWith("M") ? /^M0*([1-9]|1[0-2])\./.test(rule) : Number(rule.replace("J", "")) <= 365;

const unquoted = (name: string): string => name.replace(/^<|>$/g, "");

/**
 * Parses a POSIX time zone such as `UTC+3` or `CET-1CEST,M3.5.0,M10.5.0/3`, whose offsets count
 * westward. Daylight saving time without rules follows those of the United States.
 */
export function parsePosixZone(text: string): TimeZone | undefined {
  const [, name = "", clock, summerName, summerClock, ...rules] = SPECIFICATION.exec(text) ?? [];
  if (clock === undefined) return undefined;
  const standard = 0 - clockSeconds(clock);
  const summer = summerClock === undefined ? standard + 3600 : 0 - clockSeconds(summerClock);
  const [startRule = "M3.2.0", startClock = "2", endRule = "M11.1.0", endClock = "2"] = rules;
  const [startTime, endTime] = [clockSeconds(startClock), clockSeconds(endClock)];
  if (Number.isNaN(standard + summer + startTime + endTime)) return undefined;
  if (!isRule(startRule) || !isRule(endRule)) return undefined;
  if (summerName === undefined) return fixedZone(text, standard, unquoted(name));
  const isSummer = (instant: number): boolean => {
    const { year } = civilOf(Math.floor((instant + standard) / DAY_SECONDS));
    const start = dayOfRule(startRule, year) * DAY_SECONDS + startTime - standard;
    const end = dayOfRule(endRule, year) * DAY_SECONDS + endTime - summer;
    return start < end ? instant >= start && instant < end : instant >= start || instant < end;
  };
  return {
    name: text,
    offsetAt: (instant) => (isSummer(instant) ? summer : standard),
    abbreviationAt: (instant) => unquoted(isSummer(instant) ? summerName : name),
  };
}
