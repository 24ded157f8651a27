import type { Awaitable } from "../../base/index.js";
import type { Logger, Random, Timers } from "../../runtime/index.js";
import type { AdminService } from "../admin-api.js";
import type { Authenticator } from "../auth/authentication.js";
import type { Access } from "../listeners/access.js";
import type { ConnectionSignals } from "./connection-signals.js";
import type { HttpLimits } from "./limits.js";
import type { PathTable } from "./path-table.js";

/** Dependencies shared by all route handlers. */
export interface AdminContext {
  readonly service: AdminService;
  /** The service's, except on the socket in the data directory. */
  readonly authenticator: Authenticator;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly limits: HttpLimits;
  readonly signals: ConnectionSignals;
  /** Aborted when the server starts to shut down, which ends all streams. */
  readonly closing: AbortSignal;
  readonly paths: PathTable;
  readonly access: Access;
  /** Renders the body of `/metrics`. */
  readonly metricsText: () => Awaitable<string>;
  /** Returns the HTTP URL of a node, if it is known. */
  readonly httpOf: (nodeId: string) => string | undefined;
  /** Like `httpOf`, but queries the node if its URL is not known yet. */
  readonly findHttp: (nodeId: string) => Awaitable<string | undefined>;
}
