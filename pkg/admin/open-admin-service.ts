import type { ReplicatorClient } from "../replication/index.ts";
import type { StateMachine } from "../replication/ports/index.ts";
import type { AdminService } from "./admin-api.ts";
import type { AdminServiceDeps, NodeAdminService } from "./admin-service.ts";

export type OpenAdminService = (
  deps: AdminServiceDeps & {
    readonly replicator: ReplicatorClient;
    readonly storage: StateMachine;
  },
) => Promise<AdminService & Pick<NodeAdminService, "observeWrite">>;
