import { it, onTestFinished } from "vitest";
import { Service } from "../guarantees/cases/redeployment.ts";
import { defined } from "../guarantees/drivers/defined.ts";
import { graph } from "../guarantees/drivers/graph.ts";
import { sqlite } from "../guarantees/drivers/sqlite.ts";
import { Cluster } from "../guarantees/harness/cluster.ts";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 20);

it.each([graph, defined, sqlite])(
  `BK-17 ${ROUNDS} overlapping redeployments of $name on empty disks lose no acknowledged write`,
  async (driver) => {
    const cluster = new Cluster(driver, "standalone", {});
    onTestFinished(() => cluster.destroy());
    const settings = { NORNICDB_CLUSTER_THREADS: "worker", NORNICDB_BACKUP_INTERVAL: "500ms" };
    const service = new Service(cluster, settings);
    await service.start();
    for (let round = 0; round < ROUNDS; round += 1) await service.overlap();
    await service.expectRestorable("the last redeployment");
  },
);
