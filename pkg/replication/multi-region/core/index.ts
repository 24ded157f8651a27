export type { Proposed, RegionEffect, RegionInput, RegionNote, RegionProposal } from "./effects.ts";
export type { RegionLag } from "./lag.ts";
export type { ChangesMessage, ChangesResponse, ChangesRun, Vector } from "./messages.ts";
export type { RegionCoreOptions } from "./options.ts";
export { STREAM_RULES, type StreamRules } from "./rules.ts";
export type { RegionState } from "./state.ts";
export { createRegionCore, type RegionCore } from "./step.ts";
export { includes, seqOf } from "./vectors.ts";
