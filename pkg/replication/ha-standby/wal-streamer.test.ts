import { describe, expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import type { LogIndex, NodeId, Term } from "../../base/index.ts";
import type { SendEntries } from "../core/sending.ts";
import { InFlightAppends } from "../peers/in-flight-appends.ts";
import type { LogStore } from "../ports/index.ts";
import type { HaInput } from "./core/effects.ts";
import type { HaState } from "./core/state.ts";
import type { WalBatch } from "./messages.ts";
import { WalStreamer } from "./wal-streamer.ts";

const to = "b" as NodeId;
const BATCH_TIMEOUT_MS = 10;
const BATCH_DELAY_MS = 3;
const BATCH_MAX = 10;

function open(batchTimeoutMs = BATCH_TIMEOUT_MS, commitsOnReceipt = false) {
  const time = new VirtualTime();
  const batches: WalBatch[] = [];
  const inputs: HaInput[] = [];
  const stream = { phase: "replicate", next: 1 };
  const lead = { switchover: null as object | null, peers: new Map([[to, { progress: stream }]]) };
  const state = {
    now: 0,
    lead,
    waiting: [] as { wants: readonly (string | null)[] }[],
    owed: [],
    hard: { term: 1, commit: 0 },
    log: { last: 1 },
  };
  const log = {
    firstIndex: 1,
    read: (from: number, last: number) =>
      Array.from({ length: last - from + 1 }, (_, at) => ({
        index: from + at,
        payload: new Uint8Array(1),
      })),
  };
  const streamer = new WalStreamer({
    log: log as unknown as LogStore,
    timers: time,
    clock: time,
    batchTimeoutMs,
    commitsOnReceipt,
    state: () => state as unknown as HaState,
    inFlight: new InFlightAppends(),
    send: (_, batch) => void batches.push(batch),
    sent: (input) => void inputs.push(input),
    sentLater: (input) => void inputs.push(input),
  });
  const request = () =>
    streamer.take({
      kind: "send_entries",
      to,
      term: 1 as Term,
      prev: { index: (stream.next - 1) as LogIndex, term: 1 as Term },
      from: stream.next as LogIndex,
      upTo: state.log.last as LogIndex,
      bytesMax: 1_000,
      entriesMax: BATCH_MAX,
      commit: 0 as LogIndex,
    } satisfies SendEntries);
  const sent = () => batches.map(({ entries }) => entries.map(({ index }) => index));
  return { time, sender: streamer, state, lead, stream, ask: request, sent, batches, told: inputs };
}

describe("HB-52 entries that no write waits on", () => {
  it("are batched with the entries appended during the delay", async () => {
    const { time, state, ask: request, sent, told: inputs } = open();
    request();
    expect(inputs).toEqual([]);
    state.log.last = 4;
    state.hard.commit = 3;
    await time.advance(BATCH_DELAY_MS);
    expect(sent()).toEqual([]);
    await time.advance(1);
    expect(sent()).toEqual([[1, 2, 3, 4]]);
    expect(inputs).toMatchObject([{ kind: "sent", upTo: 4 }]);
  });

  it.each([
    { timeoutMs: 10, writeEndsMs: 4.5, sentMs: 5 },
    { timeoutMs: 10, writeEndsMs: 100, sentMs: 7 },
    { timeoutMs: 2, writeEndsMs: 100, sentMs: 1 },
    { timeoutMs: 100, writeEndsMs: 35, sentMs: 40 },
  ])("wait for a gap between writes: %o", async ({ timeoutMs, writeEndsMs, sentMs }) => {
    const { time, state, ask: request, sent } = open(timeoutMs);
    state.waiting.push({ wants: [null] });
    time.after(writeEndsMs, () => state.waiting.pop());
    request();
    await time.advance(sentMs - 0.25);
    expect(sent()).toEqual([]);
    await time.advance(0.25);
    expect(sent()).toEqual([[1]]);
  });

  it("wait as long as they may while short writes follow one another", async () => {
    const { time, state, ask: request, sent } = open();
    for (let ms = 0.5; ms < 10; ms += 1) time.after(ms, () => (state.log.last += 1));
    request();
    await time.advance(6.75);
    expect(sent()).toEqual([]);
    await time.advance(0.25);
    expect(sent()).toEqual([[1, 2, 3, 4, 5, 6, 7, 8]]);
  });

  it.each([
    ["a batch is full", (fixture) => Object.assign(fixture.state.log, { last: BATCH_MAX + 1 })],
    [
      "a write waits for it",
      (fixture) => fixture.state.waiting.push({ wants: [null, "received"] }),
    ],
    ["a switchover is in progress", (fixture) => Object.assign(fixture.lead, { switchover: {} })],
    ["the stream is probing", (fixture) => Object.assign(fixture.stream, { phase: "probe" })],
  ] satisfies [string, (fixture: ReturnType<typeof open>) => unknown][])(
    "are sent at once when %s",
    (_, change) => {
      const fixture = open();
      change(fixture);
      fixture.ask();
      expect(fixture.sent()).toHaveLength(1);
      expect(fixture.told).toHaveLength(1);
    },
  );

  it("are sent at once in the other sync modes", () => {
    const { ask: request, sent } = open(0);
    request();
    expect(sent()).toEqual([[1]]);
  });

  it("are flushed once when a write waits for a standby's acknowledgement", async () => {
    const { time, sender: streamer, ask: request, sent, told: inputs } = open();
    request();
    const write = { durability: undefined };
    streamer.flushFor([write, { ...write, durability: "local" }]);
    expect(sent()).toEqual([]);
    streamer.flushFor([{ ...write, durability: "persisted" }]);
    expect(sent()).toEqual([[1]]);
    await time.advance(2 * BATCH_DELAY_MS);
    expect(sent()).toEqual([[1]]);
    expect(inputs).toHaveLength(1);
  });

  it("are dropped when an acknowledgement overtakes them, and the stream resumes", async () => {
    const { time, stream, ask: request, sent, told: inputs } = open();
    request();
    stream.next = 3;
    await time.advance(2 * BATCH_DELAY_MS);
    expect(sent()).toEqual([]);
    expect(inputs).toMatchObject([{ kind: "sent", upTo: 2, bytes: 0 }]);
  });

  it("are not sent after the epoch ends or the streamer closes", async () => {
    const later = open();
    later.ask();
    later.state.hard.term = 2;
    const closed = open();
    closed.ask();
    closed.sender.close();
    for (const { time, sent, told: inputs } of [later, closed]) {
      await time.advance(2 * BATCH_DELAY_MS);
      expect(sent()).toEqual([]);
      expect(inputs).toEqual([]);
    }
  });

  it("are not sent if they were truncated, and the stream continues", async () => {
    const { time, state, ask: request, sent, told: inputs } = open();
    request();
    state.log.last = 0;
    await time.advance(BATCH_DELAY_MS);
    expect(sent()).toEqual([]);
    expect(inputs).toMatchObject([{ kind: "sent", upTo: 0, bytes: 0 }]);
  });

  it("are sent once if the core requests them again during the delay", async () => {
    const { time, stream, state, ask: request, sent } = open();
    state.log.last = 2;
    request();
    stream.phase = "probe";
    request();
    await time.advance(2 * BATCH_DELAY_MS);
    expect(sent()).toEqual([[1, 2]]);
  });
});

describe("HB-53 a delayed acknowledgement", () => {
  type Fixture = ReturnType<typeof open>;

  function isAllowedAfter(fixture: Fixture, batches: number): boolean {
    for (let sent = 0; sent < batches; sent += 1) fixture.ask();
    return fixture.batches.at(-1)?.mayDelayAck === true;
  }

  it("is allowed only while a semi_sync stream is steady", () => {
    const fixture = open(0, true);
    fixture.state.waiting.push({ wants: [null, "local", "received"] });
    expect(isAllowedAfter(fixture, 2)).toBe(false);
    expect(isAllowedAfter(fixture, 20)).toBe(true);
    fixture.state.now += 1;
    expect(isAllowedAfter(fixture, 1)).toBe(true);
    fixture.state.now += 1;
    expect(isAllowedAfter(fixture, 1)).toBe(false);
    expect(isAllowedAfter(open(0, false), 20)).toBe(false);
  });

  it.each([
    ["a write requests persistence", ({ state }) => state.waiting.push({ wants: ["persisted"] })],
    ["an applied write is held", ({ state }) => Object.assign(state, { owed: [{}] })],
    ["a switchover is in progress", ({ lead }) => Object.assign(lead, { switchover: {} })],
    ["the stream is probing", ({ stream }) => Object.assign(stream, { phase: "probe" })],
  ] satisfies [string, (fixture: Fixture) => unknown][])("is not allowed when %s", (_, change) => {
    const fixture = open(0, true);
    change(fixture);
    expect(isAllowedAfter(fixture, 20)).toBe(false);
  });
});
