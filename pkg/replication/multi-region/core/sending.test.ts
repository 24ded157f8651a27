import { expect, test } from "vitest";
import {
  AP,
  CoreDriver,
  EU,
  kinds,
  OPTIONS,
  runOf,
  sent,
  US,
  vector,
} from "../../../../test/support/cores/multi-region.ts";
import type { RequestId } from "../../../base/index.ts";

test("MR-30 a follower sends nothing", () => {
  const node = new CoreDriver();
  expect([...node.see({ have: vector({ eu: 9 }) }), ...node.ticks(20)]).toEqual([]);
});

test("MR-31 a new leader probes each region's position and resumes from it (FC-114)", () => {
  const node = new CoreDriver();
  node.see({ have: vector({ eu: 9 }) });
  const [question] = sent(node.lead());
  expect(question).toEqual({ from: EU, contains: vector({ eu: 9 }), runs: [] });
  expect(node.taken({ eu: 5 })).toMatchObject([
    { kind: "note", event: "region_reached" },
    { kind: "load", origin: EU, after: 5, countMax: 4 },
  ]);
  expect(sent(node.loaded())).toMatchObject([{ runs: [runOf(EU, 6, 9)] }]);
});

test("MR-31 the sender rewinds after a gap, and probes after a failure", () => {
  const node = CoreDriver.streaming({});
  node.see({ have: vector({ eu: 8 }) });
  node.loaded();
  node.loaded();
  expect(node.state.senders.get(US)).toMatchObject({ next: 8 });
  node.reply({ kind: "gap", have: vector({ eu: 2 }), missing: vector({ eu: 2 }) });
  expect(node.state.senders.get(US)).toMatchObject({ next: 2, inFlight: [] });
  expect(node.ticks(1)).toMatchObject([{ kind: "load", after: 2 }]);
  node.loaded();
  const ticket = node.state.senders.get(US)?.inFlight[0]?.ticket as number;
  const effects = node.input({ kind: "unreachable", region: US, ticket });
  expect(kinds(effects)).toEqual(["region_unreachable", "retarget"]);
  expect(node.ticks(1)).toEqual([]);
  expect(sent(node.ticks(1))).toMatchObject([{ runs: [] }]);
  node.taken({ eu: 6 });
  expect(node.ticks(2)).toMatchObject([{ kind: "load", after: 6 }]);
});

test("MR-31 the backoff for an unreachable region grows up to a bound", () => {
  const node = new CoreDriver();
  node.lead();
  const pauses: number[] = [];
  for (let failure = 0; failure < 5; failure += 1) {
    const ticket = node.state.senders.get(US)?.inFlight[0]?.ticket as number;
    node.input({ kind: "unreachable", region: US, ticket });
    let ticks = 1;
    while (sent(node.ticks(1)).length === 0) ticks += 1;
    pauses.push(ticks);
  }
  expect(pauses).toEqual([2, 4, 8, 8, 8]);
});

test("MR-31 a not_leader response redirects to the named leader", () => {
  const node = new CoreDriver();
  node.lead();
  expect(node.reply({ kind: "not_leader", leader: "us-2" })).toEqual([
    { kind: "retarget", region: US, leader: "us-2" },
  ]);
});

test("MR-31 a not_leader response resets the backoff", () => {
  const node = new CoreDriver();
  node.lead();
  for (let failure = 0; failure < 5; failure += 1) {
    const ticket = node.state.senders.get(US)?.inFlight[0]?.ticket as number;
    node.input({ kind: "unreachable", region: US, ticket });
    while (sent(node.ticks(1)).length === 0);
  }
  node.reply({ kind: "not_leader", leader: "us-2" });
  expect(node.ticks(1)).toEqual([]);
  expect(sent(node.ticks(1))).toMatchObject([{ runs: [] }]);
});

test("MR-31 a stale load does not move the send position backwards", () => {
  const node = CoreDriver.streaming({});
  node.see({ have: vector({ eu: 20 }) });
  const load = node.loaded().find(({ kind }) => kind === "load");
  const ticket = load?.kind === "load" ? load.ticket : 0;
  node.taken({ eu: 12 });
  const loaded = { kind: "loaded", region: US, ticket, run: runOf(EU, 5, 8) } as const;
  expect(sent(node.input(loaded))).toMatchObject([{ runs: [runOf(EU, 5, 8)] }]);
  expect(node.state.senders.get(US)).toMatchObject({ next: 12 });
});

