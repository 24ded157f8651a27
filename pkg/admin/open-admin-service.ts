import type { ReplicatorClient } from "../replication/index.js";
import type { StateMachine } from "../replication/ports/index.js";
import type { AdminService } from "./admin-api.js";
import type { AdminServiceDeps, NodeAdminService } from "./admin-service.js";

export type OpenAdminService = (
  deps: AdminServiceDeps & {
    readonly replicator: ReplicatorClient;
    readonly storage: StateMachine;
  },
) => Promise<AdminService & Pick<NodeAdminService, "observeWrite">>;
