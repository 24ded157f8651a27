/** The choices of the pattern planner that can be switched off, like the optimizer's rewrites. */
export const PLANNING_RULES = [
  "join-order",
  "degree-statistics",
  "value-statistics",
  "carry-labels",
  "hoist-unwind",
  "hash-join",
  "multi-key-join",
  "outer-hash-join",
  "seek-union",
  "common-bounds",
  "composite-in",
  "dynamic-seek",
  "race-plans",
] as const;

export type PlanningRule = (typeof PLANNING_RULES)[number];
