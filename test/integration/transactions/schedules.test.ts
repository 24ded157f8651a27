import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { PostgresProcess } from "../../harness/peers/postgres-process.js";
import { requires } from "../../harness/prerequisites.js";
import { checkSchedule } from "../../support/schedules/check.js";
import { MODES } from "../../support/schedules/cluster.js";
import { ClusterDatabase } from "../../support/schedules/cluster-database.js";
import { LockModel } from "../../support/schedules/lock-model.js";
import { selectSchedules } from "../../support/schedules/options.js";
import { PostgresDatabase } from "../../support/schedules/postgres-database.js";
import { describeHistory } from "../../support/schedules/report.js";
import { type Database, type Schedule, TOPOLOGIES } from "../../support/schedules/schedule.js";

/** The families that are correct under any timing. `npm run schedules` runs all families. */
const SQL_FAMILIES = ["counters", "queue", "table-swap"];

let postgres: Promise<{ server: PostgresProcess; database: Database }> | undefined;

async function sqlReference(): Promise<Database> {
  postgres ??= PostgresProcess.start().then(async (server) => ({
    server,
    database: await PostgresDatabase.create(server.port, "reference"),
  }));
  return (await postgres).database;
}

afterAll(async () => (await postgres)?.server.stop());

describe.each(MODES)("generated schedules on %s", (mode) => {
  let cluster: ClusterDatabase;

  beforeAll(async () => {
    cluster = await ClusterDatabase.start(mode);
  });

  afterAll(() => cluster?.close());

  async function expectCorrect(schedules: readonly Schedule[], reference: Database) {
    for (const schedule of schedules) {
      const checked = await checkSchedule(schedule, cluster, reference);
      expect(checked.outcome, `seed ${schedule.seed}\n${describeHistory(checked)}`).toBe("correct");
    }
  }

  it("SQL on one-node has PostgreSQL's outcomes", requires("postgres"), async () => {
    const selection = { seed: 1, count: 6, families: SQL_FAMILIES };
    await expectCorrect(selectSchedules("sql", "one-node", selection), await sqlReference());
  });

  it.each(TOPOLOGIES)("Cypher on %s has the lock model's outcomes", async (topology) => {
    const selection = { seed: 1, count: 16 };
    await expectCorrect(selectSchedules("cypher", topology, selection), new LockModel());
  });
});
