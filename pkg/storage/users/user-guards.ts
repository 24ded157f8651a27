import { invalid, toObject } from "../../replication/command-envelope.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { RowStore } from "../tables/row-store.ts";
import { USER_KEYSPACE } from "./user.ts";
import { decodeUserCommand, isUserText } from "./user-command.ts";

/** A precondition of a user command: the user is absent, or was last written at or before the index. */
type UserGuard = readonly [name: string, versionMax: number];

/**
 * Adds a precondition for each user that a command names.
 * @returns undefined for a malformed command, which the state machine refuses anyway
 */
export function withUserGuards(
  data: Buffer,
  versionMaxOf: (name: string) => number,
): Buffer | undefined {
  try {
    const users = decodeUserCommand(data);
    const names = new Set(
      users.flatMap((one) => (one.op === "rename" ? [one.name, one.to] : one.name)),
    );
    const guards = [...names].map((name): UserGuard => [name, versionMaxOf(name)]);
    return Buffer.from(JSON.stringify({ users, guards }));
  } catch (error) {
    if (error instanceof ReplicationError) return undefined;
    throw error;
  }
}

/** @throws ReplicationError `VERSION_MISMATCH` or `INVALID` */
export function checkUserGuards(rows: RowStore, data: Buffer): void {
  const { guards = [] } = toObject(data);
  if (!Array.isArray(guards) || !guards.every(isGuard))
    throw invalid("guards must be a list of names with versions");
  for (const [name, versionMax] of guards) {
    if ((rows.row(USER_KEYSPACE, name)?.version ?? 0) <= versionMax) continue;
    const message = `user ${JSON.stringify(name)} has changed since entry ${versionMax}`;
    throw new ReplicationError("VERSION_MISMATCH", message);
  }
}

const isGuard = (value: unknown): value is UserGuard =>
  Array.isArray(value) && isUserText(value[0]) && Number.isSafeInteger(value[1]);
