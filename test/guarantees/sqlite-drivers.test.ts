/** The SQLite drivers run their own guarantees, and the common ones that need no handle or option. */

import { describe, expect, it } from "vitest";
import { requires } from "../harness/prerequisites.ts";
import { GUARANTEES } from "./cases/index.ts";
import { transactions } from "./cases/transactions.ts";
import type { Driver } from "./drivers/driver.ts";
import { sqliteDrivers } from "./drivers/sqlite-drivers.ts";
import { underRun, underRunWithoutPipes } from "./drivers/sqlite-run.ts";
import { THREADED } from "./harness/guarantee.ts";
import { cellsOf, testGuarantees } from "./harness/matrix.ts";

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
