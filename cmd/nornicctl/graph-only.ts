import { EXIT } from "../exit-codes.ts";
import type { Json } from "./client.ts";
import { Failure } from "./failure.ts";

/**
 * Refuses a command of the graph database on a node with another kind of state.
 * @param discovery - the document at `/` of `endpoint`
 */
export function requireGraph(endpoint: string, discovery: Json, code: string): void {
  if ("nodes" in discovery || "bolt" in discovery || "sql" in discovery) return;
  const [subject, hint] =
    "hrana" in discovery
      ? [
          "is a SQLite node",
          "run statements with nornicctl sql; to load a dump, run sqlite3 new.db < dump.sql and nornicctl sqlite import new.db, or start a new database with nornicd sqlite --from new.db",
        ]
      : [
          "serves only health and administration",
          "read and write a state machine through its application; for a graph, pass its HTTP address as --endpoint",
        ];
  const message = `${endpoint} ${subject}, and this command needs the graph database`;
  throw new Failure(EXIT.failed, code, message, hint);
}
