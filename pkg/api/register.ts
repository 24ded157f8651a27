/** The entry point `nornic-replication/register`, for `node --import` and `node --require`. */

import { isMainThread } from "node:worker_threads";
import { holdOutput } from "../files/output/hold-output.js";
import { guardWrites } from "../files/unlisted/guard-calls.js";
import { guardAddonOpens } from "../files/unlisted/guard-drivers.js";
import { guardAddons } from "../wiring/sqlite/application/preload/guard-addons.js";
import { refuseGuardCopies } from "../wiring/sqlite/application/preload/guard-copies.js";
import { refuseListedScript } from "../wiring/sqlite/application/preload/listed-script.js";
import { createMissingFile } from "../wiring/sqlite/application/preload/missing-file.js";
import { isOwnProgram } from "../wiring/sqlite/application/preload/own-program.js";
import { startNodeEarly } from "../wiring/sqlite/application/preload/start-early.js";
import { substituteDrivers } from "../wiring/sqlite/application/preload/substitute-drivers.js";
import { substituteNodeSqlite } from "../wiring/sqlite/application/preload/substitute-node-sqlite.js";
import { warnUnlessOpened } from "../wiring/sqlite/application/preload/unopened-file.js";
import { exportStartDirectory } from "../wiring/sqlite/start-directory.js";

// `NODE_OPTIONS` also reaches this package's own commands.
if (!isOwnProgram()) {
  exportStartDirectory();
  // These come first, so that they are the last to see a call.
  guardWrites();
  guardAddonOpens();
  substituteDrivers();
  substituteNodeSqlite();
  guardAddons();
  refuseGuardCopies();
  holdOutput();
  if (isMainThread) {
    refuseListedScript();
    createMissingFile();
    startNodeEarly();
    warnUnlessOpened();
  }
}
