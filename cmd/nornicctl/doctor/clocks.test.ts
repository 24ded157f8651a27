import { expect, it } from "vitest";
import { clockFindings } from "./clocks.ts";

const roundTrip = { sentMs: 100_000, receivedMs: 103_000 };

it("NC-54 reports clock skew, and does not mistake a slow response for it", () => {
  const members = { n1: { at: 100_000 }, n2: { at: 102_900 }, n3: { at: 103_900 } };
  expect(clockFindings(members, roundTrip)).toEqual([
    { name: "clocks", status: "ok", detail: "in sync on n1, n2, n3" },
  ]);
  const off = clockFindings({ ...members, n2: { at: 145_000 }, n3: { at: 70_000 } }, roundTrip);
  expect(off.map(({ status, detail }) => [status, detail])).toEqual([
    ["warn", "the clock of n2 is 42 s ahead of this machine's"],
    ["warn", "the clock of n3 is 30 s behind this machine's"],
  ]);
});

it("NC-54 skips members that are unreachable or too old to report their time", () => {
  expect(clockFindings({ n1: { silent: "no answer" }, n2: { health: {} } }, roundTrip)).toEqual([]);
});
