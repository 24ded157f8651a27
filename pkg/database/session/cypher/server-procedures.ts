import type { Value } from "../../../storage/values/index.ts";
import type { Catalog, Procedure } from "../../cypher/index.ts";
import { NEO4J_VERSION } from "./neo4j-version.ts";

function describing(
  name: string,
  description: string,
  columns: Readonly<Record<string, string>>,
  rows: (catalog: Catalog) => readonly (readonly Value[])[],
): Procedure {
  return {
    name,
    description,
    arguments: [],
    columns: Object.entries(columns).map(([column, type]) => ({ name: column, type })),
    mode: "dbms",
    worksOnSystem: true,
    call: (_values, { catalog = {} }) => rows(catalog),
  };
}

/** The procedures that describe the server and the session. They run on either database. */
export const SERVER_PROCEDURES: readonly Procedure[] = [
  describing("db.ping", "Returns true.", { success: "BOOLEAN" }, () => [[true]]),
  describing(
    "db.info",
    "The name of the database.",
    { id: "STRING", name: "STRING", creationDate: "STRING" },
    ({ database = "neo4j" }) => [[database, database, ""]],
  ),
  describing(
    "dbms.components",
    "The version of Neo4j that the server is compatible with.",
    { name: "STRING", versions: "LIST<STRING>", edition: "STRING" },
    () => [["Neo4j Kernel", [NEO4J_VERSION], "community"]],
  ),
  describing(
    "dbms.clientConfig",
    "Settings that override a client's defaults. There are none.",
    { name: "STRING", description: "STRING", value: "STRING", dynamic: "BOOLEAN" },
    () => [],
  ),
  describing(
    "dbms.showCurrentUser",
    "The user of the session, and the user's role.",
    { username: "STRING", roles: "LIST<STRING>", flags: "LIST<STRING>" },
    ({ currentUser }) => {
      const { user = null, roles = null } = currentUser?.() ?? {};
      return [[user, roles, []]];
    },
  ),
];
