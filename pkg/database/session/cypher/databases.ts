/** The graph database `neo4j`, and `system`, which describes the server and holds no graph. */

import type { Catalog, CatalogRow } from "../../cypher/index.ts";
import { QueryError } from "./error.ts";
import type { DatabaseHost, DatabaseName, ServerInfo } from "./server-info.ts";

export type { DatabaseHost, DatabaseName, ServerInfo };

/**
 * Resolves the name that a client sent. No name selects `neo4j`.
 * @throws QueryError `DatabaseNotFound`
 */
export function databaseNamed(name: unknown): DatabaseName {
  const lower = typeof name === "string" ? name.toLowerCase() : (name ?? "");
  if (lower === "" || lower === "neo4j") return "neo4j";
  if (lower === "system") return lower;
  const message = `Database "${String(name)}" does not exist; the databases are neo4j and system, and several graph databases are not supported`;
  throw new QueryError("Neo.ClientError.Database.DatabaseNotFound", message);
}

/** SHOW DATABASES, with a row for each database on each host, and SHOW CURRENT USER. */
export function serverCatalog({
  user,
  roles,
  hosts,
}: ServerInfo): Pick<Catalog, "databases" | "currentUser"> {
  const rowsOf = (name: DatabaseName) => hosts.map((host) => databaseRow(name, host));
  return {
    databases: () => [...rowsOf("neo4j"), ...rowsOf("system")],
    currentUser: () => ({
      user,
      roles: [...roles],
      passwordChangeRequired: false,
      suspended: false,
    }),
  };
}

function databaseRow(name: DatabaseName, { address, isWriter }: DatabaseHost): CatalogRow {
  const isGraph = name === "neo4j";
  return {
    name,
    type: isGraph ? "standard" : "system",
    aliases: [],
    access: isGraph ? "read-write" : "read-only",
    address,
    role: "primary",
    writer: isWriter,
    requestedStatus: "online",
    currentStatus: "online",
    statusMessage: "",
    default: isGraph,
    home: isGraph,
    constituents: [],
  };
}
