import { unreachable } from "../../base/index.ts";
import { USER_ROLES, type User, type UserRole } from "../../base/user-roles.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { DROPPED_MARKER, droppedMarker } from "./user.ts";
import type { UserOperation } from "./user-command.ts";

/** The fields of a user other than its name and roles. */
export const USER_SETTINGS = [
  "verifier",
  "changeRequired",
  "suspended",
  "generation",
  "mockKey",
] as const;

/** What an operation can assign independently: a setting, or membership of one role. */
export type UserField = (typeof USER_SETTINGS)[number] | UserRole;
export const USER_FIELDS: readonly UserField[] = [...USER_SETTINGS, ...USER_ROLES];

export interface UserWrite {
  /** Undefined if the user is dropped. */
  readonly user: User | undefined;
  /** The fields that were assigned, even if to the value that they had. */
  readonly fields: ReadonlySet<UserField>;
  /** True if the only operations were the user's own password changes. */
  readonly isOwnChange: boolean;
}

type Step<Op extends UserOperation["op"]> = Extract<UserOperation, { readonly op: Op }>;

/** Evaluates user operations over a set of users, which it does not modify. */
export class UserWriteSet {
  readonly writes = new Map<string, UserWrite>();
  /** The number of operations that were not skipped. */
  updates = 0;
  readonly #stored: (name: string) => User | undefined;
  readonly #marksDrops: boolean;

  /** @param marksDrops - whether a drop leaves the record `DROPPED_MARKER` */
  constructor(stored: (name: string) => User | undefined, marksDrops = false) {
    this.#stored = stored;
    this.#marksDrops = marksDrops;
  }

  user(name: string): User | undefined {
    const write = this.writes.get(name);
    return write === undefined ? this.#stored(name) : write.user;
  }

  /** @throws ReplicationError `NOT_FOUND` or `CONFLICT`; discard the write set then */
  apply(operation: UserOperation): void {
    const user = this.user(operation.name);
    if (operation.op === "create") {
      if (user !== undefined && operation.onConflict === "skip") return;
      if (user !== undefined && operation.onConflict === "fail") throw exists(operation.name);
      const { op: _, onConflict: __, ...created } = operation;
      this.#set(created.name, withRoles(created, created.roles), USER_FIELDS);
    } else if (user !== undefined) this.#change(user, operation);
    else if ("ifExists" in operation && operation.ifExists) return;
    else throw new ReplicationError("NOT_FOUND", `${named(operation.name)} does not exist`);
    this.updates += 1;
  }

  #change(user: User, operation: Exclude<UserOperation, Step<"create">>): void {
    const { name } = user;
    switch (operation.op) {
      case "alter":
        this.#alter(user, operation);
        break;
      case "rename": {
        const { to, generation } = operation;
        if (this.user(to) !== undefined) throw exists(to);
        this.#set(name, undefined, []);
        this.#set(to, { ...user, name: to, generation }, USER_FIELDS);
        break;
      }
      case "drop":
        this.#set(name, undefined, []);
        if (this.#marksDrops && this.user(DROPPED_MARKER) === undefined)
          this.#set(DROPPED_MARKER, droppedMarker(user), USER_FIELDS);
        break;
      case "grant":
        this.#set(name, withRoles(user, [...user.roles, ...operation.roles]), operation.roles);
        break;
      case "revoke": {
        const kept = user.roles.filter((role) => !operation.roles.includes(role));
        this.#set(name, withRoles(user, kept), operation.roles);
        break;
      }
      default:
        unreachable(operation);
    }
  }

  #alter(user: User, operation: Step<"alter">): void {
    const { op: _, ifExists: __, ifVerifier, roles, ...settings } = operation;
    if (ifVerifier !== undefined && ifVerifier !== user.verifier)
      throw new ReplicationError("CONFLICT", `the password of ${named(user.name)} has changed`);
    const assigned = USER_SETTINGS.filter((field) => field in settings);
    const altered = withRoles({ ...user, ...settings }, roles ?? user.roles);
    const fields = roles === undefined ? assigned : [...assigned, ...USER_ROLES];
    this.#set(user.name, altered, fields, ifVerifier !== undefined);
  }

  #set(name: string, user: User | undefined, fields: readonly UserField[], isOwn = false): void {
    const earlier = this.writes.get(name);
    this.writes.set(name, {
      user,
      fields: new Set([...(earlier?.fields ?? []), ...fields]),
      isOwnChange: isOwn && (earlier?.isOwnChange ?? true),
    });
  }
}

const withRoles = (user: User, roles: readonly UserRole[]): User => ({
  ...user,
  roles: USER_ROLES.filter((role) => roles.includes(role)),
});

const named = (name: string): string => `user ${JSON.stringify(name)}`;

const exists = (name: string): ReplicationError =>
  new ReplicationError("CONFLICT", `${named(name)} already exists`);
