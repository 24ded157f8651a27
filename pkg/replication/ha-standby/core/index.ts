export type { ArbiterRequest, HaEffect, HaInput } from "./effects.js";
export type { HaOptions } from "./options.js";
export { RULES, type Rules } from "./rules.js";
export type { HaState } from "./state.js";
export { createHaCore, type HaCore } from "./step.js";
