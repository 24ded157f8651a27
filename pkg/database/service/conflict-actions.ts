import type { JsonValue } from "../../base/index.js";
import {
  isUnnamedLoser,
  keepSoleLoser,
  lookUpConflict,
} from "../../replication/client/conflict-lookup.js";
import type { Replicator } from "../../replication/index.js";
import { encodeRegionOperation } from "../../storage/crdt/codec/region-commands.js";
import { invalid } from "../../storage/graph/validate.js";
import type { Choice, ConflictReads, GraphReader } from "../../storage/index.js";
import { withEntities } from "./conflict-entities.js";
import { toRequestId } from "./request-id.js";
import type { AdminActions } from "./service.js";

type Args = { readonly [name: string]: JsonValue };

const STATES = ["open", "ended"] as const;
const PAGE_DEFAULT = 100;
const PAGE_MAX = 1_000;

/**
 * Admin commands for conflicts between regions. Listing is a read at the node's level; resolving is
 * a replicated write.
 */
export function conflictActions(
  storage: ConflictReads & GraphReader,
  replicator: Replicator,
  passBarrier: () => Promise<unknown>,
): AdminActions {
  return {
    "list conflicts": async (args) => {
      const [state, after, limit] = pageOf(args);
      await passBarrier();
      const list = state === "open" ? "conflicts" : "endedConflicts";
      let page = await storage[list](after, limit);
      // The storage's page also counts edges that were deleted with their node, and have no conflict.
      while (page.conflicts.length === 0 && page.next !== undefined)
        page = await storage[list](page.next, limit);
      return toJson({ conflicts: await withEntities(storage, page.conflicts), after: page.next });
    },
    "show conflict": async ({ id }) => {
      await passBarrier();
      const [conflict] = await withEntities(storage, [await lookUpConflict(storage, toId(id))]);
      return toJson(conflict);
    },
    "resolve conflict": async (args) => {
      const id = toId(args.id);
      const requestId = toRequestId(args.requestId as string | undefined);
      const choice = isUnnamedLoser(args)
        ? await keepSoleLoser(replicator, storage, id)
        : toChoice(args);
      const operation = { op: "resolve", id, choice } as const;
      const receipt = await replicator.apply({ ...encodeRegionOperation(operation), requestId });
      const { index, term, durability, replayed } = receipt;
      return { id, outcome: "resolved", receipt: { index, term, durability, replayed } };
    },
  };
}

function pageOf({ state = "open", after = "", limit = String(PAGE_DEFAULT) }: Args) {
  const known = STATES.find((name) => name === state);
  if (known === undefined) throw invalid("state", `must be one of ${STATES.join(", ")}`);
  const count = Number(limit);
  if (!Number.isInteger(count) || count < 1 || count > PAGE_MAX) {
    throw invalid("limit", `must be an integer from 1 to ${PAGE_MAX}`);
  }
  return [known, String(after), count] as const;
}

function toId(id: JsonValue | undefined): string {
  if (typeof id === "string" && id !== "") return id;
  throw invalid("id", "must be a conflict id");
}

/**
 * Parses the operator's resolution of a conflict: keep the winning write, keep a losing one, or set
 * a new value. Only the syntax is checked; the state machine validates the choice again,
 * deterministically on every node.
 */
function toChoice({ keep, origin, seq, value }: Args): Choice {
  if (keep === "winner" && origin === undefined && seq === undefined && value === undefined) {
    return { keep };
  }
  if (keep === "loser" && value === undefined) {
    if (typeof origin !== "string") throw invalid("origin", "must name the loser's region");
    if (typeof seq !== "number")
      throw invalid("seq", "must be the loser's sequence number in its region");
    return { keep, origin, seq };
  }
  if (keep === undefined && value !== undefined && origin === undefined && seq === undefined) {
    return { value };
  }
  throw invalid(
    "keep",
    'must be "winner", or "loser" with origin and seq; or pass a value instead',
  );
}

function toJson(value: unknown): JsonValue {
  return JSON.parse(JSON.stringify(value)) as JsonValue;
}
