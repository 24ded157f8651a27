import type { OpenAdminService } from "../../admin/open-admin-service.js";
import type { StateMachine } from "../../replication/ports/index.js";
import { systemRandom } from "../../runtime/node/random.js";
import { createService } from "../service/create-service.js";
import type { ServiceStorage } from "../service/service-storage.js";

/** The graph adds stored users, conflicts between regions and a check of every row. */
export const openService: OpenAdminService = async (deps) => {
  const storage = deps.storage as StateMachine & ServiceStorage;
  const service = createService({ ...deps, storage, random: systemRandom });
  service.watchUsers();
  return service;
};
