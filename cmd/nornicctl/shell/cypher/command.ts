import { homedir } from "node:os";
import path from "node:path";
import {
  CypherStatementSplitter,
  type ShellInput,
} from "../../../../pkg/transfer/script/cypher-splitter.js";
import { EXIT } from "../../../exit-codes.js";
import { Client, type ClientOptions } from "../../client.js";
import { Failure } from "../../failure.js";
import type { Io } from "../../io.js";
import { History } from "../history.js";
import { checkArguments, scriptLines } from "../input-encoding.js";
import type { Format } from "../printers.js";
import { BoltConnection } from "./bolt-connection.js";
import { CypherSession } from "./cypher-session.js";
import { runShell } from "./repl.js";

export interface CypherOptions extends ClientOptions {
  readonly format: Format;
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
  checkArguments([text, ...options.param]);
  const connection = await BoltConnection.open(await boltAddress(options, io), {
    token: options.token ?? io.env.NORNICDB_TOKEN,
    caFile: options.caFile ?? io.env.NORNICDB_CA_FILE,
  });
  const session = new CypherSession({
    connection,
    format: options.format,
    out: (output) => io.out(output),
    width: () => io.columns?.(),
  });
  try {
    for (const given of options.param) await session.setParameter(given);
    if (text === undefined && io.terminal !== undefined) {
      const { terminal, env } = io;
      const history = new History(path.join(env.HOME ?? homedir(), ".nornicctl_history"));
      await runShell({ session, connection, terminal, history, onError });
    } else {
      await runAll(text === undefined ? inputLines(io) : text.split("\n"), session);
    }
    if (session.isInTransaction) throw openTransactionError();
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
  const { bolt } = await client.json("/");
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

function inputLines({ input }: Io): AsyncIterable<string> {
  if (input !== undefined) return scriptLines(input);
  throw new Failure(EXIT.usage, "USAGE", "no statement was given", `nornicctl cypher "RETURN 1"`);
}

async function runAll(
  lines: Iterable<string> | AsyncIterable<string>,
  session: CypherSession,
): Promise<void> {
  const splitter = new CypherStatementSplitter();
  for await (const line of lines) {
    for (const statement of splitter.push(line)) await runOne(statement, session);
    if (session.hasExited) return;
  }
  for (const statement of splitter.end()) await runOne(statement, session);
}

async function runOne(statement: ShellInput, session: CypherSession): Promise<void> {
  try {
    await session.run(statement);
  } catch (error) {
    if (!(error instanceof Failure) || statement.line === 1) throw error;
    const message = `${error.message}\nin the statement that begins on line ${statement.line}`;
    throw new Failure(error.exit, error.code, message, error.next, { cause: error });
  }
}

function openTransactionError(): Failure {
  const message = "the input ended in an open transaction: it is rolled back";
  return new Failure(EXIT.failed, "ROLLED_BACK", message, "end the input with :commit");
}
