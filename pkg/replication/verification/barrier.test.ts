import { expect, test } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { SimDisk, seededRandom, settle, VirtualTime } from "../../../test/support/index.ts";
import { type LogIndex, NO_POSITION, type Term } from "../../base/index.ts";
import { noMetrics, silentLogger } from "../../runtime/index.ts";
import { createMemoryStorage } from "../../storage/index.ts";
import { openSegmentedLog } from "../../wal/index.ts";
import type { Core, CoreView } from "../core/effects.ts";
import { Driver, type TicketResult } from "../driver/driver.ts";
import { DEFAULT_LIMITS } from "../limits.ts";
import type { Entry } from "../ports/index.ts";

interface State {
  readonly appliedIndex: LogIndex;
}
type Begin = { readonly kind: "begin"; readonly upTo: LogIndex };
type Nothing = { readonly kind: "nothing" };

/** A stub core that applies all entries at once, and answers ticket 1 for the marker at index 3. */
const core: Core<State, Begin, Nothing> = {
  initial: { appliedIndex: 0 as LogIndex },
  step: (state, input) => {
    if (input.kind === "begin") return { state, effects: [{ kind: "apply", upTo: input.upTo }] };
    if (input.kind !== "applied") return { state, effects: [] };
    const appliedIndex = input.upTo.index;
    const answered = state.appliedIndex < 3 && appliedIndex >= 3;
    const answer = {
      kind: "answer" as const,
      ticket: 1,
      index: 3 as LogIndex,
      term: 1 as Term,
      durability: "quorum" as const,
    };
    return { state: { appliedIndex }, effects: answered ? [answer] : [] };
  },
  view: (state) => ({ ...state }) as CoreView,
  assertInvariants: () => {},
};

test("VF-1 pauses apply until a marker is handled, and answers its proposer", async () => {
  const time = new VirtualTime();
  const disk = new SimDisk({ time, random: seededRandom(1) });
  const log = await openSegmentedLog({
    directory: "/wal",
    fileSystem: disk,
    logger: silentLogger,
    metrics: noMetrics,
    clock: time,
    clusterId: "c",
  });
  const entries = new Entries();
  const put = (id: string) => entries.command([{ op: "put_node", id }]);
  log.append([put("a"), put("b"), entries.other("marker"), put("c"), entries.other("marker")]);
  await log.sync();
  const storage = createMemoryStorage();
  const paused = Promise.withResolvers<void>();
  const markers: Entry[] = [];
  const answers: TicketResult[] = [];
  const driver = new Driver(
    core,
    {
      log,
      clock: time,
      timers: time,
      isAwaited: () => true,
      // Two batches may be in flight, but not the one after a marker.
      stateMachine: Object.assign(storage, { applyAheadMax: 2 }),
      limits: { ...DEFAULT_LIMITS, applyBatchEntriesMax: 2 },
      listener: {
        onResults: (some) => void answers.push(...some),
        onNote: () => {},
        onStep: () => {},
        onSync: () => {},
        onFailure: (error) => {
          throw error;
        },
      },
      execute: () => {},
      atMarker: async (marker) => {
        markers.push(marker);
        if (marker.index === 3) await paused.promise;
      },
    },
    NO_POSITION,
  );
  driver.input({ kind: "begin", upTo: 5 as LogIndex });
  await settle();
  expect(storage.getWALPosition().index).toBe(3);
  expect(driver.applier.applied.index).toBe(2);
  expect(answers).toEqual([]);
  paused.resolve();
  await settle();
  expect(driver.applier.applied.index).toBe(5);
  expect(markers.map(({ index }) => index)).toEqual([3, 5]);
  expect(answers).toMatchObject([{ ticket: 1, result: { index: 3, ok: true, value: null } }]);
  await log.close();
});
