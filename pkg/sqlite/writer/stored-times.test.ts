import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { timeFunction } from "./stored-times.ts";

const DATES = ["0001", "1000", "1582", "1900", "1969", "2024", "2999"].flatMap((year) =>
  ["00", "01", "02", "04", "11", "12", "13"].flatMap((month) =>
    ["00", "01", "28", "29", "30", "31", "32"].map((day) => `${year}-${month}-${day}`),
  ),
);
const TIMES = [
  "",
  "Z",
  " 00:24:00",
  "T23:59:59.999Z",
  " 23:59:59.9999",
  " 01:02:03.5Z",
  " 01:02:03.05",
  "T01:02:03",
  " 01:02:60",
  "T23:02:03-02:00",
];

it.each(["date", "time", "datetime", "unixepoch", "julianday"])(
  "%s() of a stored time equals SQLite's without the slow path",
  (name) => {
    const plain = new Database(":memory:");
    const oracle = plain.prepare(`SELECT ${name}(?)`).pluck().safeIntegers();
    const call = timeFunction(name, plain, () => "slow");
    const values = [
      null,
      2460000.5,
      5n,
      ...DATES.flatMap((date) => TIMES.map((time) => date + time)),
    ];
    expect(values.filter((value) => call(value) !== oracle.get(value))).toEqual([]);
    plain.close();
  },
);
