import { expect, it } from "vitest";
import { NO_POSITION, toTerm } from "../../pkg/base/index.ts";
import { HaPeers } from "../../pkg/replication/ha-standby/peers.ts";
import { helloMessage } from "../../pkg/replication/ha-standby/wire/index.ts";
import type { LogStore } from "../../pkg/replication/ports/index.ts";
import { id, TransportSimulation } from "./transport-simulation.ts";

const BACKOFF_MS = 4_000;

it("HB-5 a refused connection counts only if the peer has sent no request since", async () => {
  const world = new TransportSimulation();
  const events: string[] = [];
  const primary = world.node("a");
  const standby = new HaPeers({
    transport: world.node("b", { limits: { backoffMinMs: BACKOFF_MS, backoffMaxMs: BACKOFF_MS } }),
    own: { id: id("b"), address: "b:7688" },
    nodeId: id("b"),
    peers: [{ id: id("a"), address: "a:7688" }],
    named: true,
    open: false,
    clock: world.time,
    timers: world.time,
    callTimeoutMs: 1_000,
    log: { last: NO_POSITION, durableIndex: NO_POSITION.index } as LogStore,
    disk: "b-disk",
    isPrimary: () => false,
    role: () => "standby",
    term: () => toTerm(1),
    onMessage: () => {},
    onUnreachable: () => events.push("unreachable"),
    onGone: () => events.push("gone"),
    onRequest: () => expect.unreachable(),
  });
  const probe = async () => {
    standby.probe();
    await world.time.advance(100);
    return events.splice(0);
  };
  // The standby starts first: its connection is refused, and it backs off before redialing.
  await world.run(standby.listen());
  await world.time.advance(100);
  await world.run(primary.listen(() => expect.unreachable()));
  const hello = helloMessage({ id: id("a"), role: "primary", wallMs: 1, primaryLastIndex: 0 }, 0);
  const link = primary.connect({ id: id("b"), address: "b:7688" });
  await world.run(link.call(hello, { timeoutMs: 1_000, priority: "urgent" }));
  expect(await probe()).toEqual(["unreachable"]);

  await world.run(primary.close());
  await world.time.advance(BACKOFF_MS);
  expect(await probe()).toEqual(["gone"]);
});
