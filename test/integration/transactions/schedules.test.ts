import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { PostgresProcess } from "../../harness/peers/postgres-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import { repeated, scaled } from "../../support/lane-sampling.ts";
import { checkSchedule } from "../../support/schedules/check.ts";
import { MODES } from "../../support/schedules/cluster.ts";
import { ClusterDatabase } from "../../support/schedules/cluster-database.ts";
import { LockModel } from "../../support/schedules/lock-model.ts";
import { selectSchedules } from "../../support/schedules/options.ts";
import { PostgresDatabase } from "../../support/schedules/postgres-database.ts";
import { describeHistory } from "../../support/schedules/report.ts";
import { type Database, type Schedule, TOPOLOGIES } from "../../support/schedules/schedule.ts";

let postgres: Promise<{ server: PostgresProcess; database: Database }> | undefined;

async function sqlReference(): Promise<Database> {
  postgres ??= PostgresProcess.start().then(async (server) => ({
    server,
    database: await PostgresDatabase.create(server.port, "reference"),
  }));
  return (await postgres).database;
}

afterAll(async () => (await postgres)?.server.stop());

// Below the full scale, the seeds are divided among the modes.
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

  it.for(TOPOLOGIES)(
    "SQL on %s has PostgreSQL's outcomes",
    requires("postgres"),
    async (topology) => {
      const selection = {
        seed: 1 + MODES.indexOf(mode) * scaled(6, 0),
        count: scaled(repeated(3, 6), 12),
      };
      await expectCorrect(selectSchedules("sql", topology, selection), await sqlReference());
    },
  );

  it.each(TOPOLOGIES)("Cypher on %s has the lock model's outcomes", async (topology) => {
    const selection = {
      seed: 1 + MODES.indexOf(mode) * scaled(8, 0),
      count: scaled(repeated(4, 8), 16),
    };
    await expectCorrect(selectSchedules("cypher", topology, selection), new LockModel());
  });
});
