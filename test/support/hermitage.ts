import type { Driver, Transaction } from "neo4j-driver";
import type pg from "pg";
import { isRetryable } from "../harness/query-clients.ts";
import { within } from "./schedules/wait.ts";

/** One statement in both languages. The SQL table is `item`, and a node `x` has the label `Item`. */
export interface Statement {
  readonly sql: string;
  readonly cypher: string;
}

export type Action = Statement | "commit" | "rollback";

/** A transaction's number, from 1, and its next action. It begins with its first action. */
export type Step = readonly [transaction: number, action: Action];

/** Runs one transaction. `run` returns the rows of a read, and undefined for a write. */
export interface Client {
  begin(): Promise<void>;
  run(statement: Statement): Promise<readonly unknown[][] | undefined>;
  end(how: "commit" | "rollback"): Promise<void>;
}

export const sqlClient = (connection: pg.Client, level: string): Client => ({
  begin: async () => void (await connection.query(`BEGIN ISOLATION LEVEL ${level}`)),
  run: async ({ sql }) => {
    const { command, rows } = await connection.query({ text: sql, rowMode: "array" });
    return command === "SELECT" ? rows : undefined;
  },
  end: async (how) => void (await connection.query(how)),
});

export function boltClient(driver: Driver, metadata: object): Client {
  const session = driver.session();
  let transaction: Transaction;
  return {
    begin: async () => {
      transaction = await session.beginTransaction({ metadata });
    },
    run: async ({ cypher }) => {
      const { records } = await transaction.run(cypher);
      return cypher.includes("RETURN") ? records.map((one) => [...one.values()]) : undefined;
    },
    end: async (how) => {
      try {
        if (how === "commit") await transaction.commit();
      } finally {
        await session.close();
      }
    },
  };
}

/** Formats the values of a result, as in `[10 20]`. */
export const formatRows = (rows: readonly unknown[][]): string => `[${rows.flat().join(" ")}]`;

/** Runs a transaction's actions in order, and records what it read and how it ended. */
class Actor {
  pending = 0;
  done: Promise<void>;
  readonly #client: Client;
  readonly #events: string[] = [];
  #isAborted = false;

  constructor(client: Client) {
    this.#client = client;
    this.done = client.begin();
  }

  /** The reads of an aborted transaction are omitted: the failure may come at any later step. */
  get history(): string {
    return this.#isAborted ? "aborted" : this.#events.join(" ");
  }

  send(action: Action): void {
    this.pending += 1;
    this.done = this.done
      .then(() => this.#perform(action))
      .finally(() => {
        this.pending -= 1;
      });
  }

  async #perform(action: Action): Promise<void> {
    if (this.#isAborted) return;
    try {
      if (typeof action === "string") {
        await this.#client.end(action);
        this.#events.push(action);
        return;
      }
      const rows = await this.#client.run(action);
      if (rows !== undefined) this.#events.push(formatRows(rows));
    } catch (error) {
      await this.#client.end("rollback");
      // No script has a deadlock or holds a lock for long.
      if (!isRetryable(error) || /40P01|Deadlock|Timeout/.test(Object(error).code)) throw error;
      this.#isAborted = true;
    }
  }
}

const POLL_MS = 25;

/**
 * Sends each step once every earlier one has finished or waits for a lock.
 * @param countWaiting - the number of sessions that the server reports as waiting for a lock
 * @returns each transaction's history, such as `[10] commit` or `aborted`
 */
export async function interleave(
  steps: readonly Step[],
  clientOf: (transaction: number) => Client,
  countWaiting: () => Promise<number>,
): Promise<readonly string[]> {
  const actors: Actor[] = [];
  const finished = () => Promise.all(actors.map(({ done }) => done));
  for (const [transaction, action] of steps) {
    const actor = actors[transaction - 1] ?? new Actor(clientOf(transaction));
    actors[transaction - 1] = actor;
    actor.send(action);
    while (!(await within(POLL_MS, finished()))) {
      const running = actors.filter(({ pending }) => pending > 0).length;
      if (running <= (await countWaiting())) break;
    }
  }
  await finished();
  return actors.map(({ history }) => history);
}
