export type { ArbiterRequest, HaEffect, HaInput } from "./effects.ts";
export type { HaOptions } from "./options.ts";
export { RULES, type Rules } from "./rules.ts";
export type { HaState } from "./state.ts";
export { createHaCore, type HaCore } from "./step.ts";
