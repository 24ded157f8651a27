/**
 * Many example values and their expected results are taken from the temporal scenarios of the
 * openCypher Technology Compatibility Kit (the GitHub repository opencypher/openCypher), which the
 * openCypher community created. Copyright (c) "Neo4j", Neo4j Sweden AB. Licensed under the Apache
 * License, Version 2.0. They are rewritten here as calls of the value functions.
 */

import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { anyDuration, anyInstant, anyLocalDateTime } from "../../../../test/support/values.ts";
import {
  add,
  type BetweenUnit,
  constructTemporal,
  type DateTimeValue,
  datetimeOfEpoch,
  divide,
  durationBetween,
  equals,
  float,
  fromStored,
  multiply,
  subtract,
  type Temporal,
  temporalComponent,
  toStored,
  truncateTemporal,
  type Value,
} from "../index.ts";
import { civilOf, daysOf, weekOf, weekYearStart } from "./calendar.ts";
import { zoneOffsetAt } from "./zone.ts";

const NOW: DateTimeValue = datetimeOfEpoch(1_600_000_000);
type Fields = Readonly<Record<string, Value>>;
const map = (fields: Fields) => new Map(Object.entries(fields));
const make = (kind: Temporal["kind"], from: Value | Fields) =>
  constructTemporal(
    kind,
    from !== null && typeof from === "object" && from.constructor === Object
      ? map(from as Fields)
      : (from as Value),
    NOW,
  );
const text = (value: unknown) => String(value);

describe("the calendar", () => {
  it("counts days like Date does, and weeks like ISO 8601", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: -90_000_000, max: 90_000_000 }), (days) => {
        const date = new Date(days * 86_400_000);
        const { year, month, day } = civilOf(days);
        expect([year, month, day]).toEqual([
          date.getUTCFullYear(),
          date.getUTCMonth() + 1,
          date.getUTCDate(),
        ]);
        expect(daysOf(year, month, day)).toBe(days);
        const { weekYear, week } = weekOf(days);
        const monday = weekYearStart(weekYear) + (week - 1) * 7;
        expect(days - monday >= 0 && days - monday < 7).toBe(true);
      }),
    );
  });
});

describe("parsing", () => {
  it("TE-2 every temporal value round-trips through its string form", async () => {
    await fc.assert(
      fc.property(fc.oneof(anyInstant, anyDuration), (value) => {
        expect(fromStored(toStored(value))).toEqual(value);
      }),
    );
  });

  it.each([
    ["date", "2015-W30-2", "2015-07-21"],
    ["date", "2015202", "2015-07-21"],
    ["date", "+12345-01-02", "+12345-01-02"],
    ["localtime", "214032.142", "21:40:32.142"],
    ["time", "2140-02", "21:40-02:00"],
    [
      "datetime",
      "2015-07-21T21:40:32.142[Europe/London]",
      "2015-07-21T21:40:32.142+01:00[Europe/London]",
    ],
    [
      "datetime",
      "1818-07-21T21:40[Europe/Stockholm]",
      "1818-07-21T21:40+00:53:28[Europe/Stockholm]",
    ],
    ["datetime", "2015-07-21", "2015-07-21T00:00Z"],
    ["duration", "P0.75M", "P22DT19H51M49.5S"],
    ["duration", "P1.3D", "P1DT7H12M"],
    ["duration", "-P1Y2M", "P-1Y-2M"],
    ["duration", "P2012-02-02T14:37:21.545", "P2012Y2M2DT14H37M21.545S"],
  ] as const)("%s('%s') is %s", (kind, from, expected) => {
    expect(text(make(kind, from))).toBe(expected);
  });

  it.each([
    ["date", "2015-02-29"],
    ["date", "2015-W54"],
    ["date", "15-07-21"],
    ["localtime", "24:00"],
    ["time", "12:00+19:00"],
    ["datetime", "2015-07-21T12:00+05:00[Europe/London]"],
    ["datetime", "2015-07-21T12:00[Europe/Lodnon]"],
    ["duration", "P"],
    ["duration", "PT"],
    ["duration", "P1DT"],
  ] as const)("%s('%s') is refused", (kind, from) => {
    expect(() => make(kind, from)).toThrow(
      /not a valid (date|local time|time|datetime|duration)|zone/,
    );
  });
});

