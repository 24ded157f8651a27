import { expect, it } from "vitest";
import { settle, VirtualTime } from "../../../test/support/index.ts";
import { NO_POSITION, type NodeId, toLogIndex } from "../../base/index.ts";
import { type ErrorCode, ReplicationError } from "../errors.ts";
import type { Write } from "../mode/tickets.ts";
import type { PeerMessage } from "../ports/index.ts";
import { forwardedWrites, forwardMessage } from "./forward-wire.ts";
import { RemoteWrites } from "./remote-writes.ts";
import { Router } from "./router.ts";

const SELF = "n1" as NodeId;

/** A follower's router, and a leader that treats the first attempt of each write as scripted. */
function open(script: Record<number, ErrorCode | "hold">, deliver = (sent: PeerMessage) => sent) {
  const time = new VirtualTime();
  const log: number[] = [];
  const outcomes: Record<number, string> = {};
  const propose = ({ payload: [id = 0], onResult }: Write): void => {
    const step = script[id];
    delete script[id];
    if (step === undefined) {
      const index = toLogIndex(log.push(id));
      onResult({
        result: { index, ok: true, replayed: false, value: null },
        term: 1,
        durability: "quorum",
      });
    } else if (step !== "hold") onResult({ refused: new ReplicationError(step, "refused") });
  };
  const leader = new RemoteWrites((writes) => writes.forEach(propose));
  const router = new Router({
    clock: time,
    self: SELF,
    leaderWaitMs: 1_000,
    retryMs: 1_000,
    leader: () => "n2" as NodeId,
    call: async (_to, message) => leader.take(SELF, deliver(message)),
    confirm: (_leader, _read, done) => done(NO_POSITION),
    quarantine: () => undefined,
    position: () => NO_POSITION,
    replicas: () => [],
    nameOf: (id) => id,
    noLeader: () => expect.unreachable(),
    append: () => expect.unreachable(),
    sendCommand: () => expect.unreachable(),
  });
  const write = (id: number, routing?: Write["routing"]): void => {
    const onResult: Write["onResult"] = (result) => {
      outcomes[id] = "refused" in result ? result.refused.code : "ok";
    };
    router.submit([{ payload: Uint8Array.of(id), routing, onResult }]);
  };
  const tick = async (ms = 10): Promise<void> => {
    await settle();
    await time.advance(ms);
    router.retry();
    await settle();
  };
  for (const id of [1, 2, 3]) write(id);
  return { router, leader, log, outcomes, write, tick };
}

it.each([
  ["NO_LEADER", [1, 2, 3]],
  ["OVERLOADED", [1, 3]],
] as const)("DR-40 the writes behind a refusal with %s follow in order", async (code, expected) => {
  const { log, tick } = open({ 2: code });
  await tick();
  expect(log).toEqual(expected);
});

it("DR-40 no write passes a lost message", async () => {
  let count = 0;
  const { log, tick } = open({}, (message) => {
    if (++count === 2) throw new Error("the connection was reset");
    return message;
  });
  await tick();
  expect(log).toEqual([1, 2, 3]);
});

it("DR-40 a write fails if a leader without sequence numbers has let a later one pass", async () => {
  const { log, outcomes, tick } = open({ 2: "NO_LEADER" }, ({ payload }) =>
    forwardMessage(forwardedWrites(payload)),
  );
  await tick();
  expect([log, outcomes]).toEqual([[1, 3], { 1: "ok", 2: "NO_LEADER", 3: "ok" }]);
});

it("DR-41 reads and the lock holder's commit pass queued writes, which still expire", async () => {
  const { router, outcomes, write, tick } = open({ 1: "hold", 2: "NO_LEADER" });
  await tick();
  write(4, { ordering: "write lock" });
  expect(await router.reads.here()).toEqual(NO_POSITION);
  await tick();
  expect(outcomes).toEqual({ 4: "ok" });
  await tick(1_000);
  expect(outcomes).toEqual({ 2: "NO_LEADER", 3: "NO_LEADER", 4: "ok" });
});

it("DR-40 no write passes one that needs a standby, if that refusal is lost", async () => {
  const { router, leader, log, tick } = open({ 4: "NO_STANDBY" });
  await tick();
  const take = leader.take.bind(leader);
  leader.take = async (...message) => {
    leader.take = take;
    await take(...message);
    throw new Error("the connection was reset");
  };
  const onResult = () => {};
  router.submit([
    { payload: Uint8Array.of(4), durability: "received", onResult },
    { payload: Uint8Array.of(5), onResult },
  ]);
  await tick();
  expect(log).toEqual([1, 2, 3, 4, 5]);
});