test("MR-32 a batch is sent when full or timed out, within the window", () => {
  const node = CoreDriver.streaming({});
  expect(node.see({ have: vector({ eu: 1 }) })).toEqual([]);
  expect(kinds(node.ticks(1))).toEqual([]);
  expect(kinds(node.ticks(1))).toEqual(["load"]);
  node.loaded();
  expect(kinds(node.see({ have: vector({ eu: 20 }) }))).toEqual(["load"]);
  expect(sent(node.loaded())).toMatchObject([{ runs: [runOf(EU, 2, 5)] }]);
  expect(node.ticks(1)).toEqual([]);
  expect(kinds(node.taken({ eu: 1 }))).toEqual(["load"]);
});

test("MR-75 a stream resumes with one large message, and then opens its window", () => {
  const node = CoreDriver.streaming({});
  const loadLarge = (firstSeq: number) => {
    const ticket = node.state.senders.get(US)?.loading?.ticket as number;
    const run = { origin: EU, firstSeq, texts: ["x".repeat(OPTIONS.messageCharsMax)] };
    return kinds(node.input({ kind: "loaded", region: US, ticket, run }));
  };
  node.see({ have: vector({ eu: 20 }) });
  expect(loadLarge(1)).toEqual(["send"]);
  node.taken({ eu: 1 });
  expect(loadLarge(2)).toEqual(["send", "load"]);
  node.reply({ kind: "gap", have: vector({ eu: 1 }), missing: vector({}) });
  node.ticks(1);
  expect(loadLarge(2)).toEqual(["send"]);
});

test("MR-32 loaded changes beyond the view are held back", () => {
  const node = CoreDriver.streaming({});
  const effects = node.see({ have: vector({ eu: 3 }) });
  const ticket = effects[0]?.kind === "load" ? effects[0].ticket : 0;
  const loaded = { kind: "loaded", region: US, ticket, run: runOf(EU, 1, 9) } as const;
  expect(sent(node.input(loaded))).toMatchObject([
    { contains: vector({ eu: 3 }), runs: [runOf(EU, 1, 3)] },
  ]);
});

test("MR-35 a third region's changes are relayed after the relay delay", () => {
  const node = CoreDriver.streaming({}, {}, [US, AP]);
  node.see({ have: vector({ eu: 1, ap: 7 }) });
  node.ticks(2);
  node.loaded();
  const early = {
    kind: "missing_dependency",
    have: vector({ ap: 3 }),
    missing: vector({ ap: 6 }),
  } as const;
  node.reply(early);
  for (let wait = 0; wait < 2; wait += 1) {
    expect(kinds(node.ticks(2).filter(({ kind }) => kind === "load"))).toEqual(["load"]);
    node.loaded();
    node.reply(early);
  }
  const effects = node.ticks(2);
  expect(effects).toMatchObject([
    { event: "region_relayed" },
    { kind: "load", origin: AP, after: 3 },
  ]);
  expect(sent(node.loaded())).toMatchObject([{ from: EU, runs: [runOf(AP, 4, 7)] }]);
  expect(node.lag(US)).toMatchObject({ state: "waiting" });
  node.taken({ ap: 7 });
  expect(node.state.senders.get(US)?.held).toBeNull();
});

test("MR-35 a missing dependency is noticed when responses arrive out of order", () => {
  const node = CoreDriver.streaming({}, {}, [US, AP]);
  node.see({ have: vector({ eu: 8, ap: 7 }) });
  node.loaded();
  node.loaded();
  const first = node.state.senders.get(US)?.inFlight[0]?.ticket as number;
  const second = node.state.senders.get(US)?.inFlight[1]?.ticket as number;
  const have = vector({ ap: 3 });
  const reply = (ticket: number, answer: object) =>
    node.input({ kind: "reply", region: US, ticket, answer } as never);
  reply(second, { kind: "gap", have, missing: vector({ eu: 4 }) });
  reply(first, { kind: "missing_dependency", have, missing: vector({ ap: 6 }) });
  expect(node.lag(US)).toMatchObject({ state: "waiting" });
  expect(kinds(node.ticks(2))).toEqual(["load"]);
  node.loaded();
  expect(node.ticks(3)).toEqual([]);
  node.reply({ kind: "busy", have });
  expect(node.ticks(1)).toMatchObject([
    { event: "region_relayed" },
    { kind: "load", origin: AP, after: 3 },
  ]);
});

test("MR-35 changes of a given-up region are relayed immediately", () => {
  const node = CoreDriver.streaming({ ap: 2 }, {}, [US, AP]);
  expect(node.see({ have: vector({ ap: 6 }) })).toEqual([]);
  expect(node.see({ lost: new Set([AP]) })).toMatchObject([
    { event: "region_relayed" },
    { kind: "load", origin: AP, after: 2 },
  ]);
  expect(sent(node.loaded())).toMatchObject([{ from: EU, runs: [runOf(AP, 3, 6)] }]);
  expect(node.ticks(1)).toEqual([]);
  expect(node.taken({ ap: 6 })).toEqual([]);
});

