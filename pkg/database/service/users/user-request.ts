import { ROLES, type Role, USER_LIMITS } from "../../../admin/auth/principal.ts";
import { ReplicationError } from "../../../replication/index.ts";

/** A change of users, as a client states it. It holds plaintext passwords, so it is never logged. */
export type UserRequest =
  | {
      readonly kind: "create";
      readonly name: string;
      readonly password: string;
      readonly roles: readonly string[];
      readonly changeRequired: boolean;
      readonly suspended: boolean;
      readonly onConflict: "fail" | "skip" | "replace";
    }
  | {
      readonly kind: "alter";
      readonly name: string;
      readonly ifExists: boolean;
      readonly password?: string | undefined;
      /** Replaces all roles. */
      readonly roles?: readonly string[] | undefined;
      readonly changeRequired?: boolean | undefined;
      readonly suspended?: boolean | undefined;
    }
  | { readonly kind: "change-password"; readonly oldPassword: string; readonly password: string }
  | {
      readonly kind: "rename";
      readonly name: string;
      readonly to: string;
      readonly ifExists: boolean;
    }
  | { readonly kind: "drop"; readonly name: string; readonly ifExists: boolean }
  | {
      readonly kind: "grant" | "revoke";
      readonly names: readonly string[];
      readonly roles: readonly string[];
    };

/** Neo4j's built-in roles that have an exact equivalent. */
const ROLE_ALIASES: ReadonlyMap<string, Role> = new Map([
  ["reader", "read"],
  ["architect", "write"],
]);

/** @throws ReplicationError `INVALID` */
export function toRole(name: string): Role {
  const role = ROLES.find((known) => known === name) ?? ROLE_ALIASES.get(name);
  if (role !== undefined) return role;
  const isNarrower = name === "editor" || name === "publisher";
  throw new ReplicationError(
    "INVALID",
    `role ${JSON.stringify(name.slice(0, 64))} does not exist`,
    {
      field: "roles",
      hint: isNarrower
        ? "the nearest role is write, which may also change indexes and constraints"
        : `the roles are ${ROLES.join(", ")}`,
    },
  );
}

/** @throws ReplicationError `INVALID` unless every protocol can carry the name */
export function checkName(name: string): void {
  const problem = nameProblem(name);
  if (problem !== undefined)
    throw new ReplicationError("INVALID", `a user name ${problem}`, { field: "name" });
}

function nameProblem(name: string): string | undefined {
  const { nameCharsMax } = USER_LIMITS;
  if (name === "" || name.length > nameCharsMax) return `must have 1 to ${nameCharsMax} characters`;
  if (name.includes(":")) return "must not contain a colon, which ends it in HTTP authentication";
  if (/[\p{Cc}\p{Cs}]/u.test(name)) return "must not contain control characters";
  if (name !== name.trim()) return "must not begin or end with white space";
  return name === "." || name === ".." ? "must not be . or .." : undefined;
}

/** @throws ReplicationError `INVALID`; the message never contains the password */
export function checkPassword(password: string): void {
  const { passwordCharsMin: min, passwordCharsMax: max } = USER_LIMITS;
  const invalid = (problem: string) =>
    new ReplicationError("INVALID", `a password ${problem}`, { field: "password" });
  const length = password.length > 2 * max ? Infinity : [...password].length;
  if (length < min || length > max) throw invalid(`must have ${min} to ${max} characters`);
  if (/[\0\p{Cs}]/u.test(password)) throw invalid("must not contain NUL or an unpaired surrogate");
}
