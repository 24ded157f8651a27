import {
  type Call,
  type Database,
  type History,
  LEADER_CHANGE,
  type PendingCall,
  type Schedule,
  type Step,
} from "./schedule.ts";

/**
 * Sends the steps of a schedule in order. While a statement waits for a lock, the later steps of
 * its transaction are postponed and the other transactions continue.
 */
export async function runSchedule(schedule: Schedule, database: Database): Promise<History> {
  await database.reset(schedule);
  const run = new Run(schedule, database);
  while (await run.advance());
  const finalState: string[] = [];
  for (const query of schedule.inspection) finalState.push((await database.inspect(query)).value);
  const calls = run.calls.toSorted((a, b) => a.sent - b.sent);
  return { calls, leaderChange: run.leaderChange, finalState };
}

class Run {
  readonly calls: Call[] = [];
  leaderChange: number | undefined;
  readonly #schedule: Schedule;
  readonly #database: Database;
  readonly #pending = new Map<number, PendingCall>();
  #remaining: { readonly entry: Schedule["order"][number]; readonly position: number }[];
  #tick = 0;
  #prefixLength = 0;

  constructor(schedule: Schedule, database: Database) {
    this.#schedule = schedule;
    this.#database = database;
    this.#remaining = schedule.order.map((entry, position) => ({ entry, position }));
  }

  /** @returns false once every step has a response */
  async advance(): Promise<boolean> {
    const next = this.#remaining.find(
      ({ entry }) => entry === LEADER_CHANGE || !this.#pending.has(entry),
    );
    if (next === undefined) {
      if (this.#pending.size === 0) return false;
      this.#prefixLength = this.#schedule.order.length;
      await Promise.race([...this.#pending.values()].map(({ done }) => done));
      return true;
    }
    this.#remaining = this.#remaining.filter((other) => other !== next);
    this.#prefixLength = Math.max(this.#prefixLength, next.position + 1);
    if (next.entry === LEADER_CHANGE) {
      this.leaderChange = this.#tick++;
      await this.#database.changeLeader?.();
    } else {
      await this.#send(next.entry);
    }
    return true;
  }

  async #send(transaction: number): Promise<void> {
    const index = this.calls.filter((call) => call.transaction === transaction).length;
    const step = this.#schedule.transactions[transaction]?.steps[index] as Step;
    await this.#database.prepare?.(transaction, step);
    const sent = this.#tick++;
    let waited = false;
    const done = this.#database.execute(transaction, step).then((result) => {
      const [received, prefixLength] = [this.#tick++, this.#prefixLength];
      this.calls.push({ transaction, index, step, sent, received, waited, prefixLength, result });
      this.#pending.delete(transaction);
      if (result.status !== "ok")
        this.#remaining = this.#remaining.filter(({ entry }) => entry !== transaction);
    });
    // A rejected call stays pending, so `advance` reports the failure when it awaits the call.
    done.catch(() => {});
    this.#pending.set(transaction, { transaction, index, done });
    await this.#database.settle(() => [...this.#pending.values()]);
    waited = true;
  }
}
