import type { Problem } from "./problem.ts";
import { problemOf } from "./problem.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

/** `NORNICDB_` variables that are not node settings. */
export const OTHER_VARIABLES = [
  "NORNICDB_CA_FILE",
  "NORNICDB_CONFIG",
  "NORNICDB_ENDPOINT",
  "NORNICDB_TOKEN",
];

/** Kubernetes injects these for each service whose name begins with nornicdb. */
const SERVICE_LINK = /_SERVICE_HOST$|_SERVICE_PORT(_[A-Z0-9_]+)?$|_PORT_\d+_(TCP|UDP|SCTP)(_\w+)?$/;

/** `node --env-file` can include whitespace and preceding comment lines in a variable's name. */
const PADDED_NAME = /^\s*(?:export\s+)?(NORNICDB_\S*)\s*$/im;
const PADDED =
  "is set with whitespace or a comment in its name. In an env file, remove the whitespace before it and on the lines above it, and any byte-order mark";

/** Returns the `NORNICDB_` variables by name. A padded name is a problem: it may be `NORNICDB_AUTH`. */
export function readEnvironment(env: Environment): {
  readonly variables: ReadonlyMap<string, string>;
  readonly problems: readonly Problem[];
} {
  const variables = new Map<string, string>();
  const problems: Problem[] = [];
  for (const [given, text] of Object.entries(env)) {
    const name = PADDED_NAME.exec(given)?.[1];
    if (text === undefined || name === undefined || isServiceLink(name, text)) continue;
    if (name === given) variables.set(name, text);
    else problems.push(problemOf(name, PADDED));
  }
  return { variables, problems };
}

/** The names of the variables that would configure a node, excluding client-only ones. */
export function nodeVariables(env: Environment): string[] {
  return [...readEnvironment(env).variables.keys()]
    .filter((name) => name === "NORNICDB_CONFIG" || !OTHER_VARIABLES.includes(name))
    .sort();
}

function isServiceLink(variable: string, text: string): boolean {
  return SERVICE_LINK.test(variable) || (/_PORT$/.test(variable) && /^(tcp|udp|sctp):/.test(text));
}
