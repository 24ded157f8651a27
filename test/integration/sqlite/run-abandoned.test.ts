import { expect, it } from "vitest";
import { NORNICCTL } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { Machine } from "../../harness/supervised.ts";
import { repetition } from "../../support/lane-sampling.ts";

/** Its child process writes, and is killed in an endless query of the same transaction. */
const FILES = {
  "app.cjs": `const db = require("better-sqlite3")("app.db");
    db.exec("CREATE TABLE IF NOT EXISTS t AS SELECT 'committed' v");
    console.log("rows", db.prepare("SELECT v FROM t").pluck().all().join());
    if (process.argv[2] === "job") require("child_process").fork("job.cjs");
    setInterval(() => {}, 1000);`,
  "job.cjs": `const db = require("better-sqlite3")("app.db");
    const count = db.prepare("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ?) SELECT count(*) FROM n");
    db.exec("BEGIN; INSERT INTO t VALUES ('open')");
    count.get(1);
    require("child_process").spawn("sh", ["-c", "sleep 1; kill -9 " + process.pid]);
    count.get(-1);`,
};

async function expectEnd(machine: Machine): Promise<void> {
  const run = machine.run(["node", "app.cjs", "job"]);
  await run.prints("[apply_stalled]");
  const status = machine.node([NORNICCTL, "status"]);
  expect(await status.exited, status.err).toBe(2);
  expect(status.lines.join("\n")).toMatch(/state .*query or a write whose transaction has ended/);
  expect(await run.exited).not.toBe(0);
  expect(run.err).toContain("[statement_abandoned]");
  await machine.run(["node", "app.cjs"]).prints("rows committed\n");
}

it("UW-2 run ends if the query of a dead process blocks its node", repetition(), () =>
  expectEnd(new Machine({}, FILES)),
);

it("UW-2 run does so as process 1, which cannot kill itself", requires("namespaces"), () =>
  expectEnd(new Machine({}, FILES, ["unshare", "--pid", "--mount-proc", "--kill-child"])),
);
