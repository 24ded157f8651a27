/** The SQLite drivers run their own guarantees, and the common ones that need no handle or option. */

import { describe, expect, it } from "vitest";
import { requires } from "../harness/prerequisites.js";
import { GUARANTEES } from "./cases/index.js";
import { transactions } from "./cases/transactions.js";
import type { Driver } from "./drivers/driver.js";
import { sqliteDrivers } from "./drivers/sqlite-drivers.js";
import { underRun, underRunWithoutPipes } from "./drivers/sqlite-run.js";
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

/** @param inCi - matches the topics that CI runs */
function testDriver(driver: Driver, inCi: RegExp): void {
  const cells = [
    ...selected.flatMap(({ topic, one }) =>
      // Their node always has threads, so the cases without a volume share one cluster.
      cellsOf(driver, topic, one.setup.volumeMib === undefined ? { ...one, setup: THREADED } : one),
    ),
    ...transactions.flatMap((one) => cellsOf(driver, "transactions", one)),
  ];
  testGuarantees(
    driver,
    cells.map((cell) => ({ ...cell, isInCi: cell.isInCi && inCi.test(cell.path) })),
  );
}

// CI runs the topics that concern the node, and not its path to the application, only under `run`.
testDriver(sqliteDrivers, /(reads|errors|transactions)$/);

describe("under run", requires("linux"), () => {
  testDriver(underRun, /(reads|errors|transactions|lifecycle|rejoin)$/);
  testDriver(underRunWithoutPipes, /(reads|errors|transactions)$/);
});
