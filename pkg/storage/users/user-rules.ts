import type { JsonValue } from "../../base/index.ts";
import type { User } from "../../base/user-roles.ts";
import { CommandType } from "../../replication/command.ts";
import type { Envelope } from "../../replication/command-envelope.ts";
import { isFeatureEnabled } from "../apply/format-level.ts";
import { type ParsedCommand, type Prepared, refusedBy } from "../apply/state-engine.ts";
import type { DigestSums } from "../integrity/digest-sums.ts";
import { writeRows } from "../tables/row-rules.ts";
import type { RowStore } from "../tables/row-store.ts";
import { decodeUser, encodeUser, USER_KEYSPACE } from "./user.ts";
import { decodeUserCommand } from "./user-command.ts";
import { checkUserGuards } from "./user-guards.ts";
import { UserWriteSet } from "./user-write-set.ts";

/** The shortest operation takes about this many bytes. */
const OPERATION_BYTES = 24;

export function isUserCommand({ type, refusal }: Envelope, level: number): boolean {
  return type === CommandType.users && refusal === undefined && isFeatureEnabled("users", level);
}

export function readUserCommand(rows: RowStore, data: Buffer, level: number): ParsedCommand {
  return {
    cost: () => Math.ceil(data.length / OPERATION_BYTES),
    prepare: (version) => prepare(rows, data, version, level),
  };
}

function prepare(rows: RowStore, data: Buffer, version: number, level: number): Prepared {
  try {
    if (isFeatureEnabled("userGuards", level)) checkUserGuards(rows, data);
    const writeSet = evaluateUserCommand(rows, data, level);
    const users = [...writeSet.writes].map(([name, { user }]) => [name, user] as const);
    return {
      outcome: { ok: true, value: resultOf(writeSet) },
      // Users never appear in the change stream.
      effects: "[]",
      commit: (digest) => writeUsers(rows, users, version, digest),
    };
  } catch (error) {
    return refusedBy(error);
  }
}

/** @throws ReplicationError if the command is refused */
export function evaluateUserCommand(rows: RowStore, data: Buffer, level: number): UserWriteSet {
  const marksDrops = isFeatureEnabled("droppedUsers", level);
  const writeSet = new UserWriteSet((name) => storedUser(rows, name), marksDrops);
  for (const operation of decodeUserCommand(data)) writeSet.apply(operation);
  return writeSet;
}

export const resultOf = ({ updates }: UserWriteSet): JsonValue => ({ updates });

export function storedUser(rows: RowStore, name: string): User | undefined {
  const row = rows.row(USER_KEYSPACE, name);
  return row && decodeUser(row);
}

/** @param users - by name; undefined deletes */
export function writeUsers(
  rows: RowStore,
  users: readonly (readonly [string, User | undefined])[],
  version: number,
  digest: DigestSums,
): void {
  const steps = users.map(([key, user]) => ({
    space: USER_KEYSPACE,
    key,
    data: user === undefined ? null : encodeUser(user),
  }));
  writeRows(rows, { rows: steps }, version, digest);
}
