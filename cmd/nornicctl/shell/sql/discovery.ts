import { readText } from "../../../../pkg/config/read-text.ts";
import { EXIT } from "../../../exit-codes.ts";
import { Client, type ClientOptions } from "../../client.ts";
import { Failure, usageError } from "../../failure.ts";
import { requireGraph } from "../../graph-only.ts";
import { hranaClient } from "../../hrana-client.ts";
import type { Io } from "../../io.ts";
import type { SqlAddress, SqlConnectionOptions } from "./sql-connection.ts";

/** The addresses, credentials and certificates for a SQL connection. */
export async function discoverSql(
  options: ClientOptions,
  io: Io,
): Promise<Omit<SqlConnectionOptions, "onNotice">> {
  const { addresses, isSecure } = await addressOf(options, io);
  const caFile = options.caFile ?? io.env.NORNICDB_CA_FILE;
  return {
    addresses,
    token: options.token ?? io.env.NORNICDB_TOKEN,
    trust: caFile ? readText(caFile, "--ca-file") : isSecure || undefined,
  };
}

const POSTGRES = /^postgres(ql)?:\/\//;

/** @returns undefined unless the endpoint is a SQLite node */
export async function discoverHrana(options: ClientOptions, io: Io): Promise<Client | undefined> {
  if (POSTGRES.test(options.endpoint ?? io.env.NORNICDB_ENDPOINT ?? "")) return undefined;
  const client = new Client(options, io.env);
  return hranaClient(client, await client.json("/"), options, io);
}

/** `--endpoint` may be a PostgreSQL URL; otherwise the SQL port is discovered over HTTP. */
async function addressOf(
  options: ClientOptions,
  io: Io,
): Promise<{ readonly addresses: readonly SqlAddress[]; readonly isSecure: boolean }> {
  const given = options.endpoint ?? io.env.NORNICDB_ENDPOINT;
  if (given !== undefined && POSTGRES.test(given)) return parsePostgresUrl(given);
  const client = new Client(options, io.env);
  const discovery = await client.json("/");
  requireGraph(client.endpoint, discovery, "NO_SQL");
  const { sql: url } = discovery;
  if (typeof url === "string" && URL.canParse(url)) {
    // Keep the host name that the user gave: the node's advertised one may be unreachable.
    const { hostname, protocol } = new URL(client.endpoint);
    const port = Number(new URL(url).port);
    return { addresses: [{ host: bare(hostname), port }], isSecure: protocol === "https:" };
  }
  throw new Failure(
    EXIT.failed,
    "NO_SQL",
    `${client.endpoint} has no SQL listener, which this command needs`,
    "start the node with NORNICDB_SQL_ENABLED=true, or use another node: --endpoint postgresql://HOST:PORT",
  );
}

const bare = (hostname: string) => hostname.replace(/^\[|\]$/g, "");

/** Parses a libpq-style URL such as `postgresql://a:5432,b:5432?sslmode=require`. */
function parsePostgresUrl(given: string) {
  const [, list = "", rest = ""] = /^\w+:\/\/([^/?]*)(.*)$/.exec(given) ?? [];
  const addresses = list.split(",").map((text) => {
    const url = `http://${text}`;
    if (text === "" || text.includes("@") || !URL.canParse(url))
      throw usageError(
        `endpoint ${JSON.stringify(text)}: not an address`,
        "set --endpoint to postgresql://HOST:PORT[,HOST:PORT], and pass the user with --token",
      );
    const { hostname, port } = new URL(url);
    return { host: bare(hostname), port: Number(port || DEFAULT_PORT) };
  });
  return {
    addresses,
    isSecure: /[?&]sslmode=(require|verify-ca|verify-full)\b/.test(rest),
  };
}

const DEFAULT_PORT = 5432;
