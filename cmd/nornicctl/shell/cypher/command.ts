import { homedir } from "node:os";
import path from "node:path";
import { EXIT } from "../../../exit-codes.ts";
import { Client, type ClientOptions } from "../../client.ts";
import { Failure } from "../../failure.ts";
import { requireGraph } from "../../graph-only.ts";
import type { Io } from "../../io.ts";
import { checkOneSource, openTransactionError, standardInput } from "../commands.ts";
import { History } from "../history.ts";
import { checkEncoding } from "../input-encoding.ts";
import type { Format } from "../printers.ts";
import { BoltConnection } from "./bolt-connection.ts";
import { CypherSession } from "./cypher-session.ts";
import { runShell } from "./repl.ts";

export interface CypherOptions extends ClientOptions {
  readonly format: Format;
  readonly file?: string | undefined;
  readonly param: readonly string[];
}

/**
 * Runs the given statements, or those on standard input, or an interactive shell on a terminal.
 * @param onError - reports an error after which the shell continues
 * @throws Failure of the first failing statement; later statements are not run
 */
export async function cypher(
  text: string | undefined,
  options: CypherOptions,
  io: Io,
  onError: (failure: Failure) => void,
): Promise<void> {
  checkEncoding([text, ...options.param]);
  checkOneSource(text, options.file);
  const connection = await BoltConnection.open(await boltAddress(options, io), {
    token: options.token ?? io.env.NORNICDB_TOKEN,
    caFile: options.caFile ?? io.env.NORNICDB_CA_FILE,
  });
  const session = new CypherSession(connection, options.format, io);
  try {
    for (const given of options.param) await session.setParameter(given);
    if (text !== undefined) await session.runLines(text.split("\n"));
    else if (options.file !== undefined) await session.runFile(options.file);
    else if (io.terminal === undefined)
      await session.runStream(standardInput(io, `nornicctl cypher "RETURN 1"`));
    else {
      const { terminal, env } = io;
      const history = new History(path.join(env.HOME ?? homedir(), ".nornicctl_history"));
      await runShell({ session, connection, terminal, history, onError });
    }
    if (session.isInTransaction) throw openTransactionError(":commit");
  } catch (error) {
    throw connection.toFailure(error);
  } finally {
    await connection.close();
  }
}

const BOLT = /^(bolt|neo4j)(\+s|\+ssc)?:\/\//;

/** `--endpoint` may be a Bolt URL; otherwise the Bolt port is discovered over HTTP. */
async function boltAddress(options: ClientOptions, io: Io): Promise<string> {
  const given = options.endpoint ?? io.env.NORNICDB_ENDPOINT;
  if (given !== undefined && BOLT.test(given)) return given;
  const client = new Client(options, io.env);
  const discovery = await client.json("/");
  requireGraph(client.endpoint, discovery, "NO_BOLT");
  const { bolt } = discovery;
  if (typeof bolt === "string" && URL.canParse(bolt)) {
    // Keep the host name that the user gave: the node's advertised one may be unreachable.
    const { protocol, port } = new URL(bolt);
    return `${protocol}//${new URL(client.endpoint).hostname}:${port}`;
  }
  throw new Failure(
    EXIT.failed,
    "NO_BOLT",
    `${client.endpoint} has no Bolt listener, which this command needs`,
    "start the node with NORNICDB_BOLT_ENABLED=true and a free NORNICDB_BOLT_ADDR, or use another node: --endpoint bolt://HOST:PORT",
  );
}
