/** The SQLite drivers run their own guarantees, and the common ones that need no handle or option. */

import { expect, it } from "vitest";
import { GUARANTEES } from "./cases/index.js";
import { transactions } from "./cases/transactions.js";
import { sqliteDrivers } from "./drivers/sqlite-drivers.js";
import { THREADED } from "./harness/guarantee.js";
import { cellsOf, testGuarantees } from "./harness/matrix.js";

const COMMON = [
  "a read without a level",
  "a read at LEADER",
  "concurrent writes of one caller",
  "an oversized write",
  "a ready node says so",
  "ready() waits",
  "a nearly full disk",
  "a running node rejoins",
];

const selected = Object.entries(GUARANTEES).flatMap(([topic, all]) =>
  all
    .filter(({ title }) => COMMON.some((start) => title.startsWith(start)))
    .map((one) => ({ topic, one })),
);

it("every selected guarantee exists", () => {
  expect(selected).toHaveLength(COMMON.length);
});

testGuarantees(sqliteDrivers, [
  ...selected.flatMap(({ topic, one }) => {
    // Their node always has threads, so the cases without a volume share one cluster.
    if (one.setup.volumeMib === undefined)
      return cellsOf(sqliteDrivers, topic, { ...one, setup: THREADED });
    return cellsOf(sqliteDrivers, topic, one).map((cell) => ({ ...cell, isInCi: false }));
  }),
  ...transactions.flatMap((one) => cellsOf(sqliteDrivers, "transactions", one)),
]);
