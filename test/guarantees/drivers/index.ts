import { defined } from "./defined.ts";
import type { Driver } from "./driver.ts";
import { graph, replicator } from "./graph.ts";
import { ledger, own } from "./own.ts";
import { sqlite } from "./sqlite.ts";

export const DRIVERS: readonly Driver[] = [graph, replicator, defined, sqlite, own, ledger];

/** One driver for each of the other kinds of state. */
export function otherKinds({ kind }: Driver): readonly Driver[] {
  const byKind = new Map(DRIVERS.map((driver) => [driver.kind, driver]));
  byKind.delete(kind);
  return [...byKind.values()];
}
