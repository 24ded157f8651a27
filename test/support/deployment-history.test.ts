import { expect, it } from "vitest";
import {
  countLost,
  countOverlaps,
  countReordered,
  type History,
  longestPauseMs,
} from "../bench/deployment/history.ts";

const history: History = {
  group: "",
  writes: [{ key: "a", acknowledgedMs: 10 }, { key: "b" }, { key: "c", acknowledgedMs: 70 }],
  failures: [],
  staleReads: [],
  tasks: [{ startMs: 0, abortMs: 50 }],
};

it.each([
  ["abc", 0, 0],
  ["acb", 0, 0],
  ["ac", 0, 0],
  ["ab", 1, 0],
  ["ca", 0, 1],
])("a replica with the keys %s has %i lost and %i reordered writes", (keys, lost, reordered) => {
  const content = { keys: [...keys], applied: keys.length };
  expect(countLost([history], content)).toBe(lost);
  expect(countReordered([history], content)).toBe(reordered);
});

it("a leader task overlaps its predecessor until that is aborted", () => {
  const overlaps = (startMs: number) =>
    countOverlaps([{ ...history, tasks: [{ startMs }] }, history]);
  expect([49, 51].map(overlaps)).toEqual([1, 0]);
});

it("a pause counts in full if it outlasts the restart, or never ends", () => {
  expect([5, 20, 200].map((toMs) => longestPauseMs([history], 0, toMs))).toEqual([10, 60, 130]);
});
