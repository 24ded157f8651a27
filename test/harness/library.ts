import { bundleUrl } from "./nornicd.ts";

/** Loads the built package, because worker threads cannot run the TypeScript sources. */
const built = (name: string) => import(bundleUrl(name));

export const {
  createReplicator,
  loadConfig,
  openGraph,
  openReplicator,
  openStateMachine,
  withChecks,
}: typeof import("../../pkg/api/index.ts") = await built("index");
export const storage: typeof import("../../pkg/api/storage.ts") = await built("storage");
