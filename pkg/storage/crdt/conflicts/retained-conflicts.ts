/**
 * MR-78: conflicts that stay open after a write has superseded their versions. The write stores the
 * conflict in an intent of its entity, so it is replicated, merged and copied like any other field.
 */

import type { JsonValue } from "../../../base/index.ts";
import { sh } from "../../../base/shell.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import { REGION_LIMITS } from "../limits.ts";
import type { EntityChange, IntentWrite } from "../merge/change.ts";
import type { Entity } from "../merge/entity.ts";
import { isResolved, isRetention, RETENTION } from "../merge/intents.ts";
import type { Conflict } from "./conflict.ts";

type Retained = Pick<Conflict, "field" | "kind" | "winner" | "losers">;

const NONE: readonly Conflict[] = [];

/** In the order of their ids, because regions add intents in different orders. */
export function retainedConflicts({ key, intents }: Entity): readonly Conflict[] {
  let found: Conflict[] | undefined;
  for (const [name, register] of intents ?? []) {
    if (!isRetention(name) || isResolved(register)) continue;
    const id = `${key}/${name.slice(RETENTION.length)}`;
    found ??= [];
    found.push({
      id,
      key,
      ...(register.versions[0]?.value as unknown as Retained),
      superseded: true,
    });
  }
  return found?.sort((a, b) => (a.id < b.id ? -1 : 1)) ?? NONE;
}

/** A conflict can be both live and retained, because a deletion that hid its versions can lose. */
export function withRetained(live: readonly Conflict[], entity: Entity): readonly Conflict[] {
  const retained = retainedConflicts(entity);
  if (retained.length === 0) return live;
  return [...live, ...retained.filter(({ id }) => !live.some((one) => one.id === id))];
}

/** The changes that retain some conflicts and resolve others. They leave the data as it is. */
export function retentionChanges(
  retained: readonly Conflict[],
  resolved: readonly Conflict[],
): readonly EntityChange[] {
  const intents = new Map<string, IntentWrite[]>();
  for (const { id, key, field, kind, winner, losers } of retained) {
    const value = { field, kind, winner, losers } as unknown as JsonValue;
    intents.getOrInsert(key, []).push([intentName(id, key), value]);
  }
  for (const { id, key } of resolved) intents.getOrInsert(key, []).push([intentName(id, key)]);
  return Array.from(intents, ([key, written]) => ({
    key,
    existence: true,
    keepsExistence: true,
    intents: written,
    labels: [],
    properties: [],
    runs: [],
  }));
}

const intentName = (id: string, key: string): string => RETENTION + id.slice(key.length + 1);

/**
 * Bounds the metadata of an entity, all of which each write of it encodes.
 * @throws ReplicationError `CONFLICT` if the entity cannot retain another conflict
 */
export function checkRetentionLimit(entity: Entity, { id }: Conflict): void {
  const retained = retainedConflicts(entity);
  const { retainedConflictsMax, retainedCharsMax } = REGION_LIMITS;
  if (retained.length < retainedConflictsMax && JSON.stringify(retained).length < retainedCharsMax)
    return;
  throw new ReplicationError(
    "CONFLICT",
    `"${entity.key}" has ${retained.length} open conflicts with superseded versions and cannot retain another; nothing was written. Resolve them, or keep the current data with: ${sh`nornicctl conflicts resolve ${id} --keep current --entity`}`,
  );
}
