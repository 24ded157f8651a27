/** The syntax of the commands in a script, for the importer, the shells and the web console. */

export function splitCommand(text: string): readonly [name: string, argument: string] {
  const [, name = "", argument = ""] = /^(\S+)\s*(.*)$/s.exec(text.replace(/;\s*$/, "")) ?? [];
  return [name, argument];
}

/** The database that the argument of `:use` names. */
export const usedDatabase = (argument: string): string =>
  argument.replace(/`|;?\s*\/\/.*/g, "").toLowerCase() || "neo4j";

/** The words that users of psql and other shells try first. */
const ALIASES: readonly (readonly [RegExp, string])[] = [
  [/^(help|\\\?)$/i, ":help"],
  [/^(exit|quit|:quit|\\q)$/i, ":exit"],
  [/^\\d[tv]?\+?(?=\s|$)/, ":schema"],
  [/^\\i(?=\s)/, ":source"],
  [/^\\.*/, ":$&"],
];

/** Rewrites a line that begins no statement to a command, if it is an alias of one. */
export function withAliases(line: string): string {
  const text = line.trim().replace(/\s*;$/, "");
  const [pattern, command = ""] = ALIASES.find(([one]) => one.test(text)) ?? [];
  return pattern === undefined ? line : text.replace(pattern, command);
}

/** Converts the argument of `:param`, either `{a: 1}` or `a => 1`, to a map expression. */
export function parameterMap(argument: string): string | undefined {
  if (argument.startsWith("{")) return argument;
  const [, name, value] =
    /^(`[^`]+`|[\p{L}_][\p{L}\p{N}_]*)\s*(?:=>|:)\s*(.+)$/su.exec(argument) ?? [];
  return name && `{${name}: ${value}\n}`;
}

/** Matches `name=value` and `name => expression`. The groups are the name, the sign and the rest. */
export const PARAMETER_ASSIGNMENT = /^\s*\$?(`[^`]+`|[\p{L}_][\p{L}\p{N}_]*)\s*(=>|=)\s*(.*)$/su;

/** Matches a `:param` whose name suggests a password. */
export const SECRET_PARAMETER = /^:params?\s.*(?:pass|pw|secret)/is;

/** What `:schema` runs, by title. */
export const SCHEMA_STATEMENTS: Readonly<Record<string, string>> = {
  Labels: "CALL db.labels() YIELD label RETURN label ORDER BY label",
  "Relationship types":
    "CALL db.relationshipTypes() YIELD relationshipType RETURN relationshipType ORDER BY relationshipType",
  Indexes: "SHOW INDEXES YIELD name, type, labelsOrTypes, properties, state",
  Constraints: "SHOW CONSTRAINTS YIELD name, type, labelsOrTypes, properties",
};
