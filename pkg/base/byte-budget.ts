/** A limit on memory that several users draw from. */
export interface ByteBudget {
  readonly bytesMax: number;
  /** @returns false, having reserved nothing, if the total would exceed `bytesMax` */
  reserve(bytes: number): boolean;
  release(bytes: number): void;
}

/** The memory that queries may hold. */
export interface QueryMemory {
  readonly queryBytesMax: number;
  /** Shared by all running queries. */
  readonly total: ByteBudget;
  /** Creates the error for a refusal by `total`, if only other work can be its cause. */
  readonly overloaded?: (() => Error) | undefined;
  /** For what outlives a statement. Undefined if the node has no memory budget. */
  readonly results?: ByteBudget | undefined;
  readonly writeSets?: ByteBudget | undefined;
}

/** A budget for the users in one thread. */
export function byteBudget(bytesMax: number): ByteBudget {
  let used = 0;
  return {
    bytesMax,
    reserve(bytes) {
      if (used + bytes > bytesMax) return false;
      used += bytes;
      return true;
    },
    release(bytes) {
      used -= bytes;
    },
  };
}

/** A budget that draws on `whole`, and takes at most `bytesMax` of it. */
export function partOfBudget(whole: ByteBudget, bytesMax: number): ByteBudget {
  const part = byteBudget(bytesMax);
  return {
    bytesMax,
    reserve(bytes) {
      if (!part.reserve(bytes)) return false;
      if (whole.reserve(bytes)) return true;
      part.release(bytes);
      return false;
    },
    release(bytes) {
      part.release(bytes);
      whole.release(bytes);
    },
  };
}

/** A budget that undoes a reservation unless `isAllowed` holds once it has been made. */
export function conditionalBudget(
  budget: ByteBudget,
  isAllowed: (bytes: number) => boolean,
): ByteBudget {
  return {
    bytesMax: budget.bytesMax,
    reserve(bytes) {
      if (!budget.reserve(bytes)) return false;
      if (isAllowed(bytes)) return true;
      budget.release(bytes);
      return false;
    },
    release: (bytes) => budget.release(bytes),
  };
}
