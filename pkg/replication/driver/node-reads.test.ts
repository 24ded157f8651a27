import { expect, it } from "vitest";
import type { LogIndex, Position, Term } from "../../base/index.ts";
import type { CoreView } from "../core/effects.ts";
import type { SettleRead } from "../mode/mode.ts";
import { NodeReads } from "./node-reads.ts";

const at = (index: number): Position => ({ index: index as LogIndex, term: 1 as Term });

it("DR-13 a read waits for delayed entries, and is pending until it completes", async () => {
  const caughtUp = Promise.withResolvers<void>();
  let applied = at(1);
  const requested: SettleRead[] = [];
  const responses: unknown[] = [];
  const reads = new NodeReads({
    clock: { monotonicMs: () => 0, wallMs: () => 0 },
    pendingReadsMax: 10,
    view: () => ({}) as CoreView,
    applied: () => applied,
    catchUp: () => (applied.index < 5 ? caughtUp.promise : undefined),
    requestPosition: (_request, settle) => void requested.push(settle),
    respond: (_call, outcome) => void responses.push(outcome),
  });
  reads.begin(7, { level: "ONE", after: 0, maxLagEntries: null, timeoutMs: 1_000 });
  expect(requested).toEqual([]);
  applied = at(5);
  caughtUp.resolve();
  await caughtUp.promise;
  expect(requested).toHaveLength(1);
  // The mode may hold the read until more is applied, so apply batching must stay off.
  expect(reads.hasPending).toBe(true);
  requested[0]?.(at(6));
  expect(reads.hasPending).toBe(true);
  applied = at(6);
  reads.release();
  expect(responses).toEqual([at(6)]);
  expect(reads.hasPending).toBe(false);
});
