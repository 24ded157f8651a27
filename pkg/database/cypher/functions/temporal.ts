import {
  type BetweenUnit,
  constructTemporal,
  type DateTimeValue,
  datetimeOfEpoch,
  durationBetween,
  isMap,
  type Temporal,
  truncateTemporal,
  type Value,
} from "../../../storage/values/index.ts";
import type { ExecutionState } from "../executor/state.ts";
import { INTEGER, type StaticType } from "../types.ts";
import type { FunctionDefinition } from "./definition.ts";

const KINDS = ["date", "time", "localtime", "datetime", "localdatetime"] as const;
type Kind = (typeof KINDS)[number];
type Clock = "statement" | "transaction" | "realtime";

const NANOS = 1_000_000_000n;

/**
 * Returns the statement start time, the transaction start time or the real time, as `clock`
 * selects, in `zone` or the query's default time zone.
 */
function currentDateTime(run: ExecutionState, clock: Clock, zone?: Value): DateTimeValue {
  const { clock: times } = run.context;
  const nanos = clock === "realtime" ? (times.realtime?.() ?? times.statement) : times[clock];
  const utc = datetimeOfEpoch(Number(nanos / NANOS), Number(nanos % NANOS));
  const timezone = zone ?? times.zone ?? "Z";
  const fields = new Map<string, Value>([
    ["datetime", utc],
    ["timezone", timezone],
  ]);
  return constructTemporal("datetime", fields, utc) as DateTimeValue;
}

/**
 * Whether the argument is a map with only a time zone, as in `date({timezone: …})`, which requests
 * the current value in that zone.
 */
function isZoneOnly(value: Value): value is ReadonlyMap<string, Value> {
  return isMap(value) && value.size === 1 && value.has("timezone");
}

function define(
  name: string,
  description: string,
  parameters: FunctionDefinition["parameters"],
  returns: StaticType,
  call: FunctionDefinition["call"],
): FunctionDefinition {
  return { name, category: "Temporal", description, parameters, returns, call };
}

const given = { name: "value", optional: true } as const;
const zone = { name: "timezone", kinds: ["string"], optional: true } as const;

function functionsOf(kind: Kind): readonly FunctionDefinition[] {
  const type: StaticType = { kind };
  const now = (run: ExecutionState, clock: Clock, at?: Value): Temporal | null => {
    const present = currentDateTime(run, clock, at);
    return constructTemporal(kind, present, present);
  };
  const clocks = (["transaction", "statement", "realtime"] as const).map((clock) =>
    define(
      `${kind}.${clock}`,
      `The current ${kind} by the ${clock === "realtime" ? "system" : clock} clock.`,
      [zone],
      type,
      ([at], run) => now(run, clock, at),
    ),
  );
  return [
    define(
      kind,
      `A ${kind} from a string, a map or a temporal value; the current one by default.`,
      [given],
      type,
      ([value], run) => {
        if (value === undefined) return now(run, "statement");
        if (isZoneOnly(value)) return now(run, "statement", value.get("timezone"));
        return constructTemporal(kind, value, currentDateTime(run, "statement"));
      },
    ),
    ...clocks,
    define(
      `${kind}.truncate`,
      `The start of a unit such as 'day' or 'hour' as a ${kind}.`,
      [
        { name: "unit", kinds: ["string"] },
        given,
        { name: "fields", kinds: ["map"], optional: true },
      ],
      type,
      ([unit, value, fields], run) =>
        truncateTemporal(
          kind,
          unit as string,
          value === undefined ? currentDateTime(run, "statement") : value,
          (fields as ReadonlyMap<string, Value> | undefined) ?? new Map(),
        ),
    ),
  ];
}

const DURATION: StaticType = { kind: "duration" };

function between(name: BetweenUnit, description: string): FunctionDefinition {
  const parameters = [{ name: "from" }, { name: "to" }];
  return define(`duration.${name}`, description, parameters, DURATION, ([from = null, to = null]) =>
    durationBetween(name, from, to),
  );
}

const seconds = { name: "seconds", kinds: ["integer"] } as const;

export const TEMPORAL_FUNCTIONS: readonly FunctionDefinition[] = [
  ...KINDS.flatMap(functionsOf),
  define(
    "datetime.fromepoch",
    "A datetime from seconds and nanoseconds since the Unix epoch.",
    [seconds, { ...seconds, name: "nanoseconds", optional: true }],
    { kind: "datetime" },
    ([whole, nanos = 0]) => datetimeOfEpoch(Number(whole), Number(nanos)),
  ),
  define(
    "datetime.fromepochmillis",
    "A datetime from milliseconds since the Unix epoch.",
    [{ ...seconds, name: "milliseconds" }],
    { kind: "datetime" },
    ([millis]) => {
      const whole = Math.floor(Number(millis) / 1000);
      return datetimeOfEpoch(whole, (Number(millis) - whole * 1000) * 1_000_000);
    },
  ),
  define(
    "duration",
    "A duration from a string or a map.",
    [{ name: "value" }],
    DURATION,
    ([value = null], run) =>
      constructTemporal("duration", value, currentDateTime(run, "statement")),
  ),
  between("between", "The duration between two temporal values, in months, days and seconds."),
  between("inMonths", "The whole months between two temporal values."),
  between("inDays", "The whole days between two temporal values."),
  between("inSeconds", "The seconds between two temporal values."),
  define(
    "timestamp",
    "Milliseconds since the Unix epoch; constant within a statement.",
    [],
    INTEGER,
    (_values, run) => Number(run.context.clock.statement / 1_000_000n),
  ),
];
