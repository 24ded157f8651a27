import { describe, expect, it } from "vitest";
import { type NodeId, parseNodeId, toTerm } from "../../base/index.ts";
import { VirtualTime } from "../../simulation/virtual-time.ts";
import { type ArbiterDeps, type ArbiterSettings, openArbiter } from "./open-arbiter.ts";

const A = parseNodeId("a") as NodeId;
const nobody = () => Promise.reject(new Error("unexpected call"));
const deps: ArbiterDeps = {
  transport: { listen: nobody, connect: () => expect.unreachable(), close: nobody },
  http: { send: nobody, follow: nobody, close: () => {} },
  timers: new VirtualTime(),
};
const settings = { clusterId: "c", addresses: [], leaseTtlMs: 3_000 } as const;

describe("openArbiter", () => {
  it("the peer arbiter fails every call and holds no resources", async () => {
    const peer = openArbiter({ ...settings, kind: "peer" }, deps);
    const claim = { holder: A, epoch: toTerm(1) };
    for (const call of [
      () => peer.acquire({ candidate: A, epoch: toTerm(0), inSync: [A], ttlMs: 1, force: true }),
      () => peer.renew({ ...claim, ttlMs: 1 }),
      () => peer.recordInSync({ ...claim, inSync: [A] }),
      () => peer.release(claim),
      () => peer.read(),
    ]) {
      await expect(call()).rejects.toMatchObject({ name: "ArbiterError", code: "NONE" });
    }
    peer.watch(() => expect.unreachable())();
    await peer.close();
  });

  it.each([
    ["witness", []],
    ["witness", ["h:1", "i:1"]],
    ["etcd", []],
  ] as [ArbiterSettings["kind"], string[]][])(
    "AR-16 %s with the addresses %j is refused",
    (kind, addresses) => {
      expect(() => openArbiter({ ...settings, kind, addresses }, deps)).toThrow(/address/);
    },
  );
});
