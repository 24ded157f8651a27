import type { JsonObject } from "../../pkg/base/index.ts";
import type { TransactionOptions } from "../../pkg/database/session/index.ts";
import { delay } from "../../pkg/runtime/index.ts";
import { systemTimers } from "../../pkg/runtime/node/index.ts";
import { allRows, type QueryFixture } from "./query-fixture.ts";

/** Begins an explicit transaction whose statements return all their rows. */
export async function begin({ queries }: QueryFixture, options: TransactionOptions = {}) {
  const transaction = await queries.begin(options);
  const format = { kind: "json", jsonFormat: "readable" } as const;
  return {
    rows: async (text: string, parameters: JsonObject = {}) =>
      allRows(await transaction.run(text, parameters, format)),
    commit: () => transaction.commit(),
    rollback: () => transaction.rollback(),
  };
}

/**
 * Resolves once a session waits for a lock.
 * @throws Error if `call` completes first
 */
export async function untilBlocked(
  { transactions }: QueryFixture,
  call: Promise<unknown>,
): Promise<void> {
  let isDone = false;
  const done = () => {
    isDone = true;
  };
  call.then(done, done);
  for (;;) {
    const { activities } = await transactions.registry.list({ user: "", isAdmin: true });
    if (isDone) throw new Error("the call did not wait for a lock");
    if (activities.some(({ isWaiting }) => isWaiting)) return;
    await delay(systemTimers, 2);
  }
}
