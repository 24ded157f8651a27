/**
 * A libSQL client has no receipts, bookmarks or options, so it runs only the guarantees that need
 * none, and those of a balancer. The handle of a node with `hrana.addr` runs those that use threads.
 */

import { repeated } from "../support/lane-sampling.js";
import { balancer, WITH_HRANA } from "./cases/balancer.js";
import { GUARANTEES } from "./cases/index.js";
import { hrana } from "./drivers/hrana.js";
import { sqlite } from "./drivers/sqlite.js";
import { type Setup, THREADED } from "./harness/guarantee.js";
import { cellsOf, testGuarantees } from "./harness/matrix.js";

const threaded = (driver: typeof sqlite, topic: string, setup: Setup) =>
  GUARANTEES[topic]
    .filter((one) => one.setup === THREADED)
    .flatMap((one) => cellsOf(driver, topic, { ...one, setup }));

testGuarantees(hrana, [
  ...threaded(hrana, "request-ids", WITH_HRANA),
  ...balancer.flatMap((one) => cellsOf(hrana, "balancer", one)),
]);

const proxy = { ...sqlite, name: "sqlite-proxy" };
const IN_WORKER = { settings: { ...THREADED.settings, ...WITH_HRANA.settings } };
testGuarantees(
  proxy,
  Object.keys(GUARANTEES)
    .flatMap((topic) => threaded(proxy, topic, IN_WORKER))
    .map((cell) => ({ ...cell, isInCi: repeated(false, cell.isInCi) })),
);
