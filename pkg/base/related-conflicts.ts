/** The reach of a conflict's resolution. The storage applies it, and the console announces it. */

interface Side {
  readonly origin: string;
  readonly seq: number;
}

interface Conflict {
  readonly field: string;
  readonly kind: string;
  readonly winner: Side;
  readonly losers: readonly Side[];
}

/**
 * Finds the other fields on which one of the same writes is in conflict, each with the side of `region`.
 * @param open - the open conflicts of the written entity
 */
export function relatedConflicts<C extends Conflict>(
  conflict: Conflict,
  region: string,
  open: readonly C[],
): (readonly [C, C["winner"]])[] {
  const involved = [conflict.winner, ...conflict.losers];
  const isInvolved = ({ origin, seq }: Side) =>
    involved.some((one) => one.origin === origin && one.seq === seq);
  return open.flatMap((other) => {
    const { field, kind, winner, losers } = other;
    if (field === conflict.field || (kind !== "value" && kind !== "increment")) return [];
    const sides = [winner, ...losers];
    const chosen = sides.findLast(({ origin }) => origin === region);
    return chosen !== undefined && sides.some(isInvolved) ? [[other, chosen] as const] : [];
  });
}
