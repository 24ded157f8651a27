import { expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { runPlan } from "../../harness/workloads/run-plan.mjs";
import { open } from "../../support/sqlite/cluster.ts";
import {
  HISTORY_MIGRATIONS as migrations,
  type Plan,
  TransactionHistory,
} from "../../support/sqlite/transaction-history.ts";
import { contentOf } from "../../support/sqlite/workload.ts";

it("concurrent transactions through all nodes equal plain better-sqlite3 in commit order", async () => {
  const environments = await clusterEnvironments("raft");
  const nodes = await Promise.all(environments.map((env) => open({ env, migrations })));
  const history = new TransactionHistory(1);
  await Promise.all(
    nodes.map(async (db) => {
      const client = (plan: Plan) => runPlan(db, plan);
      while (history.committed < 80) await history.run(client, client);
    }),
  );
  for (const db of nodes) {
    const journal = await db.query("SELECT id FROM journal", [], { level: "QUORUM" });
    const oracle = history.replay(journal.map(({ id }) => Number(id)));
    expect(contentOf(db.path)).toEqual(contentOf(oracle.database));
  }
});
