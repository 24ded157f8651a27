import type { SqliteOptions } from "../../../pkg/api/sqlite.js";
import { silentLogger } from "../../../pkg/runtime/logger.js";
import { importReleased } from "../../harness/released.js";
import type { sqlite } from "./cluster.js";

/** Has 0.4.0 create the nodes' data. They then stay at its format level until `finishUpgrade`. */
export async function createAtLevel8(...nodes: readonly SqliteOptions[]): Promise<void> {
  const released: typeof sqlite = await importReleased("37652fb", "sqlite");
  const opened = await Promise.all(
    nodes.map((options) => released.openSqlite({ env: {}, logger: silentLogger, ...options })),
  );
  await Promise.all(opened.map((db) => db.ready()));
  await Promise.all(opened.map((db) => db.close()));
}
