import { describe, expect, test } from "vitest";
import { toLogIndex, toTerm } from "../../pkg/base/index.ts";
import { type Entry, type HardState, LogError } from "../../pkg/replication/ports/index.ts";
import type { SegmentedLog } from "../../pkg/wal/index.ts";
import { type SeededRandom, seededRandom, settle } from "../support/index.ts";
import { runsOf } from "../support/lane-sampling.ts";
import {
  crashingFileSystem,
  entry,
  hardState,
  holds,
  type LogFixture,
  type ModelState,
  newLogFixture,
  openLog,
  sameHardState,
} from "./log-fixture.ts";

const SEEDS = runsOf(500);

/** The model's states, one per record. A crash may revert to any state from `acked` on. */
class History {
  states: ModelState[] = [{ baseIndex: 0, entries: [], hardState: hardState(0, 0, null) }];
  acked = 0;

  get now(): ModelState {
    return this.states.at(-1) as ModelState;
  }
  add(change: Partial<ModelState>): void {
    this.states.push({ ...this.now, ...change });
  }
  ack(upTo: number): void {
    this.acked = Math.max(this.acked, upTo);
  }
  /** Checks the recovered state and continues from it, since recovery made it durable. */
  restart(log: SegmentedLog): void {
    const at = this.states.findLastIndex((state, i) => i >= this.acked && holds(log, state));
    expect(at, describeLog(log, this)).toBeGreaterThanOrEqual(0);
    this.states = [this.states[at] as ModelState];
    this.acked = 0;
  }
}

function describeLog(log: SegmentedLog, history: History): string {
  const oldest = history.states[history.acked] as ModelState;
  return `found ${log.base.index}..${log.last.index}, acknowledged ${oldest.baseIndex}+${oldest.entries.length}, latest ${history.now.baseIndex}+${history.now.entries.length}`;
}

function unlessFull(action: () => void): boolean {
  try {
    action();
    return true;
  } catch (error) {
    if (error instanceof LogError && error.code === "LOG_FULL") return false;
    throw error;
  }
}

type Grow = (log: SegmentedLog, history: History, random: SeededRandom) => void;

function nextEntries(
  { entries, baseIndex }: ModelState,
  term: number,
  random: SeededRandom,
): Entry[] {
  return Array.from({ length: random.between(1, 6) }, (_, i) =>
    entry(
      baseIndex + entries.length + 1 + i,
      term,
      `${random.below(2 ** 32)}`.padEnd(random.below(400), "x"),
    ),
  );
}

function nextCommit({ hardState: now, baseIndex, entries }: ModelState, random: SeededRandom) {
  const reach = baseIndex + entries.length - now.commit;
  return toLogIndex(now.commit + (reach > 0 ? random.below(Math.ceil(reach / 2) + 1) : 0));
}

function nextState(state: ModelState, random: SeededRandom): HardState {
  const { hardState: now } = state;
  const grow = random.chance(1, 2) ? 1 : 0;
  return hardState(
    now.term + grow,
    nextCommit(state, random),
    grow > 0 ? random.pick([null, "a", "b"]) : now.votedFor,
    now.epoch + random.below(2),
  );
}

function addAll(history: History, added: readonly Entry[]): void {
  const { entries } = history.now;
  added.forEach((_, i) => {
    history.add({ entries: [...entries, ...added.slice(0, i + 1)] });
  });
}

function appendSome(log: SegmentedLog, history: History, random: SeededRandom): void {
  const term = Math.max(history.now.hardState.term, log.last.term, 1);
  const added = nextEntries(history.now, term, random);
  if (unlessFull(() => log.append(added))) addAll(history, added);
}

function saveSome(log: SegmentedLog, history: History, random: SeededRandom): void {
  const next = nextState(history.now, random);
  if (unlessFull(() => log.saveHardState(next))) history.add({ hardState: next });
}

