import { defined } from "./defined.js";
import type { Driver } from "./driver.js";
import { graph, replicator } from "./graph.js";
import { ledger, own } from "./own.js";
import { sqlite } from "./sqlite.js";

export const DRIVERS: readonly Driver[] = [graph, replicator, defined, sqlite, own, ledger];

/** One driver for each of the other kinds of state. */
export function otherKinds({ kind }: Driver): readonly Driver[] {
  const byKind = new Map(DRIVERS.map((driver) => [driver.kind, driver]));
  byKind.delete(kind);
  return [...byKind.values()];
}
