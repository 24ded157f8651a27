import { describe, expect, test } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { SimDisk, seededRandom, settle, VirtualTime } from "../../../test/support/index.ts";
import { type LogIndex, NO_POSITION, type Term } from "../../base/index.ts";
import { noMetrics, silentLogger } from "../../runtime/index.ts";
import { createMemoryStorage } from "../../storage/index.ts";
import { openSegmentedLog } from "../../wal/index.ts";
import type { Core, CoreView, Effect } from "../core/effects.ts";
import { DEFAULT_LIMITS } from "../limits.ts";
import type { HardState } from "../ports/index.ts";
import { Driver } from "./driver.ts";

type Persist = Extract<Effect, { kind: "persist" }>;
type Begin = { readonly kind: "begin"; readonly persist: Persist };
type Nothing = { readonly kind: "nothing" };

const hard = (term: number, commit: number): HardState => ({
  term: term as Term,
  votedFor: null,
  commit: commit as LogIndex,
  epoch: 0,
});

/** Starts a driver whose core emits the given `persist` effects and records its inputs. */
async function start() {
  const time = new VirtualTime();
  const disk = new SimDisk({ time, random: seededRandom(1) });
  const deps = { fileSystem: disk, logger: silentLogger, metrics: noMetrics, clock: time };
  const log = await openSegmentedLog({ directory: "/wal", clusterId: "c", ...deps });
  const seen: string[] = [];
  const core: Core<null, Begin, Nothing> = {
    initial: null,
    step: (state, input) => {
      if (input.kind === "begin") return { state, effects: [input.persist] };
      seen.push(input.kind);
      return { state, effects: [] };
    },
    view: () => ({}) as CoreView,
    assertInvariants: () => {},
  };
  const listener = {
    onResults: () => {},
    onNote: () => {},
    onStep: () => {},
    onSync: () => {},
    onFailure: () => void seen.push("failure"),
  };
  const stateMachine = createMemoryStorage();
  const driver = new Driver(
    core,
    {
      log,
      stateMachine,
      limits: DEFAULT_LIMITS,
      clock: time,
      timers: time,
      isAwaited: () => true,
      listener,
      execute: () => {},
    },
    NO_POSITION,
  );
  const entries = new Entries();
  let seq = 0;
  const persist = (term: number, commit: number) => {
    seq += 1;
    const put = entries.command([{ op: "put_node", id: `n${seq}` }]);
    const effect: Persist = { kind: "persist", seq, hard: hard(term, commit), entries: [put] };
    driver.input({ kind: "begin", persist: effect });
  };
  return { disk, log, seen, persist };
}

describe("a full log", () => {
  test("refuses entries without failing when the commit index cannot be saved either (FC-036)", async () => {
    const { disk, log, seen, persist } = await start();
    persist(1, 0);
    await settle();
    disk.capacityBytes = 0;
    persist(1, 1);
    // The log accepts nothing until the truncation after the first refusal is durable.
    persist(1, 1);
    expect(seen).toEqual(["persisted", "persist_refused", "persist_refused"]);
    await settle();
    expect(seen.slice(3)).not.toContain("failure");
    expect(log.last.index).toBe(1);
    expect(log.hardState).toEqual(hard(1, 0));
  });

  test("fails the node when a new term cannot be saved", async () => {
    const { disk, log, seen, persist } = await start();
    persist(1, 0);
    await settle();
    disk.capacityBytes = 0;
    persist(2, 0);
    await settle();
    expect(seen).toEqual(["persisted", "failure"]);
    expect(log.hardState).toEqual(hard(1, 0));
  });
});
