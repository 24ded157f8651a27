import type { JsonValue } from "../../base/index.ts";
import { lookUpConflict } from "../../replication/client/conflict-lookup.ts";
import type { Replicator } from "../../replication/index.ts";
import { isFeatureEnabled } from "../../storage/apply/format-level.ts";
import { invalid } from "../../storage/graph/validate.ts";
import { withEntities } from "./conflict-entities.ts";
import { type ConflictStorage, toConflictId, toResolution } from "./conflict-resolutions.ts";
import type { AdminActions } from "./service.ts";

type Args = { readonly [name: string]: JsonValue };

const STATES = ["open", "ended"] as const;
const PAGE_DEFAULT = 100;
const PAGE_MAX = 1_000;

/**
 * Admin commands for conflicts between regions. Listing is a read at the node's level; resolving is
 * a replicated write.
 */
export function conflictActions(
  storage: ConflictStorage,
  replicator: Replicator,
  passBarrier: () => Promise<unknown>,
): AdminActions {
  const isExplicit = async (): Promise<boolean> =>
    isFeatureEnabled("explicitResolutions", (await storage.format?.())?.level ?? 0);
  return {
    "list conflicts": async (args) => {
      const [state, after, limit] = pageOf(args);
      await passBarrier();
      const list = state === "open" ? "conflicts" : "endedConflicts";
      let page = await storage[list](after, limit);
      // The storage's page also counts edges that were deleted with their node, and have no conflict.
      while (page.conflicts.length === 0 && page.next !== undefined)
        page = await storage[list](page.next, limit);
      const conflicts = await withEntities(storage, page.conflicts);
      const { strategy } = await storage.conflictNews(Number.MAX_SAFE_INTEGER);
      const explicit = (strategy === "manual" && (await isExplicit())) || undefined;
      return toJson({ conflicts, after: page.next, explicit });
    },
    "show conflict": async ({ id }) => {
      await passBarrier();
      const [conflict] = await withEntities(storage, [
        await lookUpConflict(storage, toConflictId(id)),
      ]);
      return toJson(conflict);
    },
    "resolve conflict": async (args) => {
      const { id, command, preview } = await toResolution(args, storage, replicator);
      // Below that level the command's result does not state it. The command reports any refusal.
      const expected = (await isExplicit()) ? undefined : await preview().catch(() => undefined);
      const { index, term, durability, replayed, result } = await replicator.apply(command);
      const changed = Object(result).changed ?? (replayed ? undefined : expected);
      const receipt = { index, term, durability, replayed };
      return toJson({ id, outcome: "resolved", changed, receipt });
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

function toJson(value: unknown): JsonValue {
  return JSON.parse(JSON.stringify(value)) as JsonValue;
}