test("MR-36 the version vector is reported at a limited rate until recorded (FC-113)", () => {
  const node = CoreDriver.streaming({});
  node.see({ have: vector({ us: 4 }) });
  expect(sent(node.ticks(2))).toEqual([]);
  expect(sent(node.ticks(1))).toMatchObject([{ contains: vector({ us: 4 }), runs: [] }]);
  node.taken({ us: 4 }, false);
  expect(sent(node.ticks(2))).toEqual([]);
  expect(sent(node.ticks(1))).toHaveLength(1);
  node.taken({ us: 4 }, true);
  expect(node.ticks(100)).toEqual([]);
});

test("MR-37 dropped changes are never skipped: the region is probed until it is reseeded (FC-121)", () => {
  const node = new CoreDriver();
  node.see({ have: vector({ eu: 9 }), floor: vector({ eu: 5 }) });
  node.lead();
  const [, load] = node.taken({ eu: 2 });
  const ticket = load?.kind === "load" ? load.ticket : 0;
  expect(kinds(node.input({ kind: "not_kept", region: US, ticket }))).toEqual([]);
  expect(node.lag()).toMatchObject({ state: "needs_copy", entries: 9 });
  expect(sent(node.ticks(2))).toMatchObject([{ runs: [] }]);
  expect(kinds(node.taken({ eu: 2 }))).toEqual([]);
  expect(sent(node.ticks(4))).toMatchObject([{ runs: [] }]);
  expect(kinds(node.taken({ eu: 7 }))).toEqual(["region_reached"]);
  expect(kinds(node.ticks(2))).toEqual(["load"]);
});

test("MR-37 nothing is sent to a region that has more of this region's changes than exist here", () => {
  const node = new CoreDriver();
  node.see({ have: vector({ eu: 3 }) });
  node.lead();
  expect(kinds(node.taken({ eu: 4 }))).toEqual(["region_is_ahead"]);
  node.see({ have: vector({ eu: 4 }) });
  expect(sent(node.ticks(2))).toMatchObject([{ runs: [] }]);
  expect(node.lag()).toMatchObject({ state: "refused" });
});

test("MR-38 a wait ends on remote acknowledgement, or reports an unknown outcome", () => {
  const ask = (name: string, seq: number) =>
    ({ kind: "wait", request: name as RequestId, seq }) as const;
  const node = CoreDriver.streaming({ eu: 2 });
  expect(node.input(ask("a", 2))).toEqual([{ kind: "release", request: "a", reached: true }]);
  node.see({ have: vector({ eu: 5 }) });
  node.loaded();
  node.input(ask("b", 4));
  node.input(ask("c", 5));
  expect(node.input(ask("d", 5))).toEqual([{ kind: "release", request: "d", reached: false }]);
  expect(node.taken({ eu: 4 })).toMatchObject([{ kind: "release", request: "b", reached: true }]);
  expect(node.lead(false)).toEqual([{ kind: "release", request: "c", reached: false }]);
  node.lead();
  node.input(ask("e", 9));
  node.input({ kind: "cancel_wait", request: "e" as RequestId });
  expect(node.lead(false)).toEqual([]);
});

test("MR-39 lag is reported in changes and in ticks", () => {
  const node = CoreDriver.streaming({});
  expect(node.lag()).toEqual({ entries: 0, ticks: 0, reason: null, state: "streaming" });
  node.see({ have: vector({ eu: 1 }) });
  node.ticks(4);
  node.see({ have: vector({ eu: 3 }) });
  node.ticks(3);
  expect(node.lag()).toEqual({ entries: 3, ticks: 7, reason: null, state: "streaming" });
  node.see({ known: new Map([[US, vector({ eu: 1 })]]) });
  expect(node.lag()).toEqual({ entries: 2, ticks: 3, reason: null, state: "streaming" });
});

test.each(["failed", "unreachable"] as const)(
  "MR-39 acknowledged changes do not count as lag after a request is %s",
  (kind) => {
    const node = CoreDriver.streaming({});
    node.see({ have: vector({ eu: 4 }) });
    node.loaded();
    node.taken({ eu: 4 });
    node.see({ have: vector({ eu: 8 }) });
    node.loaded();
    for (let failure = 0; failure < 2; failure += 1) {
      const ticket = node.state.senders.get(US)?.inFlight[0]?.ticket as number;
      if (kind === "failed") node.reply({ kind });
      else node.input({ kind, region: US, ticket });
      expect(node.lag()).toMatchObject({ entries: 4, state: "asking" });
      while (sent(node.ticks(1)).length === 0);
    }
    node.input({ kind: "peer_changed", region: US, isRecovering: true });
    expect(node.lag()).toMatchObject({ entries: 8 });
  },
);