/** Mimics the driver's `persist`: usually the hard state is unchanged or only the commit grows. */
function extendSome(log: SegmentedLog, history: History, random: SeededRandom): void {
  const { hardState: now } = history.now;
  const next = random.chance(1, 4)
    ? nextState(history.now, random)
    : { ...now, commit: nextCommit(history.now, random) };
  const term = Math.max(next.term, log.last.term, 1);
  const added = nextEntries(history.now, term, random);
  let taken = false;
  try {
    taken = unlessFull(() => log.extend(next, added));
  } finally {
    // A new term, vote or epoch may persist even if power fails before the entries are written.
    if (sameHardState(log.hardState, next)) history.add({ hardState: next });
  }
  if (taken) addAll(history, added);
  else if (next.term === now.term && next.epoch === now.epoch && added.length === 1) {
    // The commit index may survive although the entry was refused.
    history.add({ hardState: next });
    history.add({ hardState: now });
  }
}

function truncateSome(log: SegmentedLog, history: History, random: SeededRandom): void {
  const { hardState: now, baseIndex, entries } = history.now;
  const lowest = Math.max(now.commit, log.base.index) + 1;
  const last = baseIndex + entries.length;
  if (last < lowest) return;
  const from = random.between(lowest, last);
  if (unlessFull(() => log.truncateSuffix(toLogIndex(from)))) {
    history.add({ entries: entries.slice(0, from - 1 - baseIndex) });
  }
}

async function resetLog(log: SegmentedLog, history: History, random: SeededRandom): Promise<void> {
  const { hardState: now, baseIndex, entries } = history.now;
  const index = toLogIndex(baseIndex + entries.length + random.below(3));
  const term = toTerm(Math.max(now.term, log.last.term));
  const commit = toLogIndex(Math.max(now.commit, index));
  const after = { baseIndex: index, entries: [], hardState: { ...now, commit } };
  const before = history.states.length;
  await log.sync();
  history.ack(before - 1);
  history.add(after);
  await log.reset({ index, term });
  history.ack(before);
}

async function step(
  fixture: LogFixture,
  log: SegmentedLog,
  history: History,
  random: SeededRandom,
  grow: Grow,
): Promise<void> {
  const dice = random.below(100);
  if (dice < 45) grow(log, history, random);
  else if (dice < 60) saveSome(log, history, random);
  else if (dice < 68) truncateSome(log, history, random);
  else if (dice < 72) await log.truncatePrefix(log.hardState.commit);
  else if (dice < 74) await resetLog(log, history, random);
  else if (dice < 77) fixture.disk.failNextWrite("ENOSPC");
  else if (dice < 78) fixture.disk.failNextSync("EIO");
  else {
    const upTo = history.states.length - 1;
    const synced = log.sync().then(() => history.ack(upTo));
    if (random.chance(1, 2)) await synced;
    else synced.catch(() => {});
  }
}

async function run(seed: number, grow: Grow): Promise<void> {
  const random = seededRandom(seed);
  const fixture = newLogFixture(`disk-${seed}`);
  const history = new History();
  for (let incarnation = 0; incarnation < 4; incarnation += 1) {
    const crashing = crashingFileSystem(fixture.disk, random.between(10, 120));
    try {
      const log = await openLog(fixture, {
        fileSystem: crashing.fileSystem,
        segmentBytesMax: 3_000,
      });
      history.restart(log);
      for (let i = random.between(5, 60); i > 0; i -= 1) {
        await step(fixture, log, history, random, grow);
      }
      if (random.chance(1, 4)) {
        const upTo = history.states.length - 1;
        await log.close();
        history.ack(upTo);
      }
    } catch (error) {
      if (!(error instanceof LogError && ["LOG_FAILED", "LOG_FULL"].includes(error.code))) {
        throw error;
      }
    }
    await settle();
    fixture.disk.crash();
  }
  const log = await openLog(fixture, { segmentBytesMax: 3_000 });
  history.restart(log);
  await log.close();
}

async function runAll(grow: Grow): Promise<void> {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    await run(seed, grow).catch((error: unknown) => {
      throw new Error(`seed ${seed}`, { cause: error });
    });
  }
}

describe("WAL crash recovery", () => {
  test("LG-1 LG-4 LG-7 LG-12 recovers a state at or after the last acknowledged one (FC-007) (FC-034) (FC-040) (FC-043) (FC-044)", async () => {
    await runAll(appendSome);
  });

  test("LG-1 LG-7 LG-12 LG-20 recovers such a state when entries are written with a hard state", async () => {
    await runAll(extendSome);
  });
});
