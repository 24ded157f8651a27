/**
 * Between regions a user is a CRDT entity with the key `u:NAME`, and one property for each setting
 * and role. Concurrent versions are merged by a fixed rule that favours less access, whatever the
 * region's strategy. They are never listed as conflicts, which would expose verifiers.
 */

import type { JsonValue } from "../../../base/index.ts";
import { USER_ROLES, type User, type UserRole } from "../../../base/user-roles.ts";
import { USER_KEYSPACE } from "../../users/user.ts";
import { isUserText } from "../../users/user-command.ts";
import { storedUser } from "../../users/user-rules.ts";
import { USER_FIELDS, type UserField, type UserWriteSet } from "../../users/user-write-set.ts";
import type { EntityChange } from "../merge/change.ts";
import type { Entity } from "../merge/entity.ts";
import { compareHlc } from "../merge/hlc.ts";
import type { Version } from "../merge/register.ts";
import type { EntityWrite } from "../merge/write-change.ts";
import type { RegionStore } from "../store/region-store.ts";

const TEXT_FIELDS: readonly string[] = ["verifier", "generation", "mockKey"];

export function userWrites({ writes }: UserWriteSet): readonly EntityWrite[] {
  return [...writes].map(([name, { user, fields, isOwnChange }]) => {
    if (user === undefined) return { key: `u:${name}`, existence: false };
    const write = writeOf(user, (field) => fields.has(field));
    return isOwnChange ? { ...write, guarded: true } : write;
  });
}

/** A write for each user that predates the region's bootstrap and is not replicated yet, by key. */
export function unpublishedUsers(store: RegionStore): readonly EntityWrite[] {
  return [...store.tableRows.heads(USER_KEYSPACE)]
    .map(({ key }) => key)
    .filter((name) => store.entity(`u:${name}`) === undefined)
    .sort()
    .map((name) => writeOf(storedUser(store.tableRows, name) as User, () => true));
}

function writeOf(user: User, isAssigned: (field: UserField) => boolean): EntityWrite {
  const valueAt = (field: UserField): JsonValue =>
    isRole(field) ? user.roles.includes(field) : user[field];
  const properties = USER_FIELDS.filter(isAssigned).map((one) => [one, valueAt(one)] as const);
  return { key: `u:${user.name}`, existence: true, properties: new Map(properties) };
}

const isRole = (field: UserField): field is UserRole => USER_ROLES.includes(field as UserRole);

/** Whether a change from another region is a well-formed write of a user. */
export function isUserChange({ key, shape, labels, runs, properties }: EntityChange): boolean {
  if (!isUserText(key.slice(2)) || shape !== undefined) return false;
  if (labels.length + runs.length > 0) return false;
  return properties.every(
    ({ name, value, contains }) =>
      contains === undefined &&
      USER_FIELDS.includes(name as UserField) &&
      (TEXT_FIELDS.includes(name) ? isUserText(value) : typeof value === "boolean"),
  );
}

/**
 * Merges concurrent versions (MR-55): a drop, a suspension, a revocation and a required password
 * change win. The latest password wins, but one that an administrator set precedes the user's own.
 * @returns undefined if the user does not exist
 */
export function mergedUser(entity: Entity | undefined): User | undefined {
  if (entity === undefined || entity.existence.versions.some(isFalse)) return undefined;
  const versionsOf = (field: UserField): readonly Version[] =>
    entity.properties.get(field)?.versions ?? [];
  if (USER_FIELDS.some((field) => versionsOf(field).length === 0)) return undefined;
  const latest = (field: UserField) => versionsOf(field).toSorted(byPrecedence).at(-1)?.value;
  return {
    name: entity.key.slice(2),
    verifier: latest("verifier") as string,
    roles: USER_ROLES.filter((role) => !versionsOf(role).some(isFalse)),
    changeRequired: !versionsOf("changeRequired").every(isFalse),
    suspended: !versionsOf("suspended").every(isFalse),
    // Each concurrent version must close connections in every region, including the winner's.
    generation: versionsOf("generation")
      .map(({ value }) => value)
      .join(" "),
    mockKey: latest("mockKey") as string,
  };
}

const isFalse = ({ value }: Version): boolean => value === false;

const byPrecedence = (a: Version, b: Version): number =>
  Number(a.guarded === undefined) - Number(b.guarded === undefined) || compareHlc(a, b);
