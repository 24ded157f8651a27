import neo4j, {
  type Config,
  type Driver,
  Neo4jError,
  type Result,
  type Session,
  type Transaction,
} from "neo4j-driver";
import { VERSION } from "../../../pkg/base/version.js";
import { EXIT } from "../../exit-codes.js";
import { Failure } from "../failure.js";
import { printable, printableLines } from "../printable.js";

const CONNECT_MS_MAX = 10_000;

export type Parameters = Readonly<Record<string, unknown>>;

export interface LinkOptions {
  /** As `--token` takes it. */
  readonly token: string | undefined;
  /** Certificates that an address with TLS is checked against, in place of the system's. */
  readonly caFile: string | undefined;
}

/** One node, asked over Bolt. A statement is a transaction of its own unless one is open. */
export class Link {
  readonly #driver: Driver;
  readonly #address: string;
  #session: Session | undefined;
  #transaction: Transaction | undefined;
  #isCancelled = false;

  private constructor(driver: Driver, address: string) {
    this.#driver = driver;
    this.#address = address;
  }

  /** @throws Failure when no node answers, or it does not let the caller in */
  static async open(address: string, { token, caFile }: LinkOptions): Promise<Link> {
    const isTrustGiven = caFile !== undefined && address.includes("+s://");
    const driver = neo4j.driver(address.replace(isTrustGiven ? "+s" : "", ""), credentials(token), {
      ...(isTrustGiven ? trusting(caFile) : {}),
      useBigInt: true,
      connectionTimeout: CONNECT_MS_MAX,
      connectionAcquisitionTimeout: 2 * CONNECT_MS_MAX,
      userAgent: `nornicctl/${VERSION}`,
      telemetryDisabled: true,
    });
    const link = new Link(driver, address);
    try {
      await driver.getServerInfo();
      return link;
    } catch (error) {
      await driver.close();
      throw link.#isLost(error) ? unreachable(address, error) : link.toFailure(error);
    }
  }

  get isInTransaction(): boolean {
    return this.#transaction !== undefined;
  }

  /** Starts when its first record is asked for. */
  run(statement: string, parameters: Parameters): Result {
    this.#isCancelled = false;
    return (this.#transaction ?? this.#open()).run(statement, parameters);
  }

  /** The records of a question beside an open transaction. */
  async look(statement: string): Promise<readonly unknown[]> {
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

  /** Ends what is under way, and with it an open transaction. */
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

  /** A failed statement has ended its transaction: nothing of it has happened. */
  toFailure(error: unknown): Failure {
    if (error instanceof Failure) return error;
    this.#transaction = undefined;
    if (!(error instanceof Neo4jError)) throw error;
    const options = { cause: error };
    if (this.#isCancelled) {
      const next = "if it writes, look first whether it took effect";
      return new Failure(EXIT.failed, "CANCELLED", "the statement was cancelled", next, options);
    }
    if (this.#isLost(error)) {
      const message = `${this.#address}: the connection was lost; the last write may have taken effect`;
      const next = "read whether it took effect before you repeat it";
      return new Failure(EXIT.failed, "COMMIT_UNKNOWN", message, next, options);
    }
    const isTransient = error.code.startsWith("Neo.TransientError.");
    const exit = isTransient ? EXIT.tryAgain : EXIT.failed;
    const message = printableLines(error.message);
    return new Failure(exit, printable(error.code), message, nextOf(error.code), options);
  }

  #isLost(error: unknown): boolean {
    return error instanceof Neo4jError && !error.code.startsWith("Neo.");
  }

  #open(): Session {
    this.#session ??= this.#driver.session({ defaultAccessMode: neo4j.session.WRITE });
    return this.#session;
  }
}

/** The driver takes an authority only beside an address that does not ask for TLS itself. */
const trusting = (caFile: string): Config => ({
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
  const next = "check that the node runs, and name its Bolt address: --endpoint bolt://HOST:PORT";
  return new Failure(EXIT.unreachable, "UNREACHABLE", `${address}: ${reason}`, next, { cause });
}

/** By the longest beginning of Neo4j's status code. */
const NEXT: readonly (readonly [code: string, next: string])[] = [
  [
    "Neo.ClientError.Security",
    "give credentials with --token or NORNICDB_TOKEN: a token, or user:password",
  ],
  [
    "Neo.ClientError.Statement.ParameterMissing",
    "give it with --param name=value, or :param name=value",
  ],
  [
    "Neo.DatabaseError.Transaction.TransactionCommitFailed",
    "read whether it took effect before you repeat it",
  ],
  ["Neo.ClientError.Transaction", "run the statement again"],
  ["Neo.TransientError.Cluster", "nornicctl explain leader says who is missing"],
  ["Neo.TransientError", "run the statement again in a moment"],
  ["Neo.ClientError", "correct the statement, then run it again"],
];

const nextOf = (code: string) =>
  NEXT.find(([start]) => code.startsWith(start))?.[1] ?? "on the node's machine: nornicctl doctor";
