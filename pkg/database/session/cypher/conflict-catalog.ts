/** SHOW CONFLICTS and the procedure that resolves a conflict, where statements run. */

import { isDeepStrictEqual } from "node:util";
import type { JsonObject } from "../../../base/index.ts";
import { wholeNumberOf } from "../../../storage/graph/write-intent.ts";
import {
  fromStored,
  toStoredMap,
  type Value,
  type ValueMap,
} from "../../../storage/values/index.ts";
import { type Catalog, type CatalogRow, CypherError, type Procedure } from "../../cypher/index.ts";
import type { Conflict } from "../../service/index.ts";
import type { StatementContext } from "./protocol.ts";

const CHOICE_KEYS: readonly string[] = ["keep", "origin", "seq", "value", "entity"];

export const RESOLVE_CONFLICT: Procedure = {
  name: "nornic.conflicts.resolve",
  description: "Resolves a conflict between regions when the transaction commits.",
  arguments: [
    { name: "id", type: "STRING" },
    { name: "choice", type: "MAP" },
  ],
  columns: [{ name: "changed", type: "BOOLEAN" }],
  mode: "dbms",
  resolvesConflict: true,
  call: ([id, choice], { catalog }) => {
    if (typeof id !== "string" || choice === null)
      throw badArgument("id and choice cannot be null");
    if (catalog?.resolveConflict === undefined) throw new Error("there are no regions");
    return [[catalog.resolveConflict(id, choice as ValueMap)]];
  },
};

/**
 * Only the client's thread can validate a resolution, so a statement that calls the procedure runs
 * twice: first to compute the arguments, and then with the outcome in `resolution`.
 * @param requests - receives the arguments of the call
 */
export function conflictCatalog(
  { conflicts, resolution }: StatementContext,
  requests: JsonObject[],
): Pick<Catalog, "conflicts" | "resolveConflict"> {
  return {
    conflicts: () => conflicts?.map(conflictRow) ?? [],
    resolveConflict: (id, choice) => {
      const request = toRequest(id, choice);
      if (requests.push(request) > 1)
        throw badArgument("A statement can resolve only one conflict; none was resolved");
      if (resolution === undefined) return true;
      if (isDeepStrictEqual(request, resolution.request)) return resolution.changed;
      const message = "The arguments of the resolution have changed meanwhile; run it again";
      throw new CypherError("Cancelled", "Outdated", message, { phase: "runtime" });
    },
  };
}

function toRequest(id: string, choice: ValueMap): JsonObject {
  const unknown = choice.keys().find((key) => !CHOICE_KEYS.includes(key));
  if (unknown !== undefined)
    throw badArgument(`The choice has no key ${unknown}: use ${CHOICE_KEYS.join(", ")}`);
  const { seq, ...rest } = toStoredMap(choice);
  // The JavaScript driver sends every number as a float.
  return seq === undefined ? { ...rest, id } : { ...rest, id, seq: wholeNumberOf(seq) ?? seq };
}

function conflictRow({ id, key, field, kind, winner, losers, superseded }: Conflict): CatalogRow {
  const version = ({ origin, seq, clock, value = null }: Conflict["winner"]): Value =>
    new Map<string, Value>(Object.entries({ origin, seq, clock, value: fromStored(value) }));
  const sides = { winner: version(winner), losers: losers.map(version) };
  return { id, key, field, kind, ...sides, superseded: superseded === true };
}

function badArgument(message: string): CypherError {
  return new CypherError("ArgumentError", "InvalidArgumentValue", message, { phase: "runtime" });
}
