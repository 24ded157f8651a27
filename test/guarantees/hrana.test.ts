/**
 * A libSQL client runs the guarantees of a balancer, and the common ones that need no call options.
 * The handle of a node with `hrana.addr` runs those that use threads.
 */

import { balancer, WITH_HRANA } from "./cases/balancer.ts";
import { GUARANTEES } from "./cases/index.ts";
import { hrana } from "./drivers/hrana.ts";
import { sqlite } from "./drivers/sqlite.ts";
import { type Guarantee, type Setup, THREADED } from "./harness/guarantee.ts";
import { type Cell, cellsOf, testGuarantees } from "./harness/matrix.ts";

/** These topics concern the handle's options and methods, or tools for a stopped node. */
const NOT_FOR_CLIENTS = [
  "options",
  "lifecycle",
  "stall",
  "offline",
  "redeployment",
  "secrets",
  "verification",
];
/** Hrana has no terms, signals, timeouts, stacks or bookmarks, and does not order different streams. */
const NEEDS_HANDLE = /with a term|aborted write|its timeout|the stack|bookmark|one caller/;
const TESTS_LEVEL = /max_staleness|at the default level/;

const ALL = Object.entries(GUARANTEES).flatMap(([topic, all]) =>
  all.map((one) => ({ topic, one })),
);
const atRelease = (cell: Cell): Cell => ({ ...cell, isInCi: false });

/** Cases share a cluster only if their setups are the same object. */
const setupsWithoutLevel = new Map<Setup, Setup>();

/** A client cannot choose a read level, so its nodes keep the mode's, unless the case tests one. */
function atLevelOfMode(one: Guarantee): Guarantee {
  const { NORNICDB_CLUSTER_READ_CONSISTENCY: level, ...settings } = one.setup.settings ?? {};
  if (level === undefined || TESTS_LEVEL.test(one.title)) return one;
  const setup = setupsWithoutLevel.get(one.setup) ?? { ...one.setup, settings };
  setupsWithoutLevel.set(one.setup, setup);
  return { ...one, setup };
}

testGuarantees(hrana, [
  ...ALL.flatMap(({ topic, one }) => {
    if (NOT_FOR_CLIENTS.includes(topic) || NEEDS_HANDLE.test(one.title)) return [];
    if (one.setup === THREADED && /request-ids|reads|errors/.test(topic))
      return cellsOf(hrana, topic, { ...one, setup: WITH_HRANA });
    return cellsOf(hrana, topic, atLevelOfMode(one)).map(atRelease);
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
