export type { Proposed, RegionEffect, RegionInput, RegionNote, RegionProposal } from "./effects.js";
export type { RegionLag } from "./lag.js";
export type { ChangesMessage, ChangesResponse, ChangesRun, Vector } from "./messages.js";
export type { RegionCoreOptions } from "./options.js";
export { STREAM_RULES, type StreamRules } from "./rules.js";
export type { RegionState } from "./state.js";
export { createRegionCore, type RegionCore } from "./step.js";
export { includes, seqOf } from "./vectors.js";
