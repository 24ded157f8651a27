import neo4j, {
  type Config,
  type Driver,
  Neo4jError,
  type Result,
  type Session,
  type Transaction,
} from "neo4j-driver";
import { printable, printableLines } from "../../../../pkg/base/printable.ts";
import { VERSION } from "../../../../pkg/base/version.ts";
import { EXIT } from "../../../exit-codes.ts";
import { Failure } from "../../failure.ts";

const CONNECT_TIMEOUT_MS = 10_000;

export type Parameters = Readonly<Record<string, unknown>>;

export interface BoltConnectionOptions {
  /** A bearer token, or `user:password`. */
  readonly token: string | undefined;
  /** CA certificates that replace the system trust store. */
  readonly caFile: string | undefined;
}

/** A Bolt connection to one node. Statements autocommit unless a transaction is open. */
export class BoltConnection {
  readonly #driver: Driver;
  readonly #address: string;
  #session: Session | undefined;
  #transaction: Transaction | undefined;
  #isCancelled = false;

  private constructor(driver: Driver, address: string) {
    this.#driver = driver;
    this.#address = address;
  }

  /** @throws Failure if the node is unreachable or authentication fails */
  static async open(
    address: string,
    { token, caFile }: BoltConnectionOptions,
  ): Promise<BoltConnection> {
    const hasCustomCa = caFile !== undefined && address.includes("+s://");
    const driver = neo4j.driver(address.replace(hasCustomCa ? "+s" : "", ""), credentials(token), {
      ...(hasCustomCa ? customCaConfig(caFile) : {}),
      useBigInt: true,
      connectionTimeout: CONNECT_TIMEOUT_MS,
      connectionAcquisitionTimeout: 2 * CONNECT_TIMEOUT_MS,
      userAgent: `nornicctl/${VERSION}`,
      telemetryDisabled: true,
    });
    const connection = new BoltConnection(driver, address);
    try {
      await driver.getServerInfo();
      return connection;
    } catch (error) {
      await driver.close();
      throw connection.#isLost(error) ? unreachable(address, error) : connection.toFailure(error);
    }
  }

  get isInTransaction(): boolean {
    return this.#transaction !== undefined;
  }

  /** Returns the statement's lazy result: execution starts when the first record is requested. */
  run(statement: string, parameters: Parameters): Result {
    this.#isCancelled = false;
    return (this.#transaction ?? this.#open()).run(statement, parameters);
  }

  /** Runs a read query in a separate session, outside any open transaction. */
  async readColumn(statement: string): Promise<readonly unknown[]> {
    const session = this.#driver.session({ defaultAccessMode: neo4j.session.READ });
    try {
      return (await session.run(statement)).records.map((record) => record.get(0) as unknown);
    } finally {
      await session.close();
    }
  }

  async begin(): Promise<void> {
    this.#transaction = await this.#open().beginTransaction();
  }

  async commit(): Promise<void> {
    const open = this.#transaction;
    this.#transaction = undefined;
    await open?.commit();
  }

  async rollback(): Promise<void> {
    const open = this.#transaction;
    this.#transaction = undefined;
    await open?.rollback();
  }

  /** Cancels the running statement and rolls back the open transaction. */
  async cancel(): Promise<void> {
    const session = this.#session;
    this.#isCancelled = true;
    this.#session = undefined;
    this.#transaction = undefined;
    await session?.close();
  }

  async close(): Promise<void> {
    await this.#driver.close();
  }

  /** Converts a driver error. A failed statement has rolled back its transaction. */
  toFailure(error: unknown): Failure {
    if (error instanceof Failure) return error;
    this.#transaction = undefined;
    if (!(error instanceof Neo4jError)) throw error;
    const options = { cause: error };
    if (this.#isCancelled) {
      const next = "if it writes, check whether it took effect before you retry";
      return new Failure(EXIT.failed, "CANCELLED", "the statement was cancelled", next, options);
    }
    if (this.#isLost(error)) {
      const message = `${this.#address}: the connection was lost; the last write may have taken effect`;
      const next = "check whether it took effect before you retry";
      return new Failure(EXIT.failed, "COMMIT_UNKNOWN", message, next, options);
    }
    const isTransient = error.code.startsWith("Neo.TransientError.");
    const exit = isTransient ? EXIT.tryAgain : EXIT.failed;
    const message = printableLines(error.message);
    return new Failure(exit, printable(error.code), message, hintFor(error.code), options);
  }

  #isLost(error: unknown): boolean {
    return error instanceof Neo4jError && !error.code.startsWith("Neo.");
  }

  #open(): Session {
    this.#session ??= this.#driver.session({ defaultAccessMode: neo4j.session.WRITE });
    return this.#session;
  }
}

/**
 * Driver options for TLS with a custom CA. The driver accepts them only with a URL scheme that does
 * not itself enable TLS, so `bolt+s://` must be changed to `bolt://`.
 */
const customCaConfig = (caFile: string): Config => ({
  encrypted: "ENCRYPTION_ON",
  trust: "TRUST_CUSTOM_CA_SIGNED_CERTIFICATES",
  trustedCertificates: [caFile],
});

function credentials(token: string | undefined) {
  if (!token) return undefined;
  const colon = token.indexOf(":");
  return colon < 0
    ? neo4j.auth.bearer(token)
    : neo4j.auth.basic(token.slice(0, colon), token.slice(colon + 1));
}

function unreachable(address: string, cause: unknown): Failure {
  const reason = cause instanceof Error ? printable(cause.message.split("\n", 1)[0] ?? "") : "";
  const next =
    "check that the node is running, and pass its Bolt address: --endpoint bolt://HOST:PORT";
  return new Failure(EXIT.unreachable, "UNREACHABLE", `${address}: ${reason}`, next, { cause });
}

/** Hints by prefix of the Neo4j status code, most specific first. */
const HINTS: readonly (readonly [code: string, next: string])[] = [
  [
    "Neo.ClientError.Security",
    "pass credentials with --token or NORNICDB_TOKEN: a token, or user:password",
  ],
  [
    "Neo.ClientError.Statement.ParameterMissing",
    "set it with --param name=value, or :param name=value",
  ],
  [
    "Neo.DatabaseError.Transaction.TransactionCommitFailed",
    "check whether it took effect before you retry",
  ],
  ["Neo.ClientError.Transaction", "run the statement again"],
  ["Neo.TransientError.Cluster", "find the unreachable members: nornicctl explain leader"],
  ["Neo.TransientError", "run the statement again in a moment"],
  ["Neo.ClientError", "correct the statement, then run it again"],
];

const hintFor = (code: string) =>
  HINTS.find(([start]) => code.startsWith(start))?.[1] ?? "on the node's machine: nornicctl doctor";