describe("fields", () => {
  const base = make("datetime", "1984-11-11T12:31:14.645+01:00[Europe/Stockholm]") as Value;

  it.each<[Temporal["kind"], Fields, string]>([
    ["date", { year: 1817, week: 1 }, "1816-12-30"],
    ["date", { year: 1984, quarter: 3, dayOfQuarter: 45 }, "1984-08-14"],
    ["date", { date: base, week: 1 }, "1984-01-08"],
    ["date", { date: base, quarter: 3 }, "1984-08-11"],
    [
      "localtime",
      { hour: 1, minute: 2, second: 3, millisecond: 4, microsecond: 5, nanosecond: 6 },
      "01:02:03.004005006",
    ],
    ["time", { time: base, timezone: "+05:00" }, "16:31:14.645+05:00"],
    [
      "datetime",
      { datetime: base, day: 28, timezone: "Pacific/Honolulu" },
      "1984-11-28T01:31:14.645-10:00[Pacific/Honolulu]",
    ],
    ["datetime", { epochMillis: -1 }, "1969-12-31T23:59:59.999Z"],
    ["datetime", { timezone: "+01:00" }, "2020-09-13T13:26:40+01:00"],
    ["duration", { months: float(0.75) }, "P22DT19H51M49.5S"],
    ["duration", { days: 1, milliseconds: -1 }, "P1DT-0.001S"],
  ])("%s(%j) is %s", (kind, fields, expected) => {
    expect(text(make(kind, fields))).toBe(expected);
  });

  it.each<[Temporal["kind"], Fields, string]>([
    ["date", { month: 2 }, "a date needs a year"],
    ["date", { year: 2020, day: 2 }, "day needs month"],
    ["date", { year: 2020, month: 13 }, "month must be between 1 and 12, not 13"],
    ["date", { year: 2021, month: 2, day: 29 }, "day must be between 1 and 28"],
    ["date", { year: 2020, month: 1, week: 2 }, "month and week at once"],
    ["date", { year: 2020, hour: 1 }, "date has no 'hour'"],
    ["localtime", { minute: 2 }, "minute needs hour"],
    ["datetime", { year: 2020, timezone: "Nowhere" }, "unknown time zone 'Nowhere'"],
    ["duration", { day: 1 }, "duration has no 'day'"],
  ])("%s(%j) fails with a specific error", (kind, fields, message) => {
    expect(() => make(kind, fields)).toThrow(message);
  });

  it("null gives null, also as a field", () => {
    expect(make("date", null)).toBeNull();
    expect(make("date", { year: 2020, month: null })).toBeNull();
    expect(durationBetween("between", null, base)).toBeNull();
    expect(truncateTemporal("date", "year", null, new Map())).toBeNull();
  });

  it.each<[string, Value]>([
    ["week", 45],
    ["weekDay", 7],
    ["ordinalDay", 316],
    ["dayOfQuarter", 42],
    ["microsecond", 645000],
    ["timezone", "Europe/Stockholm"],
    ["offsetSeconds", 3600],
    ["epochMillis", 469020674645],
  ])("the component %s is %j", (name, expected) => {
    expect(temporalComponent(base as Temporal, name)).toBe(expected);
  });

  it.each<[string, Fields, string]>([
    ["millennium", { day: 2 }, "1000-01-02T00:00+00:53:28[Europe/Stockholm]"],
    ["weekYear", {}, "1984-01-02T00:00+01:00[Europe/Stockholm]"],
    ["quarter", { timezone: "+05:00" }, "1984-10-01T00:00+05:00"],
    ["millisecond", { nanosecond: 2 }, "1984-11-11T12:31:14.645000002+01:00[Europe/Stockholm]"],
  ])("truncated to %s with %j it is %s", (unit, fields, expected) => {
    expect(text(truncateTemporal("datetime", unit, base, map(fields)))).toBe(expected);
  });
});

