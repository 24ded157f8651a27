import { ValueError } from "../error.ts";

/**
 * A date in the proleptic Gregorian calendar. Epoch days count from 1970-01-01; months and weekdays
 * count from 1.
 */
export interface CivilDate {
  readonly year: number;
  readonly month: number;
  readonly day: number;
}

export const YEAR_MAX = 999_999_999;
export const NANOS_PER_SECOND = 1_000_000_000;
export const SECONDS_PER_DAY = 86_400;
export const NANOS_PER_DAY = SECONDS_PER_DAY * NANOS_PER_SECOND;

const DAYS_PER_ERA = 146_097; // 400 years

export function daysOf(year: number, month: number, day: number): number {
  const shifted = month <= 2 ? year - 1 : year;
  const era = Math.floor(shifted / 400);
  const yearOfEra = shifted - era * 400;
  const dayOfYear = Math.floor((153 * (month > 2 ? month - 3 : month + 9) + 2) / 5) + day - 1;
  const dayOfEra =
    yearOfEra * 365 + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100) + dayOfYear;
  return era * DAYS_PER_ERA + dayOfEra - 719_468;
}

export function civilOf(days: number): CivilDate {
  const shifted = days + 719_468;
  const era = Math.floor(shifted / DAYS_PER_ERA);
  const dayOfEra = shifted - era * DAYS_PER_ERA;
  const yearOfEra = Math.floor(
    (dayOfEra -
      Math.floor(dayOfEra / 1460) +
      Math.floor(dayOfEra / 36_524) -
      Math.floor(dayOfEra / 146_096)) /
      365,
  );
  const dayOfYear =
    dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100));
  const shiftedMonth = Math.floor((5 * dayOfYear + 2) / 153);
  const day = dayOfYear - Math.floor((153 * shiftedMonth + 2) / 5) + 1;
  const month = shiftedMonth < 10 ? shiftedMonth + 3 : shiftedMonth - 9;
  return { year: yearOfEra + era * 400 + (month <= 2 ? 1 : 0), month, day };
}

export const DAYS_MIN = daysOf(-YEAR_MAX, 1, 1);
export const DAYS_MAX = daysOf(YEAR_MAX, 12, 31);

/** @throws ValueError `ARGUMENT` outside the years -999,999,999 to 999,999,999 */
export function checkDays(days: number): number {
  if (days >= DAYS_MIN && days <= DAYS_MAX) return days;
  throw new ValueError("ARGUMENT", `the date is outside the years -${YEAR_MAX} to ${YEAR_MAX}`);
}

export function isLeapYear(year: number): boolean {
  return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0);
}

export function daysInMonth(year: number, month: number): number {
  if (month === 2) return isLeapYear(year) ? 29 : 28;
  return month === 4 || month === 6 || month === 9 || month === 11 ? 30 : 31;
}

export function dayOfYear(days: number): number {
  return days - daysOf(civilOf(days).year, 1, 1) + 1;
}

/** Returns the ISO weekday of a date in epoch days: 1 for Monday to 7 for Sunday. */
export function dayOfWeek(days: number): number {
  return ((((days + 3) % 7) + 7) % 7) + 1;
}

/** The Monday of a year's first ISO week, which is the week that contains its first Thursday. */
export function weekYearStart(weekYear: number): number {
  const january4 = daysOf(weekYear, 1, 4);
  return january4 - dayOfWeek(january4) + 1;
}

export function weekOf(days: number): { readonly weekYear: number; readonly week: number } {
  const thursday = days - dayOfWeek(days) + 4;
  const weekYear = civilOf(thursday).year;
  return { weekYear, week: Math.floor((thursday - daysOf(weekYear, 1, 1)) / 7) + 1 };
}

export function weeksInYear(weekYear: number): number {
  return (weekYearStart(weekYear + 1) - weekYearStart(weekYear)) / 7;
}

/** Adds months, and clamps the day to the end of a shorter month. */
export function plusMonths(days: number, months: number): number {
  if (months === 0) return days;
  const { year, month, day } = civilOf(days);
  const total = year * 12 + (month - 1) + months;
  const newYear = Math.floor(total / 12);
  const newMonth = total - newYear * 12 + 1;
  return checkDays(daysOf(newYear, newMonth, Math.min(day, daysInMonth(newYear, newMonth))));
}
