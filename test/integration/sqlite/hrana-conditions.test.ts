import { expect, it } from "vitest";
import { open, scratchDirectory } from "../../support/sqlite/cluster.ts";
import { pipeline } from "../../support/sqlite/hrana.ts";

const TRUE = { type: "ok", step: 0 };
const FALSE = { type: "ok", step: 1 };

/** Step 0 succeeds, step 1 fails, and step 2 is skipped. */
const CONDITIONS = [
  [FALSE, false],
  [TRUE, true],
  [{ type: "error", step: 0 }, false],
  [{ type: "error", step: 1 }, true],
  [{ type: "ok", step: 2 }, false],
  [{ type: "error", step: 2 }, false],
  [{ type: "not", cond: FALSE }, true],
  [{ type: "and", conds: [TRUE, TRUE] }, true],
  [{ type: "and", conds: [TRUE, FALSE] }, false],
  [{ type: "or", conds: [FALSE, TRUE] }, true],
  [{ type: "or", conds: [FALSE, FALSE] }, false],
  [{ type: "is_autocommit" }, true],
];

it("a step of a batch runs only if its condition holds", async () => {
  const db = await open({ dataDir: scratchDirectory(), settings: { "hrana.addr": "127.0.0.1:0" } });
  const steps = [
    { stmt: { sql: "SELECT 1" } },
    { stmt: { sql: "SELECT missing" } },
    ...CONDITIONS.map(([condition]) => ({ condition, stmt: { sql: "SELECT 1" } })),
  ];
  const requests = [{ type: "batch", batch: { steps } }, { type: "close" }];
  const { results } = await pipeline(db.hranaUrl, { requests });
  const ran = results[0].response.result.step_results.slice(2).map((result) => result !== null);
  expect(ran).toEqual(CONDITIONS.map(([, holds]) => holds));
});
