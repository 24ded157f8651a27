import { expect, it } from "vitest";
import { Quarantine } from "./quarantine.ts";

const json = (value) => Buffer.from(JSON.stringify(value));
const POISON = { op: "set", key: 1 };

/** A leader rebuilds for 500 ms after each of six exceptions. A follower skips them all later. */
function followerAfter({ pauseMs = 0, lagMs = 0 }) {
  let nowMs = 0;
  const clock = { monotonicMs: () => nowMs, wallMs: () => nowMs };
  const [leader, follower] = [new Quarantine(clock), new Quarantine(clock)];
  const aborts = Array.from({ length: 6 }, () => {
    nowMs += pauseMs;
    const abort = [json({ name: "Error", ...leader.onException(POISON) }), nowMs];
    nowMs += 500;
    leader.onRebuilt(false);
    return abort;
  });
  nowMs += lagMs;
  for (const abort of aborts) follower.onSkipped(...abort);
  return follower;
}

it("SM-29 a follower refuses the commands that keep its leader rebuilding, and no others", () => {
  const follower = followerAfter({});
  expect(follower.isActive).toBe(true);
  expect(follower.admit(json({ ...POISON, key: 2 }))).toMatchObject({ code: "OVERLOADED" });
  expect(follower.admit(json({ ...POISON, key: "a" }))).toBe("pipelined");
});

it.for([{ pauseMs: 60_000 }, { lagMs: 60_000 }])(
  "SM-29 rare or old exceptions of the leader delay no command: %o",
  (timing) => expect(followerAfter(timing).admit(json(POISON))).toBe("pipelined"),
);
