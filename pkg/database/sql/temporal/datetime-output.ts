import { civilOf, dayOfWeek } from "../../../storage/values/index.ts";
import {
  isInfinite,
  isInfiniteDate,
  SECOND,
  splitMicros,
  timeText,
  two,
} from "../types/datetime.ts";
import { DAY_NAMES, MONTH_NAMES } from "./names.ts";
import { DEFAULT_TEMPORAL_STYLE, type TemporalStyle } from "./style.ts";
import { offsetText, secondsOf } from "./time-zone.ts";

const infinityText = (value: bigint): string => (value > 0n ? "infinity" : "-infinity");
const yearText = (year: number): string => String(year > 0 ? year : 1 - year).padStart(4, "0");
const eraText = (year: number): string => (year > 0 ? "" : " BC");

type Civil = ReturnType<typeof civilOf>;

function civilText({ year, month, day }: Civil, { dateFormat, dateOrder }: TemporalStyle): string {
  if (dateFormat === "ISO") return `${yearText(year)}-${two(month)}-${two(day)}`;
  const [first, second] =
    dateFormat === "German" || dateOrder === "DMY" ? [day, month] : [month, day];
  const separator = { SQL: "/", Postgres: "-", German: "." }[dateFormat];
  return [two(first), two(second), yearText(year)].join(separator);
}

export function dateText(days: bigint, style: TemporalStyle): string {
  if (isInfiniteDate(days)) return infinityText(days);
  const civil = civilOf(Number(days));
  return civilText(civil, style) + eraText(civil.year);
}

/** @param zone - the offset or abbreviation to append */
export function timestampText(local: bigint, style: TemporalStyle, zone = ""): string {
  if (isInfinite(local)) return infinityText(local);
  const { days, ofDay } = splitMicros(local);
  const civil = civilOf(days);
  const suffix = zone + eraText(civil.year);
  if (style.dateFormat !== "Postgres")
    return `${civilText(civil, style)} ${timeText(ofDay)}${suffix}`;
  const weekday = DAY_NAMES[dayOfWeek(days) % 7]?.slice(0, 3);
  const [month, day] = [MONTH_NAMES[civil.month - 1]?.slice(0, 3), two(civil.day)];
  const date = style.dateOrder === "DMY" ? `${day} ${month}` : `${month} ${day}`;
  return `${weekday} ${date} ${timeText(ofDay)} ${yearText(civil.year)}${suffix}`;
}

export function timestamptzText(instant: bigint, style: TemporalStyle): string {
  if (isInfinite(instant)) return infinityText(instant);
  const seconds = secondsOf(instant);
  const offset = style.zone.offsetAt(seconds);
  const zone =
    style.dateFormat === "ISO" ? offsetText(offset) : ` ${style.zone.abbreviationAt(seconds)}`;
  return timestampText(instant + BigInt(offset) * SECOND, style, zone);
}

/** The form inside JSON, such as `2024-01-02T03:04:05+01:00`, which `DateStyle` does not affect. */
export function jsonDateTimeText(
  cell: bigint,
  type: "date" | "timestamp" | "timestamptz",
  { zone }: TemporalStyle,
): string {
  const style = { ...DEFAULT_TEMPORAL_STYLE, zone };
  if (type === "date") return dateText(cell, style);
  if (type === "timestamp") return timestampText(cell, style).replace(" ", "T");
  return timestamptzText(cell, style)
    .replace(" ", "T")
    .replace(/[+-]\d\d(?=$| BC)/, "$&:00");
}
