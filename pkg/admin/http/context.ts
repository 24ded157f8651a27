import type { Awaitable } from "../../base/index.ts";
import type { Logger, Random, Timers } from "../../runtime/index.ts";
import type { AdminService } from "../admin-api.ts";
import type { Authenticator } from "../auth/authentication.ts";
import type { Access } from "../listeners/access.ts";
import type { ConnectionSignals } from "./connection-signals.ts";
import type { HttpLimits } from "./limits.ts";
import type { PathTable } from "./path-table.ts";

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
  /** Like `httpOf`, however long ago the node last responded. */
  readonly lastHttpOf: (nodeId: string) => string | undefined;
  /** Like `httpOf`, but queries the node if its URL is not known yet. */
  readonly findHttp: (nodeId: string) => Awaitable<string | undefined>;
}