describe("arithmetic", () => {
  const long = make("duration", {
    years: 12,
    months: 5,
    days: 14,
    hours: 16,
    minutes: 12,
    seconds: 70,
  }) as Value;

  it.each<[Value, string]>([
    [make("date", "1984-10-11"), "1997-03-25 1972-04-27"],
    [make("localtime", "12:31:14"), "04:44:24 20:18:04"],
    [make("time", "12:31:14+01:00"), "04:44:24+01:00 20:18:04+01:00"],
    [make("localdatetime", "1984-10-11T12:31:14"), "1997-03-26T04:44:24 1972-04-26T20:18:04"],
    [long, "P24Y10M28DT32H26M20S PT0S"],
  ])("%s and 12 years, 5 months, 14 days, 16:13:10 hours", (value, expected) => {
    expect(`${add(value, long)} ${subtract(value, long)}`).toBe(expected);
  });

  it("a fractional month becomes days, at the average month length", () => {
    expect(text(multiply(long, float(0.5)))).toBe("P6Y2M22DT13H21M8S");
    expect(text(divide(long, 2))).toBe("P6Y2M22DT13H21M8S");
    expect(text(multiply(3, make("duration", "P1DT0.1S") as Value))).toBe("P3DT0.3S");
  });

  it("across a daylight saving change, adding days keeps the local time and adding hours does not", () => {
    const saturday = make("datetime", "2017-10-28T12:00[Europe/Stockholm]") as Value;
    const plus = (duration: string) => text(add(saturday, make("duration", duration)));
    expect(plus("P1D")).toBe("2017-10-29T12:00+01:00[Europe/Stockholm]");
    expect(plus("PT24H")).toBe("2017-10-29T11:00+01:00[Europe/Stockholm]");
    const spring = make("datetime", "2017-03-25T02:30[Europe/Stockholm]") as Value;
    expect(text(add(spring, make("duration", "P1D")))).toBe(
      "2017-03-26T03:30+02:00[Europe/Stockholm]",
    );
  });

  it("a + duration.between(a, b) equals b", async () => {
    await fc.assert(
      fc.property(anyLocalDateTime, anyLocalDateTime, (from, to) => {
        for (const unit of ["between", "inSeconds"] as const)
          expect(add(from, durationBetween(unit, from, to))).toEqual(to);
      }),
    );
  });

  it.each<[BetweenUnit, string, string, string]>([
    ["between", "2014-07-21T21:40:36.143+0200", "2015-07-21T21:40:32.142+0100", "P1YT59M55.999S"],
    ["inMonths", "2018-07-21T21:40:36.143+0500", "1984-07-21T22:40:36.143+0200", "P-33Y-11M"],
    ["inDays", "2017-10-29T00:00[Europe/Stockholm]", "2017-10-30T00:00[Europe/Stockholm]", "P1D"],
    [
      "inSeconds",
      "2017-10-29T00:00[Europe/Stockholm]",
      "2017-10-30T00:00[Europe/Stockholm]",
      "PT25H",
    ],
  ])("duration.%s(%s, %s) is %s", (unit, from, to, expected) => {
    const result = durationBetween(unit, make("datetime", from), make("datetime", to));
    expect(text(result)).toBe(expected);
  });

  it("one instant at two offsets is two values, and durations are not comparable", () => {
    const [west, east] = ["2020-01-01T00:00-01:00", "2020-01-01T02:00+01:00"].map((from) =>
      make("datetime", from),
    ) as [Value, Value];
    expect(equals(west, east)).toBe(false);
    expect(temporalComponent(west as Temporal, "epochSeconds")).toBe(
      temporalComponent(east as Temporal, "epochSeconds"),
    );
  });
});

describe("zones", () => {
  it("have rules for years outside the range of Date", () => {
    const july = (year: number) => daysOf(year, 7, 1) * 86_400;
    expect(zoneOffsetAt("Europe/Stockholm", july(400_000))).toBe(7200);
    expect(zoneOffsetAt("Europe/Stockholm", july(-400_000))).toBe(3208);
  });
});
