import { SqlError } from "../errors.ts";
import { zoneArgument } from "../temporal/abbreviations.ts";
import {
  addDays,
  addInterval,
  age,
  bin,
  subtractDates,
  subtractTimestamps,
} from "../temporal/arithmetic.ts";
import {
  fromEpochSeconds,
  makeDate,
  makeInterval,
  makeTime,
  makeTimestamp,
  type TimestampFields,
  zoneOfConstructor,
} from "../temporal/constructors.ts";
import {
  dateToComparand,
  dateToTimestamp,
  instantToTimestamp,
  timestampToComparand,
  timestampToDate,
  timestampToInstant,
  timestampToTime,
  zoneOfInterval,
} from "../temporal/conversions.ts";
import {
  extractFromDate,
  extractFromInterval,
  extractFromTime,
  extractFromTimestamp,
} from "../temporal/extract.ts";
import { parseInterval } from "../temporal/interval-input.ts";
import type { Unit } from "../temporal/names.ts";
import { UTC } from "../temporal/time-zone.ts";
import { formatInterval, formatTimestamp } from "../temporal/to-char.ts";
import { toDate, toTimestamp } from "../temporal/to-timestamp.ts";
import { truncateInterval, truncateTimestamp } from "../temporal/truncate.ts";
import { findZone } from "../temporal/zone-names.ts";
import type { Cell } from "../types/arrays.ts";
import {
  isInfinite,
  isInfiniteDate,
  roundMicros,
  roundTimestamp,
  splitMicros,
} from "../types/datetime.ts";
import {
  addIntervals,
  divideInterval,
  intervalMicros,
  justifyDays,
  justifyHours,
  justifyInterval,
  multiplyInterval,
  negateInterval,
  packInterval as pack,
  unpackInterval as unpack,
} from "../types/interval.ts";
import { elementKey } from "../types/sort-key.ts";
import type { FunctionContext, SqlFunction } from "./function.ts";

type Functions = Readonly<Record<string, SqlFunction>>;

const INTERVAL_FUNCTIONS: Functions = {
  // The length can exceed 64 bits, so it is compared as a string.
  interval_length: (packed: string) => elementKey(packed, "interval"),
  interval_to_time: (packed: string) => splitMicros(unpack(packed).micros).ofDay,
  time_to_interval: (micros: bigint) => pack({ months: 0, days: 0, micros }),
  add_intervals: (a: string, b: string) => pack(addIntervals(unpack(a), unpack(b))),
  subtract_intervals: (a: string, b: string) => pack(addIntervals(unpack(a), unpack(b), -1)),
  negate_interval: (packed: string) => pack(negateInterval(unpack(packed))),
  multiply_interval: (packed: string, by: number) =>
    pack(multiplyInterval(unpack(packed), Number(by))),
  divide_interval: (packed: string, by: number) => pack(divideInterval(unpack(packed), Number(by))),
  justify_hours: (packed: string) => pack(justifyHours(unpack(packed))),
  justify_days: (packed: string) => pack(justifyDays(unpack(packed))),
  justify_interval: (packed: string) => pack(justifyInterval(unpack(packed))),
  make_interval: (...fields: Parameters<typeof makeInterval>) => pack(makeInterval(...fields)),
  extract_interval: extractFromInterval,
  truncate_interval: (unit: string, packed: string) => pack(truncateInterval(unit, unpack(packed))),
  format_interval: (packed: string, template: string) => formatInterval(unpack(packed), template),
};

