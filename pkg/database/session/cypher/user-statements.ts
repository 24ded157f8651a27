/** Cypher's commands about users. The host parses them; the client's thread executes them. */

import type { JsonObject } from "../../../base/index.ts";
import { USER_ROLES } from "../../../base/user-roles.ts";
import { fromStoredMap, typeName } from "../../../storage/values/index.ts";
import {
  type Catalog,
  type CatalogRow,
  CypherError,
  type UserArgument,
  type UserCommand,
} from "../../cypher/index.ts";
import type { UserInfo, UserRequest } from "../../service/index.ts";

/** @throws CypherError if a parameter is missing or not a string */
export function toUserRequest(command: UserCommand, stored: JsonObject): UserRequest {
  const parameters = fromStoredMap(stored);
  const text = (argument: UserArgument): string => {
    if (typeof argument === "string") return argument;
    const { parameter } = argument;
    const value = parameters.get(parameter);
    if (typeof value === "string") return value;
    if (value === undefined) {
      const message = `Expected parameter(s): ${parameter}`;
      throw new CypherError("ParameterMissing", "MissingParameter", message);
    }
    const message = `The parameter $${parameter} must be a STRING, not ${typeName(value)}`;
    throw new CypherError("TypeError", "InvalidArgumentType", message, { phase: "runtime" });
  };
  switch (command.kind) {
    case "create":
      return { ...command, name: text(command.name), password: text(command.password), roles: [] };
    case "alter": {
      const password = command.password === undefined ? undefined : text(command.password);
      return { ...command, name: text(command.name), password };
    }
    case "change-password": {
      const { kind, oldPassword, password } = command;
      return { kind, oldPassword: text(oldPassword), password: text(password) };
    }
    case "rename":
      return { ...command, name: text(command.name), to: text(command.to) };
    case "drop":
      return { ...command, name: text(command.name) };
    default:
      return { ...command, names: command.names.map(text), roles: command.roles.map(text) };
  }
}

/** The rows of SHOW USERS and SHOW ROLES. */
export function userCatalog(users: readonly UserInfo[]): Pick<Catalog, "users" | "roles"> {
  const roleRows = (role: (typeof USER_ROLES)[number], withUsers: boolean): CatalogRow[] => {
    const members = users.filter(({ roles }) => roles.includes(role));
    const isPopulated = members.length > 0;
    if (!withUsers || !isPopulated) return [{ role, isPopulated }];
    return members.map(({ name }) => ({ role, isPopulated, member: name }));
  };
  return {
    users: () =>
      users.map(({ name, roles, changeRequired, suspended }) => ({
        user: name,
        roles: [...roles],
        passwordChangeRequired: changeRequired,
        suspended,
      })),
    roles: (withUsers) => USER_ROLES.toSorted().flatMap((role) => roleRows(role, withUsers)),
  };
}
