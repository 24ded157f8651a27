import { expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import { ReplicationError } from "../errors.ts";
import { ownershipOf } from "./log-archive.ts";
import { type WriteCondition, WriteQueue } from "./write-queue.ts";

function open(conditions: readonly WriteCondition[]) {
  const time = new VirtualTime();
  const events: string[] = [];
  const queue = new WriteQueue(conditions, time, (writes) => {
    for (const { payload } of writes) events.push(String(payload));
  });
  const write = (name: string, fields = {}) => ({
    payload: Buffer.from(name),
    onResult: ({ refused }) => events.push(`${name} ${refused.code}`),
    ...fields,
  });
  return { time, queue, events, write };
}

function holding() {
  return {
    verdict: "hold",
    reason: () => "a test",
    check() {
      return this.verdict;
    },
  };
}

it("DR-51 held writes keep call order across conditions, and internal entries pass them", () => {
  const [first, second] = [holding(), holding()];
  const { queue, events, write } = open([first, second]);
  first.verdict = "pass";
  queue.admit([write("1")]);
  first.verdict = "hold";
  queue.admit([write("2"), write("marker", { kind: "marker" })]);
  first.verdict = second.verdict = "pass";
  queue.admit([write("3")]);
  expect(events).toEqual(["marker", "1", "2", "3"]);
});

it("DR-51 a condition that refuses also refuses the writes that it has held", () => {
  const condition = holding();
  const { queue, events, write } = open([condition]);
  queue.admit([write("1")]);
  condition.verdict = new ReplicationError("CONFLICT", "refused");
  queue.admit([write("2")]);
  expect(events).toEqual(["1 CONFLICT", "2 CONFLICT"]);
});

it("DR-40 a late forwarded write is refused with all other forwarded ones", async () => {
  const condition = holding();
  const { time, queue, events, write } = open([condition]);
  const deadlineMs = time.monotonicMs() + 100;
  queue.admit([write("late", { deadlineMs }), write("own", { call: 1 }), write("forwarded")]);
  await time.advance(100);
  condition.verdict = "pass";
  queue.advance();
  expect(events).toEqual(["late NO_LEADER", "forwarded NO_LEADER", "own"]);
});

it("DR-40 a forwarded write does not pass one that its own arrival finds late", async () => {
  const { time, queue, events, write } = open([holding()]);
  queue.admit([write("late", { deadlineMs: time.monotonicMs() + 100 })]);
  await time.advance(100);
  queue.admit([write("next"), write("own", { call: 1 })]);
  expect([events, queue.size]).toEqual([["late NO_LEADER", "next NO_LEADER"], 1]);
});

it("BK-17 a write that times out has requested the backup's activation, and setup needs none", () => {
  const resumes: (() => void)[] = [];
  const archive = { holdsWrites: true, activate: (resume) => resumes.push(resume) };
  const { queue, events, write } = open([ownershipOf(archive)]);
  queue.admit([write("setup", { routing: { isSetup: true } })]);
  expect(resumes).toHaveLength(0);
  queue.admit([write("1", { call: 1 })]);
  queue.expire(new Set([1]));
  queue.admit([write("2", { call: 2 }), write("level", { kind: "level" })]);
  expect(resumes).toHaveLength(1);
  archive.holdsWrites = false;
  resumes[0]();
  expect(events).toEqual(["setup", "1 NO_LEADER", "2", "level"]);
});
