/** The supervisor's safety decisions. Simulations replace each with a bug, which they must detect. */

export const SUPERVISOR_RULES = {
  /** RN-1: the term that restricts the writes of an instance. */
  fenceOf(term: number | undefined): number | undefined {
    return term;
  },

  /** RN-2: whether a requested stop may close the node, which hands the leadership over. */
  mayClose(hasProcesses: boolean): boolean {
    return !hasProcesses;
  },

  /** RN-4: whether to replace a failing leader. A member that fails too would only be replaced again. */
  mayTakeOver(isExcluded: boolean): boolean {
    return !isExcluded;
  },
};

export type SupervisorRules = typeof SUPERVISOR_RULES;