/** The functions that do not depend on the session's time zone. */
const LOCAL_FUNCTIONS: Functions = {
  date_to_timestamp: dateToTimestamp,
  date_comparand: dateToComparand,
  timestamp_to_date: timestampToDate,
  timestamp_to_time: timestampToTime,
  round_time: (micros: bigint, digits: bigint) => roundMicros(micros, Number(digits)),
  round_timestamp: (micros: bigint, digits: bigint) => roundTimestamp(micros, Number(digits)),
  is_infinite: isInfinite,
  is_infinite_date: isInfiniteDate,
  add_days: addDays,
  subtract_dates: subtractDates,
  subtract_timestamps: (a: bigint, b: bigint) => pack(subtractTimestamps(a, b)),
  add_to_time: (time: bigint, packed: string) => splitMicros(time + unpack(packed).micros).ofDay,
  add_to_timestamp: (micros: bigint, packed: string) => addInterval(micros, unpack(packed), UTC),
  age: (later: bigint, earlier: bigint) => pack(age(later, earlier, UTC)),
  date_bin: (stride: string, micros: bigint, origin: bigint) => bin(unpack(stride), micros, origin),
  date_trunc: (unit: string, micros: bigint, zone?: string) =>
    truncateTimestamp(unit, micros, zone === undefined ? UTC : zoneArgument(zone)),
  extract_date: extractFromDate,
  extract_time: extractFromTime,
  extract_timestamp: extractFromTimestamp,
  format_timestamp: formatTimestamp,
  to_date: toDate,
  make_date: makeDate,
  make_time: makeTime,
  make_timestamp: (...fields: TimestampFields) => makeTimestamp(fields),
  from_epoch: (seconds: number) => fromEpochSeconds(Number(seconds)),
  to_zone: (zone: string, instant: bigint) => instantToTimestamp(instant, zoneArgument(zone)),
  from_zone: (zone: string, local: bigint) => timestampToInstant(local, zoneArgument(zone)),
  from_constructor_zone: (zone: string, local: bigint) =>
    timestampToInstant(local, zoneOfConstructor(zone)),
  to_offset: (packed: string, instant: bigint) =>
    instantToTimestamp(instant, zoneOfInterval(unpack(packed))),
  from_offset: (packed: string, local: bigint) =>
    timestampToInstant(local, zoneOfInterval(unpack(packed))),
};

export function timeFunctions(context: FunctionContext): Functions {
  const zone = () => context.style.zone;
  return {
    ...INTERVAL_FUNCTIONS,
    ...LOCAL_FUNCTIONS,
    statement_timestamp: () => context.statementStart,
    clock_timestamp: () => context.clock(),
    to_local: (instant: bigint) => instantToTimestamp(instant, zone()),
    from_local: (local: bigint) => timestampToInstant(local, zone()),
    local_comparand: (local: bigint) => timestampToComparand(local, zone()),
    add_to_timestamptz: (instant: bigint, packed: string) =>
      addInterval(instant, unpack(packed), zone()),
    age_timestamptz: (later: bigint, earlier: bigint) => pack(age(later, earlier, zone())),
    truncate_timestamptz: (unit: string, instant: bigint) =>
      truncateTimestamp(unit, instant, zone()),
    extract_timestamptz: (field: string, instant: bigint) =>
      extractFromTimestamp(field, instant, zone()),
    format_timestamptz: (instant: bigint, template: string) =>
      formatTimestamp(instant, template, zone()),
    to_timestamp: (text: string, template: string) => toTimestamp(text, template, zone()),
    interval: (text: string, first: Unit, last: Unit, precision: bigint) => {
      const fields = { first, last, precision: Number(precision) };
      return pack(parseInterval(text, context.style.intervalStyle, fields));
    },
  };
}

/** `generate_series` of timestamps. @param zone - the name of the zone whose calendar is used */
export function* timeSeries(
  from: Cell,
  to: Cell,
  step: Cell,
  zone: Cell,
): Iterable<readonly Cell[]> {
  if (from === null || to === null || step === null) return;
  const by = unpack(step as string);
  const length = intervalMicros(by);
  if (length === 0n) throw new SqlError("22023", "step size cannot equal zero");
  const [calendar, last] = [findZone(zone as string) ?? UTC, to as bigint];
  let at = from as bigint;
  for (let ordinality = 1n; length > 0n ? at <= last : at >= last; ordinality += 1n) {
    yield [at, ordinality];
    at = addInterval(at, by, calendar);
  }
}
