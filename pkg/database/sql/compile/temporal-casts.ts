import type { SqlType } from "../types/types.ts";
import { call, type Sql } from "./tree.ts";

/** The functions that each cast applies, in order. `timestamptz` goes through the session's zone. */
const CASTS: Readonly<Record<string, readonly string[]>> = {
  "date timestamp": ["_date_to_timestamp"],
  "date timestamptz": ["_date_to_timestamp", "_from_local"],
  "timestamp date": ["_timestamp_to_date"],
  "timestamp time": ["_timestamp_to_time"],
  "timestamp timestamptz": ["_from_local"],
  "timestamptz date": ["_to_local", "_timestamp_to_date"],
  "timestamptz time": ["_to_local", "_timestamp_to_time"],
  "timestamptz timestamp": ["_to_local"],
  "time interval": ["_time_to_interval"],
  "interval time": ["_interval_to_time"],
};

/** The same for the operands of a comparison, which may be outside the range of the other type. */
const COMPARANDS: typeof CASTS = {
  "date timestamp": ["_date_comparand"],
  "date timestamptz": ["_date_comparand", "_local_comparand"],
  "timestamp timestamptz": ["_local_comparand"],
};

const applied = (names: readonly string[] | undefined, value: Sql): Sql | undefined =>
  names?.reduce((argument, name) => call(name, argument), value);

export const temporalComparand = (value: Sql, from: SqlType, to: SqlType): Sql | undefined =>
  applied(COMPARANDS[`${from} ${to}`], value);

/** @returns undefined unless there is a cast between these date and time types */
export const temporalCast = (value: Sql, from: SqlType, to: SqlType): Sql | undefined =>
  applied(CASTS[`${from} ${to}`], value);
