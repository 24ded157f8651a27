import { type TimeZone, UTC } from "./time-zone.ts";

export const INTERVAL_STYLES = [
  "postgres",
  "postgres_verbose",
  "sql_standard",
  "iso_8601",
] as const;

export type DateOrder = "MDY" | "DMY" | "YMD";
export type IntervalStyle = (typeof INTERVAL_STYLES)[number];

/** The settings by which dates, times and intervals are read and written. */
export interface TemporalStyle {
  readonly zone: TimeZone;
  readonly dateFormat: "ISO" | "SQL" | "Postgres" | "German";
  readonly dateOrder: DateOrder;
  readonly intervalStyle: IntervalStyle;
}

export const DEFAULT_TEMPORAL_STYLE: TemporalStyle = {
  zone: UTC,
  dateFormat: "ISO",
  dateOrder: "MDY",
  intervalStyle: "postgres",
};
