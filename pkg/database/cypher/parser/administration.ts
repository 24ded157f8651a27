/** Neo4j's administration commands that this server does not have. Each is rejected by name. */

import { type CypherError, syntaxError } from "../errors.ts";
import { cypher25, ONE_DATABASE } from "../out-of-scope.ts";

const ROLES = "the roles and their privileges are fixed; assign them with GRANT ROLE";

/** The alternative for each kind of object. */
const OBJECTS: ReadonlyMap<string, string> = new Map([
  ...["USER", "ROLE", "PRIVILEGE", "PRIVILEGES", "SUPPORTED"].map((word) => [word, ROLES] as const),
  ...["DATABASE", "COMPOSITE", "ALIAS", "ALIASES"].map((word) => [word, ONE_DATABASE] as const),
  ...["SERVER", "SERVERS"].map((word) => [word, "manage members with nornicctl"] as const),
  ...["SETTING", "SETTINGS"].map(
    (word) => [word, "run nornicctl config show on the server"] as const,
  ),
]);

const VERBS = new Set(["SHOW", "CREATE", "ALTER", "DROP", "RENAME", "START", "STOP", "ENABLE"]);
const PRIVILEGE_VERBS = new Set(["GRANT", "DENY", "REVOKE"]);
/** Words that only qualify the noun after them. */
const QUALIFIERS = new Set(["SUPPORTED", "COMPOSITE"]);

/**
 * @param words - the first words of a statement, in upper case
 * @throws CypherError if they begin such a command
 */
export function refuseAdministration(words: readonly string[], at: number): void {
  const [verb = ""] = words;
  if (verb === "ALTER" && words[1] === "CURRENT" && words[2] === "GRAPH")
    throw cypher25("GRAPH TYPE", at);
  const nounAt = words[1] === "OR" && words[2] === "REPLACE" ? 3 : 1;
  const noun = words[nounAt] ?? "";
  const isPrivilege = PRIVILEGE_VERBS.has(verb);
  const instead = isPrivilege ? ROLES : VERBS.has(verb) ? OBJECTS.get(noun) : undefined;
  if (instead === undefined || (verb === "SHOW" && noun === "DATABASE")) return;
  const name = words.slice(0, isPrivilege ? 1 : nounAt + (QUALIFIERS.has(noun) ? 2 : 1)).join(" ");
  throw unsupportedAdministration(name, instead, at);
}

export function unsupportedAdministration(name: string, instead: string, at: number): CypherError {
  return syntaxError(
    "UnsupportedAdministrationCommand",
    `${name} is not supported: ${instead}`,
    at,
  );
}

export const refusePrivileges = (command: string, at: number): CypherError =>
  unsupportedAdministration(command, ROLES, at);
