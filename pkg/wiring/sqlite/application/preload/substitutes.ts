/** What the preload puts in place of an application's own drivers. */

import { betterSqlite3Module } from "../../../../sqlite/drivers/better-sqlite3/module.ts";
import { type LibsqlAddon, libsqlAddon } from "../../../../sqlite/drivers/libsql/addon.ts";
import type { NodeSqlite, Replicator } from "../../../../sqlite/drivers/node-sqlite/facade.ts";
import { nodeSqliteReplicator } from "../../../../sqlite/drivers/node-sqlite/module.ts";
import { sqlite3Module } from "../../../../sqlite/drivers/sqlite3/module.ts";
import { nodeOf } from "../process-node.ts";
import { recordDriver } from "./unopened-file.ts";

export { createFileOfDatabase, refusalOfCopy, refuseIfReplicated } from "../plain-path.ts";
export { startEarly } from "../process-node.ts";

export function forBetterSqlite3(real: Parameters<typeof betterSqlite3Module>[1]): unknown {
  recordDriver();
  return betterSqlite3Module(nodeOf, real);
}

export function forLibsql(real: LibsqlAddon): LibsqlAddon {
  recordDriver();
  return libsqlAddon(nodeOf, real);
}

export function forNodeSqlite(real: NodeSqlite): Replicator {
  recordDriver();
  return nodeSqliteReplicator(nodeOf, real);
}

export function forSqlite3(real: unknown): unknown {
  recordDriver();
  return sqlite3Module(nodeOf, () => real);
}
