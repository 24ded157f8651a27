import { expect, it } from "vitest";
import { ReplicationError } from "../../replication/errors.ts";
import { SqliteError } from "../errors.ts";
import { resolveOutcome } from "./retries.ts";

const UNKNOWN = new ReplicationError("COMMIT_UNKNOWN", "no response");
const REFUSED = new ReplicationError("NO_LEADER", "no leader");
const LOGGED = new SqliteError("SQLITE_ABORT_ROLLBACK", "rolled back");

it.each([
  ["a refused write is not repeated", [REFUSED, "applied"], REFUSED],
  ["a later success settles the outcome", [UNKNOWN, REFUSED, UNKNOWN, "applied"], "applied"],
  ["a logged failure settles the outcome", [UNKNOWN, LOGGED, "applied"], LOGGED],
  ["later refusals leave the outcome unknown", [UNKNOWN, REFUSED], UNKNOWN],
])("%s", async (_, responses, expected) => {
  let nowMs = 0;
  const after = (delayMs: number, run: () => void) => {
    nowMs += delayMs;
    queueMicrotask(run);
    return () => {};
  };
  const send = async () => {
    const response = responses.length > 1 ? responses.shift() : responses[0];
    if (response instanceof Error) throw response;
    return response;
  };
  const deps = { clock: { monotonicMs: () => nowMs }, timers: { after }, resolveMs: 15_000 };
  expect(await resolveOutcome(deps, () => false, send).catch((error) => error)).toBe(expected);
});
