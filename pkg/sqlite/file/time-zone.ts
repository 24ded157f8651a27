/**
 * The time zone that SQLite's modifiers 'localtime' and 'utc' use. SQLite itself is asked, because the
 * C library and JavaScript can disagree, for example in an image without the time zone database.
 */

import { crc32 } from "node:zlib";
import { notReplicable } from "../errors.ts";
import { type TimeZone, UTC, withTransitions } from "../format/time-zone.ts";
import { selectColumn, withConnection } from "./connection.ts";

/** The first format level at which a write from a process in UTC can use these modifiers. */
export const TIME_ZONE_LEVEL = 12;

const FIRST_YEAR = 1970;
const QUARTER_HOURS_WEST_MAX = 48;
/** In quarter hours, for each January and July. SQLite maps all other years into this range. */
const OFFSETS = `WITH RECURSIVE t(at) AS (
    SELECT '${FIRST_YEAR}-01-15' UNION ALL SELECT date(at, '+6 months') FROM t WHERE at < '2037-07')
  SELECT (unixepoch(at, 'localtime') - unixepoch(at)) / 900.0 FROM t`;

const WEEK_SECONDS = 7 * 86_400;
const offsetAt = (time: string): string =>
  `(unixepoch(${time}, 'unixepoch', 'localtime') - ${time})`;

/** Describes the zone by each change of its offset from 1970 to 2037, bisected to the second. */
export const TRANSITIONS = `WITH RECURSIVE
    week(at) AS (SELECT 0 UNION ALL SELECT at + ${WEEK_SECONDS} FROM week WHERE at < 2145000000),
    span(at, size) AS (
      SELECT at, 1 << 20 FROM week WHERE ${offsetAt("at")} != ${offsetAt(`(at + ${WEEK_SECONDS})`)}
      UNION ALL
      SELECT iif(${offsetAt("at")} = ${offsetAt("(at + size / 2)")}, at + size / 2, at), size / 2
      FROM span WHERE size > 1)
  SELECT ${offsetAt("0")} || coalesce(group_concat(' ' || at || ' ' || ${offsetAt("(at + 1)")}), '')
  FROM span WHERE size = 1`;

/** The search takes milliseconds, so it is repeated only if the zone's offsets or name change. */
let searched: { readonly key: string; readonly transitions: string } | undefined;
let cached: { readonly name: string | undefined; readonly zone: TimeZone } | undefined;

/** The zone of this process. An application may assign `process.env.TZ` while it runs. */
export function ownTimeZone(): TimeZone {
  const { TZ: name } = process.env;
  if (cached === undefined || cached.name !== name) cached = { name, zone: probeTimeZone() };
  return cached.zone;
}

/** Like `ownTimeZone` without its cache, for a thread whose `process.env` is a copy. */
export function probeTimeZone(): TimeZone {
  const offsets = probe<number>(OFFSETS);
  if (offsets.every((offset) => offset === 0)) return UTC;
  const [january = 0, july = 0] = offsets.slice(2 * (2025 - FIRST_YEAR));
  const code =
    2 * Math.abs(Math.round(january) + QUARTER_HOURS_WEST_MAX) + Number(january !== july);
  return withTransitions(2 + (code % 254), crc32(ownTransitions(offsets)));
}

/** The result of `TRANSITIONS` in this process. */
export function ownTransitions(offsets = probe<number>(OFFSETS)): string {
  const key = `${process.env.TZ} ${offsets}`;
  if (searched?.key !== key) searched = { key, transitions: probe(TRANSITIONS).join() };
  return searched.transitions;
}

function probe<T>(sql: string): T[] {
  return withConnection(":memory:", (one) => selectColumn<T>(one, sql));
}

export function notUtcError(modifier: string): Error {
  return notReplicable(
    `the modifier '${modifier}' in a write from a process whose time zone is not UTC`,
    "start that process with TZ=UTC, or store UTC and convert it when you read",
  );
}
