import { expect, it } from "vitest";
import { NO_POSITION, toLogIndex, toTerm } from "../../pkg/base/index.ts";
import { ACK_DELAY_MS } from "../../pkg/replication/ha-standby/delayed-acks.ts";
import type { HaMessage } from "../../pkg/replication/ha-standby/messages.ts";
import { HaPeers } from "../../pkg/replication/ha-standby/peers.ts";
import type { LogStore } from "../../pkg/replication/ports/index.ts";
import { VirtualTime } from "../support/index.ts";
import { id, TransportSimulation } from "./transport-simulation.ts";

const epoch = toTerm(1);
const SETTLE_MS = 100;

async function openPair() {
  const world = new TransportSimulation();
  // A clock of its own, so that the delay does not expire while messages travel.
  const timers = new VirtualTime();
  const open = (own: string, peer: string, onMessage: (body: HaMessage) => void) =>
    new HaPeers({
      transport: world.node(own),
      own: { id: id(own), address: `${own}:7688` },
      nodeId: id(own),
      peers: [{ id: id(peer), address: `${peer}:7688` }],
      named: true,
      open: false,
      clock: world.time,
      timers,
      callTimeoutMs: 1_000,
      log: { last: NO_POSITION, durableIndex: NO_POSITION.index } as LogStore,
      disk: own,
      isPrimary: () => own === "a",
      role: () => (own === "a" ? "primary" : "standby"),
      term: () => epoch,
      onMessage: (_, body) => onMessage(body),
      onUnreachable: () => {},
      onGone: () => {},
      onRequest: () => expect.unreachable(),
    });
  const acks: string[] = [];
  const positions = { received: toLogIndex(1), durable: toLogIndex(1) };
  const acknowledge = (): void =>
    standby.send(id("a"), {
      kind: "wal_ack",
      epoch,
      disk: "b",
      aligned: true,
      gapAt: null,
      ...positions,
    });
  const primary = open("a", "b", (body) => {
    if (body.kind === "wal_ack") acks.push(`received ${body.received}, durable ${body.durable}`);
  });
  const standby = open("b", "a", () => {
    positions.received = toLogIndex(positions.received + 1);
    acknowledge();
  });
  await world.run(Promise.all([primary.listen(), standby.listen()]));
  await world.time.advance(10 * SETTLE_MS);
  const arrived = () => world.time.advance(SETTLE_MS).then(() => acks.splice(0));
  return {
    standby,
    /** Sends one entry, syncs it on the standby, and returns what the primary has learnt. */
    async write(mayDelayAck: boolean) {
      const prev = { index: positions.received, term: epoch };
      const index = toLogIndex(prev.index + 1);
      const entries = [{ index, term: epoch, kind: "noop" as const, payload: new Uint8Array(0) }];
      primary.send(id("b"), {
        kind: "wal_batch",
        epoch,
        prev,
        entries,
        commit: prev.index,
        ...(mayDelayAck && { mayDelayAck }),
      });
      await world.time.advance(SETTLE_MS);
      positions.durable = index;
      acknowledge();
      return arrived();
    },
    afterDelay: () => timers.advance(ACK_DELAY_MS).then(arrived),
  };
}

it("HB-53 a sync is reported in the response to the next batch, or after the delay", async () => {
  const { write, afterDelay } = await openPair();
  expect(await write(true)).toEqual(["received 2, durable 1"]);
  expect(await write(true)).toEqual(["received 3, durable 2"]);
  expect(await afterDelay()).toEqual(["received 3, durable 3"]);
  expect(await afterDelay()).toEqual([]);
});

it("HB-53 a sync is reported at once unless the latest batch allows a delay", async () => {
  const { write, afterDelay } = await openPair();
  await write(true);
  expect(await write(false)).toEqual(["received 3, durable 2", "received 3, durable 3"]);
  expect(await afterDelay()).toEqual([]);
});

it("HB-53 a closed standby sends no delayed report", async () => {
  const { standby, write, afterDelay } = await openPair();
  await write(true);
  standby.close();
  expect(await afterDelay()).toEqual([]);
});
