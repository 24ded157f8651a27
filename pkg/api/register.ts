/** The entry point `nornic-replication/register`, for `node --import` and `node --require`. */

import { isMainThread } from "node:worker_threads";
import { holdOutput } from "../files/output/hold-output.ts";
import { OUTPUT_VARIABLE } from "../files/output/protocol.ts";
import { guardWrites } from "../files/unlisted/guard-calls.ts";
import { guardAddonOpens } from "../files/unlisted/guard-drivers.ts";
import { guardAddons } from "../wiring/sqlite/application/preload/guard-addons.ts";
import { refuseGuardCopies } from "../wiring/sqlite/application/preload/guard-copies.ts";
import { refuseListedScript } from "../wiring/sqlite/application/preload/listed-script.ts";
import { createMissingFile } from "../wiring/sqlite/application/preload/missing-file.ts";
import { isOwnProgram } from "../wiring/sqlite/application/preload/own-program.ts";
import { restorePreload } from "../wiring/sqlite/application/preload/restore-preload.ts";
import { startNodeEarly } from "../wiring/sqlite/application/preload/start-early.ts";
import { substituteDrivers } from "../wiring/sqlite/application/preload/substitute-drivers.ts";
import { substituteNodeSqlite } from "../wiring/sqlite/application/preload/substitute-node-sqlite.ts";
import { warnUnlessOpened } from "../wiring/sqlite/application/preload/unopened-file.ts";
import { supervisedNode } from "../wiring/sqlite/client-variables.ts";
import { exportStartDirectory } from "../wiring/sqlite/start-directory.ts";

// `NODE_OPTIONS` also reaches this package's own commands.
if (!isOwnProgram()) {
  exportStartDirectory();
  // These come first, so that they are the last to see a call.
  guardWrites(supervisedNode() !== undefined);
  guardAddonOpens();
  substituteDrivers();
  substituteNodeSqlite();
  guardAddons();
  refuseGuardCopies();
  holdOutput();
  restorePreload();
  if (isMainThread) {
    refuseListedScript();
    createMissingFile();
    startNodeEarly();
    warnUnlessOpened();
  }
} else if (isMainThread && process.env[OUTPUT_VARIABLE]) {
  // An instance may run `nornicctl`, whose connections would otherwise end it.
  holdOutput();
}
