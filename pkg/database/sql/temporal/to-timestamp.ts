import { civilOf, daysInMonth, daysOf } from "../../../storage/values/index.ts";
import { weekYearStart } from "../../../storage/values/temporal/calendar.ts";
import { SqlError } from "../errors.ts";
import {
  checkDate,
  checkTimestamp,
  DAY_MICROS,
  JULIAN_1970,
  microsOfClock,
  roundTimestamp,
} from "../types/datetime.ts";
import { TemplateReader, type TemplateValues } from "./template-reader.ts";
import { fixedZone, type TimeZone, toInstant } from "./time-zone.ts";
import { InputFault, parsing } from "./tokens.ts";

/** @returns the astronomical year, in which 1 BC is 0 */
function yearOf({ year = 0, century = 0, isBc, yearDigits = 0 }: TemplateValues): number {
  if (century === 0 || (year !== 0 && yearDigits > 2)) {
    const signed = isBc ? -year : year;
    return signed < 0 ? signed + 1 : signed;
  }
  const signed = isBc ? -century : century;
  if (year === 0) return (signed >= 0 ? signed - 1 : signed) * 100 + 1;
  const ofCentury = year % 100;
  if (ofCentury === 0) return signed * 100 + (signed >= 0 ? 0 : 1);
  return signed >= 0 ? (signed - 1) * 100 + ofCentury : (signed + 1) * 100 - ofCentury + 1;
}

function dateOf(values: TemplateValues): bigint {
  const { julian, week, weekday, weekOfMonth, isIsoWeek } = values;
  let { year, month, day } = julian
    ? civilOf(julian - JULIAN_1970)
    : { year: yearOf(values), month: 1, day: 1 };
  if (week && isIsoWeek) {
    const fromMonday = weekday ? (weekday + 5) % 7 : 0;
    ({ year, month, day } = civilOf(weekYearStart(year) + (week - 1) * 7 + fromMonday));
  }
  const dayOfYear = week && !isIsoWeek ? (week - 1) * 7 + 1 : values.dayOfYear;
  day = weekOfMonth ? (weekOfMonth - 1) * 7 + 1 : values.day || day;
  month = values.month || month;
  if (dayOfYear && (month <= 1 || day <= 1)) {
    if (year === 0 && !values.isBc)
      throw new SqlError("22007", "cannot calculate day of year without year information");
    const found = civilOf((isIsoWeek ? weekYearStart(year) : daysOf(year, 1, 1)) + dayOfYear - 1);
    if (isIsoWeek) ({ year, month, day } = found);
    else if (found.year !== year) throw new InputFault("field");
    else [month, day] = [month <= 1 ? found.month : month, day <= 1 ? found.day : day];
  }
  if (month < 1 || month > 12 || day < 1 || day > daysInMonth(year, month))
    throw new InputFault("field");
  return BigInt(daysOf(year, month, day));
}

function timeOf(values: TemplateValues): bigint {
  const { secondOfDay = 0, millis = 0, micros: extra = 0 } = values;
  let hour = values.hour || Math.trunc(secondOfDay / 3600);
  const minute = values.minute || Math.trunc(secondOfDay / 60) % 60;
  const second = values.second || secondOfDay % 60;
  const micros = millis * 1000 + extra;
  if (values.isTwelveHour) {
    if (hour < 1 || hour > 12)
      throw new SqlError("22007", `hour "${hour}" is invalid for the 12-hour clock`, {
        hint: "Use the 24-hour clock, or give an hour between 1 and 12.",
      });
    hour = (hour % 12) + (values.isPm ? 12 : 0);
  }
  const isNegative = Math.min(hour, minute, second, micros) < 0;
  if (isNegative || hour > 23 || minute > 59 || second > 59 || micros > 999_999)
    throw new InputFault("field");
  return microsOfClock({ hour, minute, second, micros });
}

function zoneOf({ offsetSign, offsetHours = 0, offsetMinutes = 0 }: TemplateValues) {
  if (offsetSign === undefined) return undefined;
  if (Math.min(offsetHours, offsetMinutes) < 0 || offsetHours > 15 || offsetMinutes > 59)
    throw new InputFault("offset");
  return fixedZone("", offsetSign * (offsetHours * 3600 + offsetMinutes * 60));
}

function read(text: string, template: string) {
  const { values } = new TemplateReader(text, template);
  return parsing(text, "timestamp", () => {
    const time = timeOf(values);
    return { time, days: dateOf(values), zone: zoneOf(values), precision: values.precision ?? 6 };
  });
}

/** @throws SqlError `22007` if the string does not match the template, `22008` for a field out of range */
export function toTimestamp(text: string, template: string, sessionZone: TimeZone): bigint {
  const { days, time, zone = sessionZone, precision } = read(text, template);
  return roundTimestamp(checkTimestamp(toInstant(days * DAY_MICROS + time, zone)), precision);
}

export const toDate = (text: string, template: string): bigint =>
  checkDate(read(text, template).days, text);
