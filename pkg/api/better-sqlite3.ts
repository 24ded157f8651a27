/** The entry point `nornic-replication/better-sqlite3`. `tools/driver-types.mjs` declares it. */

import { guardAddonOpens } from "../files/unlisted/guard-drivers.ts";
import { betterSqlite3Module } from "../sqlite/drivers/better-sqlite3/module.ts";
import { nodeOf } from "../wiring/sqlite/application/process-node.ts";

guardAddonOpens();
const Database = betterSqlite3Module(nodeOf);

// biome-ignore lint/style/noDefaultExport: the interface of the package that this replaces
export default Database;
export const { SqliteError } = Database;
