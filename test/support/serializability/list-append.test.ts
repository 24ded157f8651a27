import { describe, expect, it } from "vitest";
import { checkListAppend, type ListOperation, type ListTransaction } from "./list-append.ts";

const [X, Y, Z] = [0, 1, 2];
const append = (key: number, value: number): ListOperation => ({ kind: "append", key, value });
const read = (key: number, ...list: number[]): ListOperation => ({ kind: "read", key, list });
const transaction =
  (outcome: ListTransaction["outcome"]) =>
  (...operations: ListOperation[]): ListTransaction => ({ outcome, operations });
const committed = transaction("committed");
const aborted = transaction("aborted");
const unknown = transaction("unknown");

/** @param lists - the final content of X, Y and Z */
const check = (history: readonly ListTransaction[], ...lists: readonly number[][]) =>
  checkListAppend(history, new Map(lists.entries()));

it("accepts a serializable history in any order, and counts its dependencies", () => {
  const history = [
    committed(read(X, 1, 2), read(Y, 3)),
    committed(read(X, 1), append(X, 2), read(X, 1, 2), append(Y, 3)),
    aborted(read(X), append(Y, 4)),
    unknown(read(X), append(Y, 5)),
    committed(read(Y), append(X, 1)),
  ];
  expect(check(history, [1, 2], [3])).toEqual({
    anomalies: [],
    cycle: [],
    dependencies: { ww: 1, wr: 3, rw: 1 },
  });
});

it("accepts a chain that is deeper than the call stack", () => {
  const values = Array.from({ length: 20_000 }, (_, at) => at);
  const history = values.map((value) => committed(append(X, value)));
  expect(check(history, values)).toMatchObject({ anomalies: [], cycle: [] });
});

describe("cycles", () => {
  it.each([
    {
      name: "write cycle (G0)",
      history: [committed(append(X, 1), append(Y, 2)), committed(append(X, 3), append(Y, 4))],
      lists: [
        [1, 3],
        [4, 2],
      ],
      kinds: ["ww", "ww"],
    },
    {
      name: "intermediate read (G1b)",
      history: [committed(append(X, 1), append(X, 2)), committed(read(X, 1))],
      lists: [[1, 2]],
      kinds: ["rw", "wr"],
    },
    {
      name: "circular information flow (G1c)",
      history: [committed(append(X, 1), read(Y, 2)), committed(append(Y, 2), read(X, 1))],
      lists: [[1], [2]],
      kinds: ["wr", "wr"],
    },
    {
      name: "lost update",
      history: [committed(read(X), append(X, 1)), committed(read(X), append(X, 2))],
      lists: [[1, 2]],
      kinds: ["rw", "ww"],
    },
    {
      name: "read skew (G-single)",
      history: [committed(read(X), read(Y, 2)), committed(append(X, 1), append(Y, 2))],
      lists: [[1], [2]],
      kinds: ["rw", "wr"],
    },
    {
      name: "write skew (G2-item)",
      history: [committed(read(X), append(Y, 1)), committed(read(Y), append(X, 2))],
      lists: [[2], [1]],
      kinds: ["rw", "rw"],
    },
    {
      name: "write skew with a commit of unknown outcome that took effect",
      history: [committed(read(X), append(Y, 1)), unknown(read(Y), append(X, 2))],
      lists: [[2], [1]],
      kinds: ["rw", "rw"],
    },
    {
      name: "read-only anomaly, behind an unrelated transaction",
      history: [
        committed(append(Z, 9)),
        committed(read(Z, 9), read(Y), append(X, 1)),
        committed(append(Y, 2)),
        committed(read(X), read(Y, 2)),
      ],
      lists: [[1], [2], [9]],
      kinds: ["rw", "rw", "wr"],
    },
  ])("finds a $name", ({ history, lists, kinds }) => {
    const { anomalies, cycle } = check(history, ...lists);
    expect(anomalies).toEqual([]);
    expect(cycle.map(({ kind }) => kind).sort()).toEqual(kinds);
    expect(cycle.map(({ to }) => to)).toEqual(
      [...cycle.slice(1), cycle[0]].map((one) => one?.from),
    );
  });
});

it.each([
  [[committed(append(X, 1))], [[]], "T0 lost an append"],
  [[unknown(append(X, 1), append(Y, 2))], [[1], []], "T0 lost an append"],
  [[aborted(append(X, 1))], [[1]], "T0 was aborted, but took effect"],
  [[committed(append(X, 1))], [[1, 1]], "list 0 has a duplicate"],
  [[], [[1]], "list 0 has an unknown value"],
  [[committed(append(X, 1), read(X))], [[1]], "T0 did not read its own append to list 0"],
  [
    [aborted(append(X, 1)), committed(read(X, 1))],
    [[]],
    "T1 read a state of list 0 that is no prefix of the final one",
  ],
])("reports an anomaly without a cycle (%#)", (history, lists, anomaly) => {
  expect(check(history, ...lists).anomalies).toEqual([anomaly]);
});
