import { expect, it } from "vitest";
import { VirtualTime } from "../../simulation/index.ts";
import { ReplicationError } from "../errors.ts";
import { LEVEL_FLOOR, LEVEL_NEWEST } from "../ports/format-level.ts";
import { FloorGate } from "./floor-gate.ts";

function setup(level: number) {
  const time = new VirtualTime();
  const leader = { refusal: undefined as ReplicationError | undefined, requests: 0 };
  const order = async () => {
    leader.requests += 1;
    if (leader.refusal) throw leader.refusal;
    return null;
  };
  const gate = new FloorGate({
    format: () => ({ level, newest: LEVEL_NEWEST }),
    replicator: { order, read: async () => ({ index: 1, term: 1 }) },
    timers: time.clock(),
  });
  const run = <T>(promise: Promise<T>) => time.run(promise, { ticksMax: 10_000 });
  return { run, leader, gate };
}

it("UP-8 asks nobody at the floor", async () => {
  const { run, leader, gate } = setup(LEVEL_FLOOR);
  await run(gate.pass());
  expect(leader.requests).toBe(0);
});

it("UP-8 releases the writes in order once a leader has raised the level", async () => {
  const { run, leader, gate } = setup(12);
  leader.refusal = new ReplicationError("NO_LEADER", "no leader is known", { hint: "start it" });
  const released: number[] = [];
  const first = gate.pass().then(() => released.push(1));
  await expect(run(gate.pass({ timeoutMs: 250 }))).rejects.toMatchObject({
    code: "NO_LEADER",
    outcome: "not_applied",
    message: "the write was not sent: no leader is known",
    details: { hint: "start it" },
  });
  leader.refusal = undefined;
  await run(Promise.all([first, gate.pass().then(() => released.push(2))]));
  expect([released, gate.isOpen]).toEqual([[1, 2], true]);
});

it("UP-8 passes on a refusal that a retry would not change", async () => {
  const { run, leader, gate } = setup(12);
  leader.refusal = new ReplicationError("OVERLOADED", "the disk is full");
  await expect(run(gate.pass())).rejects.toBe(leader.refusal);
  expect(gate.isOpen).toBe(false);
});
