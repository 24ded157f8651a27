import type { Awaitable } from "../../base/index.ts";
import { sh } from "../../base/shell.ts";
import { USER_ROLES, type UserRole } from "../../base/user-roles.ts";
import { ReplicationError } from "../../replication/index.ts";

/**
 * An access role. In ascending order: `monitor`, `read`, `write`, `admin`; each includes the rights
 * of the lower ones. `monitor` can read health and metrics, but no data. `backup` adds only the
 * download of snapshots to `monitor`; of the others only `admin` includes it.
 */
export type Role = UserRole;
export const ROLES = USER_ROLES;

/** An authenticated identity. It holds no secret, so it is safe to log. */
export interface Principal {
  readonly name: string;
  /** The role with the most access to data. A stored user's may rise while it is connected. */
  readonly role: Role | "none";
  /** Present for a user in the replicated state, who may hold any number of roles. */
  readonly stored?: { readonly roles: readonly Role[]; readonly changeRequired: boolean };
}

/** The process at the other end of a connection. */
export interface Peer {
  /** Whether it runs on this machine as the node's system user or root, who can read the node's files. */
  isOwner(): Awaitable<boolean>;
}

export function includesRole(role: Role, required: Role): boolean {
  if (role === "backup") return required === "backup" || required === "monitor";
  return role === "admin" || ROLES.indexOf(role) >= ROLES.indexOf(required);
}

const BY_DATA_ACCESS = ["admin", "write", "read", "backup", "monitor"] as const;

export function highestRole(roles: readonly Role[]): Principal["role"] {
  return BY_DATA_ACCESS.find((role) => roles.includes(role)) ?? "none";
}

export const mayWrite = ({ role }: Principal): boolean => role === "write" || role === "admin";

export function rolesOf({ role, stored }: Principal): readonly Role[] {
  return stored?.roles ?? (role === "none" ? [] : [role]);
}

/** @returns the `FORBIDDEN` error, unless the principal has the role's permissions */
export function accessError(principal: Principal, required: Role): ReplicationError | undefined {
  const { name, role, stored } = principal;
  if (stored?.changeRequired) {
    return new ReplicationError("FORBIDDEN", `${name} must change the password first`, {
      field: "password",
      hint: "run nornicctl user password, or in Cypher: ALTER CURRENT USER SET PASSWORD FROM 'old' TO 'new'",
    });
  }
  if (role !== "none" && includesRole(role, required)) return undefined;
  if (stored?.roles.some((one) => includesRole(one, required))) return undefined;
  const held = role === "none" ? "no role" : `the role ${rolesOf(principal).join(" and ")}`;
  const hint = `an administrator can run: ${sh`nornicctl user role NAME --grant ${required}`}`;
  return new ReplicationError(
    "FORBIDDEN",
    `${name} has ${held}; this request requires ${required}`,
    stored ? { hint } : {},
  );
}

export const USER_LIMITS = {
  usersMax: 1_000,
  nameCharsMax: 128,
  passwordCharsMin: 8,
  passwordCharsMax: 1_024,
} as const;
