/** Generated concurrent transactions, judged by a serial replay on plain better-sqlite3. */

import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import type { SqlStatement } from "../../../pkg/api/sqlite.ts";
import { generateBatch, Oracle, SCHEMA, seeded } from "./workload.ts";

const JOURNAL = "CREATE TABLE journal (id)";
export const HISTORY_MIGRATIONS = [SCHEMA, JOURNAL];
const REFUSALS =
  /^(SQLITE_(BUSY|ABORT_ROLLBACK|CONSTRAINT)|NO_|NOT_LEADER|LAGGING|OVERLOADED|READ_ONLY|ABANDONED)/;

/** Each group of statements but the first runs in a savepoint; see `run-plan.mjs`. */
export interface Plan {
  readonly groups: readonly (readonly SqlStatement[])[];
  readonly isAbandoned: boolean;
  readonly options: { readonly mode: "immediate" | "deferred"; readonly requestId?: string };
}

export type Client = (plan: Plan) => Promise<{ index: number; replayed: boolean; result: unknown }>;

interface Attempt {
  readonly plan: Plan;
  /** `committed`, `unknown`, or the code of a refusal. */
  outcome: string;
  receipt?: Awaited<ReturnType<Client>> | undefined;
}

export class TransactionHistory {
  committed = 0;
  readonly #attempts: Attempt[] = [];
  readonly #random: (below: number) => number;

  constructor(seed: number) {
    this.#random = seeded(seed);
  }

  /** Runs one transaction. Half of those with an unknown outcome are retried through `other`. */
  async run(client: Client, other: Client): Promise<void> {
    const plan = this.#generate(this.#attempts.length);
    const attempt: Attempt = { plan, outcome: "unknown" };
    this.#attempts.push(attempt);
    try {
      attempt.receipt = await client(plan);
    } catch (error) {
      const { code = "", message } = error as NodeJS.ErrnoException;
      if (REFUSALS.test(code)) attempt.outcome = code;
      else if (message === "the node is stopped") attempt.outcome = "stopped";
      else if (code !== "COMMIT_UNKNOWN" && message !== "the node has exited") throw error;
      else if (plan.options.requestId) attempt.receipt = await other(plan).catch(() => undefined);
      if (!/^SQLITE|ABANDONED/.test(code)) await sleep(200);
    }
    if (attempt.receipt === undefined) return;
    attempt.outcome = "committed";
    this.committed += 1;
  }

  /**
   * Compares every acknowledged result with the oracle's.
   * @param order - the ids in the journal, which also tell which unknown outcomes were commits
   */
  replay(order: readonly number[]): Oracle {
    const oracle = new Oracle();
    oracle.database.exec(JOURNAL);
    let lastIndex = 0;
    for (const id of order) {
      const { plan, outcome, receipt } = this.#attempts[id] as Attempt;
      expect(outcome).toMatch(/^(committed|unknown)$/);
      const results = oracle.database.transaction(() =>
        plan.groups.map((one) => oracle.run(one, "separately")),
      )();
      if (receipt === undefined) continue;
      // A new connection has no last rowid, so only the rows of the first read are comparable.
      (results as number[][][])[0]?.[0]?.splice(1, 1, 0);
      expect(
        receipt.result,
        plan.groups
          .flat()
          .map(({ sql }) => sql)
          .join(";\n"),
      ).toEqual(results);
      expect(receipt.index).toBeGreaterThan(lastIndex);
      // A replayed receipt has the index of the retry, which later transactions may precede.
      if (!receipt.replayed) lastIndex = receipt.index;
    }
    expect(order.filter((id) => this.#attempts[id]?.receipt)).toHaveLength(this.committed);
    return oracle;
  }

  outcomes(): Record<string, number> {
    const counts: Record<string, number> = {};
    for (const { outcome } of this.#attempts) counts[outcome] = (counts[outcome] ?? 0) + 1;
    return counts;
  }

  #generate(id: number): Plan {
    const random = this.#random;
    const first = [
      { sql: "SELECT count(*), total(n) FROM parent", params: [] },
      { sql: "INSERT INTO journal VALUES (?)", params: [id] },
    ];
    // After a rollback to a savepoint, the oracle resets last_insert_rowid() and SQLite does not.
    const marker = { sql: "INSERT INTO heap VALUES (0, 0)", params: [] };
    const groups = [first, generateBatch(random)];
    if (random(5) === 0) groups.push([marker, ...generateBatch(random)]);
    const options: Plan["options"] =
      random(2) === 0
        ? { mode: "immediate", requestId: `t${id}` }
        : { mode: random(2) === 0 ? "deferred" : "immediate" };
    return { groups, isAbandoned: random(30) === 0, options };
  }
}
