import { expect, test } from "vitest";
import {
  AP,
  CoreDriver,
  kinds,
  runOf,
  US,
  vector,
} from "../../../../test/support/cores/multi-region.ts";

/** A leader with the given version vector. */
function leader(have: Readonly<Record<string, number>> = {}): CoreDriver {
  return CoreDriver.streaming(have);
}

const result = (have: Readonly<Record<string, number>>) =>
  ({ ok: true, have: vector(have), stopped: null, clockAheadMs: 0 }) as const;

function ticketOf(effects: ReturnType<CoreDriver["request"]>): number {
  const proposal = effects.find(({ kind }) => kind === "propose");
  return proposal?.kind === "propose" ? proposal.ticket : 0;
}

test("MR-30 a follower responds with the leader's address", () => {
  const node = new CoreDriver();
  node.lead();
  node.lead(false);
  expect(node.request({ runs: [runOf(US, 1, 1)] })).toEqual([
    { kind: "answer", call: 1, answer: { kind: "not_leader", leader: "there" } },
  ]);
});

test("MR-30 a deposed leader fails its pending requests", () => {
  const node = leader();
  const ticket = ticketOf(node.request({ runs: [runOf(US, 1, 2)], contains: vector({ us: 2 }) }));
  expect(node.lead(false)).toEqual([{ kind: "answer", call: 1, answer: { kind: "failed" } }]);
  expect(node.input({ kind: "proposed", ticket, outcome: result({ us: 2 }) })).toEqual([]);
});

test("MR-33 only changes beyond those applied or in flight are proposed", () => {
  const node = leader({ us: 2 });
  const contains = vector({ us: 9 });
  expect(node.request({ runs: [runOf(US, 1, 4)], contains })).toMatchObject([
    { operation: { op: "receive", from: US, upTo: 9, contains, texts: ["us3", "us4"] } },
  ]);
  expect(node.request({ runs: [runOf(US, 4, 6)], contains }, 2)).toMatchObject([
    { operation: { texts: ["us5", "us6"] } },
  ]);
  expect(node.request({ runs: [runOf(US, 3, 6)], contains }, 3)).toMatchObject([
    { call: 3, answer: { kind: "busy" } },
  ]);
  expect(node.request({ runs: [runOf(US, 7, 7)], contains }, 4)).toMatchObject([
    { call: 4, answer: { kind: "busy" } },
  ]);
});

test("MR-33 changes after a gap are not proposed, and the response names the gap", () => {
  const node = leader({ us: 2 });
  expect(node.request({ runs: [runOf(US, 4, 5)] })).toEqual([
    {
      kind: "answer",
      call: 1,
      answer: { kind: "gap", have: vector({ us: 2 }), missing: vector({ us: 3 }) },
    },
  ]);
  expect(node.request({ runs: [runOf(AP, 1, 2), runOf(US, 3, 3)] }, 2)).toMatchObject([
    { operation: { texts: ["ap1", "ap2", "us3"] } },
  ]);
});

test("MR-33 duplicate changes create no log entry", () => {
  const node = leader({ us: 4 });
  expect(node.request({ runs: [runOf(US, 1, 4)] })).toEqual([
    {
      kind: "answer",
      call: 1,
      answer: { kind: "accepted", have: vector({ us: 4 }), learned: true },
    },
  ]);
});

test("MR-34 the response to a probe includes acknowledged changes before the metadata is read again", () => {
  const node = leader();
  const contains = vector({ us: 2 });
  const ticket = ticketOf(node.request({ runs: [runOf(US, 1, 2)], contains }));
  node.input({ kind: "proposed", ticket, outcome: result({ us: 2 }) });
  expect(node.request({ runs: [], contains }, 2)).toMatchObject([
    { call: 2, answer: { kind: "accepted", have: contains } },
  ]);
});

test("MR-34 the response is sent after apply and carries the applied version vector", () => {
  const node = leader();
  const message = { runs: [runOf(US, 1, 2)], contains: vector({ us: 2 }) };
  const first = ticketOf(node.request(message));
  const second = ticketOf(node.request({ ...message, runs: [runOf(US, 3, 3)] }, 2));
  expect(node.input({ kind: "proposed", ticket: first, outcome: result({ us: 2 }) })).toEqual([
    {
      kind: "answer",
      call: 1,
      answer: { kind: "accepted", have: vector({ us: 2 }), learned: true },
    },
  ]);
  expect(node.input({ kind: "proposed", ticket: second, outcome: { ok: false } })).toEqual([
    { kind: "answer", call: 2, answer: { kind: "failed" } },
  ]);
  expect(node.request({ ...message, runs: [runOf(US, 1, 1)] }, 3)).toMatchObject([
    { kind: "propose", operation: { texts: ["us1"] } },
  ]);
});

test("MR-34 a missing dependency is named in the response, and clock drift is logged", () => {
  const node = leader();
  const ticket = ticketOf(node.request({ runs: [runOf(US, 1, 2)] }));
  const stopped = { outcome: "early", missing: vector({ ap: 3 }) };
  const outcome = { ok: true, have: vector({ us: 1 }), stopped, clockAheadMs: 5_000 } as const;
  expect(node.input({ kind: "proposed", ticket, outcome })).toMatchObject([
    { kind: "note", event: "region_clock_ahead", reason: "its clock is 5 s ahead" },
    { answer: { kind: "missing_dependency", have: vector({ us: 1 }), missing: vector({ ap: 3 }) } },
  ]);
});

test("MR-36 a remote version vector is logged after its changes are applied, at a limited rate", () => {
  const node = leader({ us: 2, eu: 5 });
  node.see({ known: new Map([[US, vector({ us: 2, eu: 5 })]]) });
  node.ticks(3);
  expect(node.request({ contains: vector({ us: 3, eu: 6 }) })).toMatchObject([
    { answer: { kind: "accepted", learned: false } },
  ]);
  const contains = vector({ us: 2, eu: 6 });
  const ticket = ticketOf(node.request({ contains }, 2));
  expect(kinds(node.input({ kind: "proposed", ticket, outcome: result({ us: 2 }) }))).toEqual([
    "answer",
  ]);
  expect(kinds(node.request({ contains }, 3))).toEqual(["answer"]);
  node.ticks(3);
  expect(kinds(node.request({ contains }, 4))).toEqual(["propose"]);
});

test("MR-9 an unknown or given-up region is refused", () => {
  const node = leader();
  node.see({ lost: new Set([US]) });
  expect(node.request({ from: AP })).toMatchObject([
    { answer: { kind: "refused", reason: "stranger" } },
  ]);
  expect(node.request({ from: US })).toMatchObject([
    { answer: { kind: "refused", reason: "lost" } },
  ]);
});
