import { expect, it } from "vitest";
import { STORAGE_COMMAND_RULES } from "../../../pkg/database/txn/coordinator/command-rules.ts";
import { Coordinator } from "../../../pkg/database/txn/coordinator/coordinator.ts";
import { Lease } from "../../../pkg/database/txn/locks/lease.ts";
import { LockOwner } from "../../../pkg/database/txn/locks/lock-owner.ts";
import { leaderLockService } from "../../../pkg/database/txn/locks/lock-service.ts";
import { VirtualTime } from "../../support/index.ts";
import { type Cases, expectFixture } from "./fixture.ts";

it("requests to the coordinator, its responses and commit claims keep their bytes", async () => {
  const time = new VirtualTime();
  const clock = time.clock();
  const log = {
    lastIndex: () => 9,
    appliedIndex: () => 9,
    writesSince: () => ({ index: 8, isComplete: true }),
    hasOnlyCommitsSince: () => false,
    whenApplied: (_: number, run: () => void) => run(),
  };
  const coordinator = new Coordinator({ term: 2, clock, floor: 0, hasPredecessor: false, log });
  const cases: Cases = {};
  const service = leaderLockService({
    order: (_action, { request }) =>
      new Promise((resolve) =>
        coordinator.handle(request as never, true, (response) => {
          const name = `${(request as { op: string }).op} ${response.kind}`;
          cases[name] ??= JSON.stringify([request, response]);
          resolve(response as never);
        }),
      ),
  });
  const lease = new Lease({ id: "p", service, clock, timers: clock, isReplicated: true });
  const [one, other] = [1, 2].map(
    (session) =>
      new LockOwner({ service, lease, session, label: `s${session}`, clock, timers: clock }),
  ) as [LockOwner, LockOwner];
  const row = { key: "t\u00001", mode: "exclusive" } as const;
  const advisory = { key: "a:1", mode: "share" } as const;
  const options = { statement: 1, snapshot: 7, timeoutMs: 0 };
  const scenario = async () => {
    await one.acquire([row, advisory], { ...options, isAdvisory: true });
    const report = { mode: row.mode, prefixes: ["t\u0000"] };
    await other.acquire([row], { ...options, noWait: true, report });
    const waiting = other.acquire([row], options);
    await service.request({ op: "waits" }, 1);
    await new Promise<void>((done) => void clock.after(1_500, done));
    await one.unlock(advisory);
    await one.release(0, true);
    await waiting;
    const claim = { statement: 2, snapshot: 9, reads: { keys: ["n:1"], snapshot: 7 } };
    await other.commit({ [advisory.mode]: [advisory.key] }, claim, async (sent) => {
      cases.claim = JSON.stringify(sent);
      return { index: 10, term: 2 } as never;
    });
  };
  await time.run(scenario(), { ticksMax: 1_000 });
  const payload = '{"Type":9,"Data":"e30=","Timestamp":"2026-01-01T00:00:00Z","RequestID":"r"}';
  cases.probe = STORAGE_COMMAND_RULES.probeOf(Buffer.from(payload));
  expect(Object.keys(cases)).toHaveLength(8);
  expectFixture("coordinator-messages", cases);
});
