/** Checks the limits on the net effect of a cut, so that a rename counts once. */

export interface Amount {
  readonly count: number;
  readonly bytes: number;
}

/** What the change of one path adds, which may be negative. */
export interface Growth extends Amount {
  isDatabase(path: string): boolean;
}

/**
 * The growth of a database is never refused, and never the reason to refuse a rename.
 * @param room - what the limits leave before the cut
 * @returns the paths that take the cut past a limit, each with that limit
 */
export function pastLimits(
  growths: ReadonlyMap<string, Growth>,
  room: Amount,
): Map<string, keyof Amount> {
  const refused = new Map<string, keyof Amount>();
  for (const limit of ["count", "bytes"] as const) {
    const sum = (all: readonly (readonly [string, Growth])[]): number =>
      all.reduce((total, [, one]) => total + one[limit], 0);
    const all = [...growths].filter(([path]) => !refused.has(path));
    if (sum(all) <= Math.max(room[limit], 0)) continue;
    const plain = all.filter(([path, one]) => !one.isDatabase(path));
    let excess = Math.min(sum(all) - room[limit], sum(plain));
    plain.sort(([, a], [, b]) => b.bytes - a.bytes);
    for (const [path, one] of plain) {
      if (excess <= 0 || one[limit] <= 0) continue;
      refused.set(path, limit);
      excess -= one[limit];
    }
  }
  return refused;
}
