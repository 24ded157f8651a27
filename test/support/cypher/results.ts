import { CypherEngine } from "../../../pkg/database/cypher/index.ts";
import type { Value } from "../../../pkg/storage/values/index.ts";
import { Session } from "./session.ts";
import { canonical } from "./tck-values.ts";

const engine = new CypherEngine();

/** Creates a session and runs the setup statements. */
export function having(...statements: readonly string[]): Session {
  const session = new Session(engine);
  for (const statement of statements) session.run(statement);
  return session;
}

/** Formats rows as strings, with `|` between columns. */
export function rows(
  session: Session,
  query: string,
  parameters?: ReadonlyMap<string, Value>,
): string[] {
  return session
    .run(query, parameters)
    .rows.map((row) => row.map((value) => canonical(value)).join(" | "));
}
