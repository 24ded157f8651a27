import pg from "pg";
import { DEADLOCK, type Level, OK, type Result, rowsResult, type Step } from "./schedule.ts";

/** A connection to PostgreSQL or to a node, which runs one transaction at a time. */
export class SqlSession {
  isBroken = false;
  readonly #client: pg.Client;
  #level: Level = "READ COMMITTED";

  private constructor(port: number, database: string) {
    this.#client = new pg.Client({
      host: "127.0.0.1",
      port,
      user: "postgres",
      database,
      ssl: false,
    });
    this.#client.on("error", () => {
      this.isBroken = true;
    });
  }

  static async open(port: number, database: string, ...settings: string[]): Promise<SqlSession> {
    const session = new SqlSession(port, database);
    await session.#client.connect();
    for (const setting of settings) await session.query(`SET ${setting}`);
    return session;
  }

  /** @throws the server's error */
  async query(text: string): Promise<unknown[][]> {
    return (await this.#client.query({ text, rowMode: "array" })).rows;
  }

  /** Sets the session's default level, which also applies to autocommit statements. */
  async useLevel(level: Level): Promise<void> {
    if (level === this.#level) return;
    await this.query(`SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL ${level}`);
    this.#level = level;
  }

  execute(step: Step): Promise<Result> {
    return this.#client.query({ text: step.text, rowMode: "array" }).then(
      // Setup steps with several statements get one response per statement.
      (response) => (Array.isArray(response) ? OK : resultOf(response, step)),
      async (error) => {
        await this.query("ROLLBACK").catch(() => {
          this.isBroken = true;
        });
        return failureOf(error, step);
      },
    );
  }

  close(): Promise<void> {
    return this.#client.end();
  }
}

function resultOf({ command, rowCount, rows }: pg.QueryArrayResult, step: Step): Result {
  // A server answers the COMMIT of a failed transaction with the tag ROLLBACK.
  if (step.kind === "commit" && command !== "COMMIT") return { status: "error", value: command };
  if (step.kind !== "statement" || step.commands !== undefined) return OK;
  if (command === "SELECT") return rowsResult(rows);
  return { status: "ok", value: `${command} ${rowCount ?? ""} ${rowsResult(rows).value}`.trim() };
}

function failureOf(error: Error, step: Step): Result {
  const { message } = error;
  const code = error instanceof pg.DatabaseError ? (error.code as string) : "08006";
  if (code === "40001") return { status: "aborted", value: code, message };
  if (code === "40P01") return { status: "aborted", value: DEADLOCK, message };
  if (code === "55P03" && !step.probesLocks) return { status: "timeout", value: code, message };
  const isUnknown = code === "40003" || code.startsWith("08");
  return { status: isUnknown ? "unknown" : "error", value: code, message };
}
