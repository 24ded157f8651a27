import type { User, UserRole } from "../../base/user-roles.ts";
import { corruptionError } from "../integrity/corruption.ts";
import { type RowRecord, rowHash } from "../tables/row.ts";

/**
 * Users are rows, so digests, repairs and snapshots cover them. The name is not a valid keyspace name,
 * which keeps row commands and SQL from reaching it.
 */
export const USER_KEYSPACE = "_users";

/**
 * The name of the record that the first drop leaves, so that a database whose users were all dropped
 * differs from one that never had any. No user can have this name, because it contains a colon.
 */
export const DROPPED_MARKER = ":dropped";

export const droppedMarker = ({ mockKey }: User): User => ({
  name: DROPPED_MARKER,
  verifier: "none",
  roles: [],
  changeRequired: false,
  suspended: true,
  generation: "none",
  mockKey,
});

export function encodeUser(user: User): string {
  const { verifier, roles, changeRequired, suspended, generation, mockKey } = user;
  const flags = [Number(changeRequired), Number(suspended)];
  return JSON.stringify([verifier, roles.join(" "), ...flags, generation, mockKey]);
}

type StoredFields = [string, string, number, number, string, string];

/** @throws StateMachineError `STORAGE_DAMAGED` if the row does not match its hash */
export function decodeUser(row: RowRecord): User {
  if (rowHash(row) !== row.hash) throw corruptionError(`the user ${JSON.stringify(row.key)}`);
  const [verifier, roles, changeRequired, suspended, generation, mockKey] = JSON.parse(
    row.data,
  ) as StoredFields;
  return {
    name: row.key,
    verifier,
    roles: roles === "" ? [] : (roles.split(" ") as UserRole[]),
    changeRequired: changeRequired === 1,
    suspended: suspended === 1,
    generation,
    mockKey,
  };
}
