/** The entry point `nornic-replication/sqlite3`. `tools/driver-types.mjs` declares it. */

import { createRequire } from "node:module";
import path from "node:path";
import { guardAddonOpens } from "../files/unlisted/guard-drivers.ts";
import { sqlite3Module } from "../sqlite/drivers/sqlite3/module.ts";
import { nodeOf } from "../wiring/sqlite/application/process-node.ts";

/** The package belongs to the application, so it may not be visible from this one. */
function loadReal(): unknown {
  const load = createRequire(import.meta.url);
  const paths = [path.dirname(process.argv[1] ?? "."), process.cwd(), import.meta.dirname];
  try {
    return load(load.resolve("sqlite3", { paths }));
  } catch (cause) {
    throw new Error(
      "a database other than NORNICDB_SQLITE_FILE needs the package sqlite3, which cannot be loaded: correct the path, or run npm install sqlite3",
      { cause },
    );
  }
}

guardAddonOpens();
const sqlite3 = sqlite3Module(nodeOf, loadReal);

// biome-ignore lint/style/noDefaultExport: the interface of the package that this replaces
export default sqlite3;
export const { Database, Statement, cached, verbose, OPEN_READONLY, OPEN_READWRITE, OPEN_CREATE } =
  sqlite3;
