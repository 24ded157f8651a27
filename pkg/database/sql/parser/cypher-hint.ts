import { SqlError } from "../errors.ts";

/** The beginnings of Cypher statements with which no SQL statement begins. */
const CYPHER_START =
  /^((explain|profile)\s+)?((optional\s+)?match\b|(create|merge)\s*(\w+\s*=\s*)?\(|unwind\b|return\b|load\s+csv\b|call\s+(db|dbms|apoc)\.|create\s+(index|constraint)\s+(\w+\s+){0,4}for\s*\()/i;
/** Only this much of a statement is examined, which bounds the time of the match. */
const START_CHARS = 256;
const HINT =
  "This looks like Cypher, and this connection takes SQL. Use nornicctl cypher, the web console or a Neo4j driver.";

/** Adds a hint to the parse error of a query string whose first statement is Cypher. */
export function withCypherHint(error: unknown, text: string): unknown {
  const isCypher = CYPHER_START.test(text.trimStart().slice(0, START_CHARS));
  if (!isCypher || !(error instanceof SqlError)) return error;
  return new SqlError(error.code, error.message, { ...error.details, hint: HINT });
}
