import { clockOf, fractionText, timeText } from "../types/datetime.ts";
import type { Interval } from "../types/interval.ts";
import type { IntervalStyle } from "./style.ts";

const abs = (micros: bigint): bigint => (micros < 0n ? -micros : micros);

type Count = readonly [count: number, unit: string];

const dateCounts = ({ months, days }: Interval): readonly Count[] => [
  [Math.trunc(months / 12), "year"],
  [months % 12, "mon"],
  [days, "day"],
];

/** Hours, minutes and seconds, the last with its fraction. */
function timeCounts({ micros }: Interval): readonly Count[] {
  const { hour, minute } = clockOf(micros);
  return [
    [hour, "hour"],
    [minute, "min"],
    [Number(micros % 60_000_000n) / 1e6, "sec"],
  ];
}

const nonZero = (counts: readonly Count[]) => counts.filter(([count]) => count !== 0);

/** Prints a count with at most six fractional digits and no exponent. */
const countText = (count: number): string =>
  (count < 0 ? "-" : "") +
  Math.trunc(Math.abs(count)) +
  fractionText(Math.round((Math.abs(count) % 1) * 1e6));

/** `1 year 2 mons -3 days +04:05:06.7` */
function postgres(interval: Interval): string {
  const { micros } = interval;
  const parts: string[] = [];
  let plus = "";
  for (const [count, unit] of nonZero(dateCounts(interval))) {
    parts.push(`${count > 0 ? plus : ""}${count} ${unit}${count === 1 ? "" : "s"}`);
    plus = count < 0 ? "+" : "";
  }
  if (micros !== 0n || parts.length === 0)
    parts.push((micros < 0n ? "-" : plus) + timeText(abs(micros)));
  return parts.join(" ");
}

/** `@ 1 year 2 mons -3 days 4 hours ago` */
function verbose(interval: Interval): string {
  const counts = nonZero([...dateCounts(interval), ...timeCounts(interval)]);
  const isAgo = (counts[0]?.[0] ?? 0) < 0;
  const parts = counts.map(([given, unit]) => {
    const count = isAgo ? -given : given;
    const isOne = (unit === "sec" ? Math.abs(count) : count) === 1;
    return `${countText(count)} ${unit}${isOne ? "" : "s"}`;
  });
  return `@ ${parts.join(" ") || "0"}${isAgo ? " ago" : ""}`;
}

/** `1-2` or `3 4:05:06`; a value that the standard cannot express has a sign on each part. */
function sqlStandard({ months, days, micros }: Interval): string {
  const signs = [months, days, Number(micros)].map(Math.sign);
  const yearMonth = `${Math.trunc(Math.abs(months) / 12)}-${Math.abs(months) % 12}`;
  const time = timeText(abs(micros)).replace(/^0/, "");
  const hasDayTime = days !== 0 || micros !== 0n;
  if ((signs.includes(1) && signs.includes(-1)) || (months !== 0 && hasDayTime))
    return [yearMonth, Math.abs(days), time]
      .map((part, at) => `${signs[at] === -1 ? "-" : "+"}${part}`)
      .join(" ");
  const sign = signs.includes(-1) ? "-" : "";
  if (months !== 0) return sign + yearMonth;
  if (days !== 0) return `${sign}${Math.abs(days)} ${time}`;
  return hasDayTime ? sign + time : "0";
}

/** `P1Y2M-3DT4H5M6.7S` */
function iso8601(interval: Interval): string {
  const [date, time] = [dateCounts(interval), timeCounts(interval)].map((counts) =>
    nonZero(counts)
      .map(([count, unit]) => countText(count) + unit.charAt(0).toUpperCase())
      .join(""),
  );
  return time === "" ? `P${date || "T0S"}` : `P${date}T${time}`;
}

const STYLES: Readonly<Record<IntervalStyle, (interval: Interval) => string>> = {
  postgres,
  postgres_verbose: verbose,
  sql_standard: sqlStandard,
  iso_8601: iso8601,
};

export const intervalText = (interval: Interval, style: IntervalStyle): string =>
  STYLES[style](interval);
