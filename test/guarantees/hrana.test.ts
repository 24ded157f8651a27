/**
 * A libSQL client runs the guarantees of a balancer, and the common ones that need no call options.
 * The handle of a node with `hrana.addr` runs those that use threads.
 */

import { balancer, WITH_HRANA } from "./cases/balancer.js";
import { GUARANTEES } from "./cases/index.js";
import { hrana } from "./drivers/hrana.js";
import { sqlite } from "./drivers/sqlite.js";
import { THREADED } from "./harness/guarantee.js";
import { type Cell, cellsOf, testGuarantees } from "./harness/matrix.js";

/** These topics concern the handle's options and methods, or tools for a stopped node. */
const NOT_FOR_CLIENTS = ["options", "lifecycle", "stall", "offline", "redeployment", "secrets"];
/** Hrana has no terms, signals, timeouts, stacks or bookmarks, and does not order different streams. */
const NEEDS_HANDLE = /with a term|aborted write|its timeout|the stack|bookmark|one caller/;

const ALL = Object.entries(GUARANTEES).flatMap(([topic, all]) =>
  all.map((one) => ({ topic, one })),
);
const atRelease = (cell: Cell): Cell => ({ ...cell, isInCi: false });

testGuarantees(hrana, [
  ...ALL.flatMap(({ topic, one }) => {
    if (NOT_FOR_CLIENTS.includes(topic) || NEEDS_HANDLE.test(one.title)) return [];
    if (one.setup === THREADED && /request-ids|reads|errors/.test(topic))
      return cellsOf(hrana, topic, { ...one, setup: WITH_HRANA });
    return cellsOf(hrana, topic, one).map(atRelease);
  }),
  ...balancer.flatMap((one) => cellsOf(hrana, "balancer", one)),
]);

const proxy = { ...sqlite, name: "sqlite-proxy" };
const IN_WORKER = { settings: { ...THREADED.settings, ...WITH_HRANA.settings } };
testGuarantees(
  proxy,
  ALL.filter(({ one }) => one.setup === THREADED)
    .flatMap(({ topic, one }) => cellsOf(proxy, topic, { ...one, setup: IN_WORKER }))
    .map(atRelease),
);
