import type { Problem } from "./problem.js";
import { problemOf } from "./problem.js";

export type Environment = Readonly<Record<string, string | undefined>>;

/** `NORNICDB_` variables that are not node settings. */
export const OTHER_VARIABLES = [
  "NORNICDB_CA_FILE",
  "NORNICDB_CONFIG",
  "NORNICDB_ENDPOINT",
  "NORNICDB_TOKEN",
];

/** Kubernetes injects these for a service named nornicdb or nornicdb-cluster. */
const SERVICE_LINK = /_SERVICE_HOST$|_SERVICE_PORT(_[A-Z0-9_]+)?$|_PORT_\d+_(TCP|UDP)(_\w+)?$/;

/**
 * Returns the `NORNICDB_` variables by name. When `node --env-file` parses a file, it can include
 * preceding blank or comment lines in a variable's name. Such a malformed name is accepted with a
 * warning, unless the correct name is set too.
 */
export function readEnvironment(env: Environment): {
  readonly variables: ReadonlyMap<string, string>;
  readonly warnings: readonly Problem[];
} {
  const variables = new Map<string, string>();
  const warnings: Problem[] = [];
  for (const [given, text] of Object.entries(env)) {
    const name = variableName(given);
    if (text === undefined || !name.toUpperCase().startsWith("NORNICDB_")) continue;
    if (isServiceLink(name, text)) continue;
    const isShadowed = name !== given && env[name] !== undefined;
    if (!isShadowed) variables.set(name, text);
    if (name === given) continue;
    const effect = isShadowed ? "that one is ignored" : "it is read anyway";
    const sentence = `is ${isShadowed ? "also " : ""}set with whitespace or a comment in its name; ${effect}. In an env file, remove the whitespace on the lines above it`;
    warnings.push(problemOf(name, sentence));
  }
  return { variables, warnings };
}

/** The names of the variables that would configure a node, excluding client-only ones. */
export function nodeVariables(env: Environment): string[] {
  return [...readEnvironment(env).variables.keys()]
    .filter((name) => name === "NORNICDB_CONFIG" || !OTHER_VARIABLES.includes(name))
    .sort();
}

function variableName(given: string): string {
  const text = given.trim();
  const lastLine = text.slice(Math.max(text.lastIndexOf("\n"), text.lastIndexOf("\r")) + 1);
  return lastLine.trim().replace(/^export\s+/, "");
}

function isServiceLink(variable: string, text: string): boolean {
  return SERVICE_LINK.test(variable) || (/_PORT$/.test(variable) && /^(tcp|udp):/.test(text));
}
