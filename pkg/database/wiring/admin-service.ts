import type { OpenAdminService } from "../../admin/open-admin-service.ts";
import type { StateMachine } from "../../replication/ports/index.ts";
import { systemRandom } from "../../runtime/node/random.ts";
import { createService } from "../service/create-service.ts";
import type { ServiceStorage } from "../service/service-storage.ts";

/** The graph adds stored users, conflicts between regions and a check of every row. */
export const openService: OpenAdminService = async (deps) => {
  const storage = deps.storage as StateMachine & ServiceStorage;
  const service = createService({ ...deps, storage, random: systemRandom });
  service.watchUsers();
  return service;
};
