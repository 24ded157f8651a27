import { expect, it } from "vitest";
import { parseTime } from "./time-argument.ts";

const NOON = Date.UTC(2026, 2, 1, 12);

it.each([
  ["2026-03-01T12:00:00Z", NOON],
  ["2026-03-01 12:00 UTC", NOON],
  ["2026-03-01 13:00:00.123456+01", NOON + 123],
  ["2026-03-01T06:30:00,5-0530", NOON + 500],
  ["2026-03-01 12:00", new Date(2026, 2, 1, 12).getTime()],
  ["2026-03-01", new Date(2026, 2, 1).getTime()],
  ["10 minutes ago", NOON - 600_000],
  ["2h ago", NOON - 7_200_000],
  ["2026-02-30T12:00Z", undefined],
  ["2026-03-01T25:00Z", undefined],
  ["03/01/2026", undefined],
  ["12:00", undefined],
  ["1772366400", undefined],
])("parses %s", (text, expected) => expect(parseTime(text, NOON)).toBe(expected));
