import type { JsonValue } from "../../base/index.ts";
import {
  isUnnamedLoser,
  keepSoleLoser,
  scopeOf,
} from "../../replication/client/conflict-lookup.ts";
import type { Command, Replicator } from "../../replication/index.ts";
import { encodeResolution } from "../../storage/crdt/codec/region-commands.ts";
import { invalid } from "../../storage/graph/validate.ts";
import type { Choice, ConflictReads } from "../../storage/index.ts";
import { toRequestId } from "./request-id.ts";
import type { ServiceStorage } from "./service-storage.ts";

export type ResolutionArgs = { readonly [name: string]: JsonValue };
export type ConflictStorage = ServiceStorage & ConflictReads;

/** A validated request to resolve a conflict. */
export interface Resolution {
  readonly id: string;
  readonly command: Command;
  /** Whether it would change this node's data. It fails as the command would. */
  preview(): Promise<boolean>;
}

/** @throws ReplicationError `INVALID` | `NOT_FOUND` */
export async function toResolution(
  args: ResolutionArgs,
  storage: ConflictStorage,
  replicator: Pick<Replicator, "read">,
): Promise<Resolution> {
  const id = toConflictId(args.id);
  const requestId = toRequestId(args.requestId as string | undefined);
  const scope = scopeOf(args);
  const side = isUnnamedLoser(args) ? await keepSoleLoser(replicator, storage, id) : toChoice(args);
  const choice = { ...side, ...scope };
  const level = (await storage.format?.())?.level ?? 0;
  return {
    id,
    command: { ...encodeResolution(id, choice, level), requestId },
    preview: async () => storage.previewResolution(id, choice, level),
  };
}

export function toConflictId(id: JsonValue | undefined): string {
  if (typeof id === "string" && id !== "") return id;
  throw invalid("id", "must be a conflict id");
}

/** Checks only the syntax. The state machine validates the choice again, on every node. */
function toChoice({ keep, origin, seq, value }: ResolutionArgs): Choice {
  const namesWrite = origin !== undefined || seq !== undefined;
  if ((keep === "winner" || keep === "current") && !namesWrite && value === undefined)
    return { keep };
  if (keep === "loser" && value === undefined) {
    if (typeof origin !== "string") throw invalid("origin", "must name the loser's region");
    if (typeof seq !== "number")
      throw invalid("seq", "must be the loser's sequence number in its region");
    return { keep, origin, seq };
  }
  if (keep === undefined && value !== undefined && !namesWrite) return { value };
  throw invalid(
    "keep",
    'must be "winner", "current", or "loser" with origin and seq; or pass a value instead',
  );
}
