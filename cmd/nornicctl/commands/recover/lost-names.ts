/** The names that `--lost` accepts. */

import { formatList } from "../../../../pkg/base/index.ts";
import { usageError } from "../../failure.ts";

/** Replaces each region by its members. A name that is also a node's id means that node. */
export function expandRegions(
  names: readonly string[],
  members: readonly { readonly id: string; readonly region?: unknown }[],
): string[] {
  const ids = names.flatMap((name) => {
    const inRegion = members.filter(({ region }) => region === name).map(({ id }) => id);
    return inRegion.length === 0 || members.some(({ id }) => id === name) ? name : inRegion.sort();
  });
  return [...new Set(ids)];
}

/** @throws Failure `USAGE` unless every name of `--lost` is among `known` */
export function requireKnown(lost: readonly string[], known: readonly string[]): void {
  const unknown = lost.filter((name) => !known.includes(name));
  if (unknown.length === 0) return;
  throw usageError(
    `nothing was changed: --lost names ${formatList(unknown)}, which is no peer of this node`,
    known.length === 0 ? "omit --lost" : `choose among ${formatList(known)}`,
  );
}
