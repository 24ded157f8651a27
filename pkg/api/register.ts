/** The entry point `nornic-replication/register`, for `node --import` and `node --require`. */

import { isMainThread } from "node:worker_threads";
import { exportStartDirectory } from "../wiring/sqlite/preload/start-directory.js";
import { substituteDrivers } from "../wiring/sqlite/preload/substitute-drivers.js";
import { warnUnlessOpened } from "../wiring/sqlite/preload/unopened-file.js";

exportStartDirectory();
substituteDrivers();
if (isMainThread) warnUnlessOpened();
