/** The entry point `nornic-replication/register`, for `node --import` and `node --require`. */

import { isMainThread } from "node:worker_threads";
import { guardAddons } from "../wiring/sqlite/preload/guard-addons.js";
import { createMissingFile } from "../wiring/sqlite/preload/missing-file.js";
import { isOwnProgram } from "../wiring/sqlite/preload/own-program.js";
import { exportStartDirectory } from "../wiring/sqlite/preload/start-directory.js";
import { startNodeEarly } from "../wiring/sqlite/preload/start-early.js";
import { substituteDrivers } from "../wiring/sqlite/preload/substitute-drivers.js";
import { warnUnlessOpened } from "../wiring/sqlite/preload/unopened-file.js";

// `NODE_OPTIONS` also reaches this package's own commands.
if (!isOwnProgram()) {
  exportStartDirectory();
  substituteDrivers();
  guardAddons();
  if (isMainThread) {
    createMissingFile();
    startNodeEarly();
    warnUnlessOpened();
  }
}
