import { EXIT } from "../exit-codes.ts";
import { Client, type ClientOptions, type Json } from "./client.ts";
import { SOCKET_SCHEME } from "./endpoint.ts";
import { Failure } from "./failure.ts";
import type { Io } from "./io.ts";

export function requireNamedDatabase(client: Client, discovery: Json): void {
  if (discovery.files_only !== true) return;
  throw new Failure(
    EXIT.failed,
    "NO_SQL",
    `${client.endpoint} replicates only listed files, and this command needs the database in NORNICDB_SQLITE_FILE`,
    "open a listed database on the leader: nornic-replication run --once -- sqlite3 FILE",
  );
}

/**
 * @param discovery - the document at `/` of the endpoint that `client` has reached
 * @returns a client of the node's Hrana listener; undefined unless it is a SQLite node
 */
export function hranaClient(
  client: Client,
  discovery: Json,
  options: ClientOptions,
  io: Io,
): Client | undefined {
  const { hrana } = discovery;
  requireNamedDatabase(client, discovery);
  if (hrana === undefined) return undefined;
  if (hrana === "/") return client;
  if (typeof hrana !== "string" || !URL.canParse(hrana)) {
    throw new Failure(
      EXIT.failed,
      "NO_SQL",
      `${client.endpoint} is a SQLite node without a Hrana listener, which this command needs`,
      "start the node with NORNICDB_HRANA_ADDR=127.0.0.1:0, which takes any free port, or run on its machine: sqlite3 -readonly DATA_DIR/sqlite/main.db",
    );
  }
  if (client.endpoint.startsWith(SOCKET_SCHEME))
    return new Client({ ...options, endpoint: hrana }, io.env);
  // Keep the host name that the user gave: the node's own may be unreachable.
  const url = new URL("/", client.endpoint);
  url.port = new URL(hrana).port;
  return new Client({ ...options, endpoint: url.href }, io.env);
}
