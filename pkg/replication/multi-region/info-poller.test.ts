import { expect, test } from "vitest";
import { settle, VirtualTime } from "../../../test/support/index.ts";
import type { LogIndex } from "../../base/index.ts";
import type { RegionInfo } from "../ports/index.ts";
import { RegionInfoPoller } from "./info-poller.ts";

function open(pauseMs = 0) {
  const time = new VirtualTime();
  const asked: PromiseWithResolvers<RegionInfo | undefined>[] = [];
  const seen: number[] = [];
  const failures: unknown[] = [];
  const state = { applied: 1 };
  const poller = new RegionInfoPoller({
    log: {
      facts: () => {
        const answer = Promise.withResolvers<RegionInfo | undefined>();
        asked.push(answer);
        return answer.promise;
      },
    },
    clock: time,
    applied: () => state.applied as LogIndex,
    pauseMs: () => pauseMs,
    seen: (_facts, index) => void seen.push(index),
    failed: (error) => void failures.push(error),
  });
  return { time, asked, seen, failures, state, pump: poller };
}

test("MR-45 one poll is in flight at a time, and only after an entry was applied", async () => {
  const { asked, seen, state, pump: poller } = open();
  poller.poll();
  state.applied = 5;
  poller.poll();
  expect(asked.length).toBe(1);
  asked[0]?.resolve(undefined);
  await settle();
  // The result is attributed to the index at the start of the poll; it may miss later entries.
  expect(seen).toEqual([1]);
  poller.poll();
  asked[1]?.resolve(undefined);
  await settle();
  poller.poll();
  expect([seen, asked.length]).toEqual([[1, 5], 2]);
  poller.invalidate();
  poller.poll();
  expect(asked.length).toBe(3);
});

test("MR-45 polls respect the minimum interval", async () => {
  const { time, asked, state, pump: poller } = open(1_000);
  poller.poll();
  asked[0]?.resolve(undefined);
  await settle();
  state.applied = 2;
  poller.poll();
  expect(asked.length).toBe(1);
  await time.advance(1_000);
  poller.poll();
  expect(asked.length).toBe(2);
});

test("MR-45 a failed poll is retried, and no result is delivered after close", async () => {
  const { asked, seen, failures, pump: poller } = open();
  poller.poll();
  asked[0]?.reject(new Error("being replaced"));
  await settle();
  expect(failures.length).toBe(1);
  poller.poll();
  poller.close();
  asked[1]?.resolve(undefined);
  await settle();
  expect(seen).toEqual([]);
});
