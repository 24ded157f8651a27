/** The supervisor's safety decisions. Simulations replace each with a bug, which they must detect. */

export const SUPERVISOR_RULES = {
  /** RN-1: the term that restricts the writes of an instance. */
  fenceOf(term: number | undefined): number | undefined {
    return term;
  },

  /** RN-2: whether a requested stop may close the node, which hands the leadership over. */
  mayClose(isEnding: boolean): boolean {
    return !isEnding;
  },

  /** RN-4: whether to replace a failing leader. A member that fails too would only be replaced again. */
  mayTakeOver(isExcluded: boolean): boolean {
    return !isExcluded;
  },

  /** RN-9: whether the time since the last observation counts against an instance that does not serve. */
  countsAsDown({ isWaiting }: { readonly isWaiting: boolean }): boolean {
    return !isWaiting;
  },

  /** RN-12: whether the time since the last observation counts as a stall of the writer. */
  countsAsStalled({ stall }: { readonly stall?: "counted" | "excused" | undefined }): boolean {
    return stall === "counted";
  },

  /** RN-9: a worker may never listen, or compute for minutes. */
  restartsByDefault(isServer: boolean): boolean {
    return isServer;
  },
};

export type SupervisorRules = typeof SUPERVISOR_RULES;
