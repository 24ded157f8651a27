import { USER_ROLES, type User, type UserRole } from "../../base/user-roles.ts";
import { CommandType } from "../../replication/command.ts";
import { type Fields, invalid, toObject } from "../../replication/command-envelope.ts";
import type { EncodedCommand } from "../graph/commands.ts";

/** One step of a user command. The field names are the stored format. */
export type UserOperation =
  | (User & { readonly op: "create"; readonly onConflict: "fail" | "skip" | "replace" })
  | (Partial<Omit<User, "mockKey">> & {
      readonly op: "alter";
      readonly name: string;
      readonly ifExists?: boolean;
      /** Precondition of a user's own password change: the verifier of the old password. */
      readonly ifVerifier?: string;
    })
  | {
      readonly op: "rename";
      readonly name: string;
      readonly to: string;
      readonly generation: string;
      readonly ifExists?: boolean;
    }
  | { readonly op: "drop"; readonly name: string; readonly ifExists?: boolean }
  | { readonly op: "grant" | "revoke"; readonly name: string; readonly roles: readonly UserRole[] };

/** These limits are part of the format. */
export const USER_OPERATIONS_MAX = 10_000;
const TEXT_CHARS_MAX = 1_024;

export function encodeUserCommand(operations: readonly UserOperation[]): EncodedCommand {
  return { type: CommandType.users, data: Buffer.from(JSON.stringify({ users: operations })) };
}

/** SQLite stores a string unchanged only if it has no NUL and no unpaired surrogate. */
export const isUserText = (value: unknown): value is string =>
  typeof value === "string" &&
  value !== "" &&
  value.length <= TEXT_CHARS_MAX &&
  !/[\0\ud800-\udfff]/u.test(value);

type Check = (value: unknown) => boolean;

const isFlag: Check = (value) => typeof value === "boolean";
const isRoles: Check = (value) =>
  Array.isArray(value) && value.every((role) => USER_ROLES.includes(role));
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value);

const ROLE_CHANGE = { name: isUserText, roles: isRoles };
const FIELDS: Readonly<Record<UserOperation["op"], Readonly<Record<string, Check>>>> = {
  create: {
    name: isUserText,
    verifier: isUserText,
    roles: isRoles,
    changeRequired: isFlag,
    suspended: isFlag,
    generation: isUserText,
    mockKey: isUserText,
    onConflict: (value) => value === "fail" || value === "skip" || value === "replace",
  },
  alter: {
    name: isUserText,
    verifier: optional(isUserText),
    roles: optional(isRoles),
    changeRequired: optional(isFlag),
    suspended: optional(isFlag),
    generation: optional(isUserText),
    ifExists: optional(isFlag),
    ifVerifier: optional(isUserText),
  },
  rename: { name: isUserText, to: isUserText, generation: isUserText, ifExists: optional(isFlag) },
  drop: { name: isUserText, ifExists: optional(isFlag) },
  grant: ROLE_CHANGE,
  revoke: ROLE_CHANGE,
};

/** @throws ReplicationError `INVALID`; the message never contains a value */
export function decodeUserCommand(data: Buffer): readonly UserOperation[] {
  const { users } = toObject(data);
  if (!Array.isArray(users) || users.length > USER_OPERATIONS_MAX)
    throw invalid(`users must be a list of up to ${USER_OPERATIONS_MAX} operations`);
  for (const [at, operation] of users.entries()) checkOperation(Object(operation), at);
  return users;
}

function checkOperation({ op, ...given }: Fields, at: number): void {
  if (typeof op !== "string" || !Object.hasOwn(FIELDS, op))
    throw invalid(`users[${at}].op is unknown`);
  const fields = FIELDS[op as UserOperation["op"]];
  if (Object.keys(given).some((name) => !Object.hasOwn(fields, name)))
    throw invalid(`users[${at}] has an unknown field`);
  for (const [name, isValid] of Object.entries(fields))
    if (!isValid(given[name])) throw invalid(`users[${at}].${name} is invalid`);
}
