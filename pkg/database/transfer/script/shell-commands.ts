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

/** Why an input has two readings, and how to write each. */
export interface Ambiguity {
  readonly reason: string;
  readonly hint: string;
}

const COMMAND_LINE =
  /^\s*(:(?:begin|commit|rollback|exit|quit|help|schema|params?|use|source|format|auto))(?=[\s;]|\/\/|$)/;

/** The name of the command with which a line begins, if it begins with a known one. */
export const commandOnLine = (line: string): string | undefined => COMMAND_LINE.exec(line)?.[1];

const STRING = /'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"/gs;
/** In a value without quotes: a literal, a function call, a comment or a second assignment. */
const LIKE_CODE = /^['"[{]|^[\w.]+\(.*\)$|\s\/[/*]|[\s,]\w+\s*=/s;

/**
 * Checks the argument of `:param`, in which a value that is not JSON would otherwise become a string.
 * @returns the argument, with `name='text'` as an expression
 */
export function parameterArgument(argument: string): string | Ambiguity {
  const [, name, sign, rest = ""] = PARAMETER_ASSIGNMENT.exec(argument) ?? [];
  const value = rest.trim();
  if (
    argument
      .replace(STRING, "")
      .replace(/`[^`]*`|\s\/\/.*/g, "")
      .includes(";")
  ) {
    return {
      reason: "the text after the semicolon of :param may be a statement or a part of the value",
      hint: "put the statement on its own line, or quote the value",
    };
  }
  if (sign !== "=" || isJson(value)) return argument;
  if (value.match(STRING)?.[0] === value) return `${name} => ${value}`;
  if (!LIKE_CODE.test(value)) return argument;
  return {
    reason: `the value of ${name} is not JSON, and may be a string or code`,
    hint: `quote a string, write :param ${name} => EXPRESSION for code, and give each parameter its own line`,
  };
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** A string, a quoted name or a word, and the sign after it if that makes it a name. */
const PARAMETER_TOKEN = new RegExp(
  `(${STRING.source}|\`[^\`]*\`|[\\p{L}\\p{N}_]+)(\\s*[=:])?`,
  "gsu",
);

/** The names and map keys that a `:param` sets, even if it is mistyped. Other text has none. */
export function parameterNames(command: string): readonly string[] {
  const [, argument = ""] = /^:params?\s(.*)/is.exec(command) ?? [];
  return [...argument.matchAll(PARAMETER_TOKEN)]
    .filter(([, , sign], at) => sign !== undefined || at === 0)
    .map(([, name = ""]) => name.replace(/^['"`]|['"`]$/g, ""));
}

/** As in `newPass` and `db_pw`, but not in `passengers` or `bypass`. */
const SECRET_WORD =
  /passw|pass(?:phrase|code|key)|(?:pwd?|secret)s?$|^(?:db|user|admin|root|my|new|old)?pass$/i;

/** Whether the text is a `:param` with a name that suggests a password. */
export const setsSecretParameter = (command: string): boolean =>
  parameterNames(command)
    .flatMap((name) => [name, ...name.split(/[^\p{L}]+|(?<=\p{Ll})(?=\p{Lu})/u)])
    .some((word) => SECRET_WORD.test(word));

/** What `:schema` runs, by title. */
export const SCHEMA_STATEMENTS: Readonly<Record<string, string>> = {
  Labels: "CALL db.labels() YIELD label RETURN label ORDER BY label",
  "Relationship types":
    "CALL db.relationshipTypes() YIELD relationshipType RETURN relationshipType ORDER BY relationshipType",
  Indexes: "SHOW INDEXES YIELD name, type, labelsOrTypes, properties, state",
  Constraints: "SHOW CONSTRAINTS YIELD name, type, labelsOrTypes, properties",
};
