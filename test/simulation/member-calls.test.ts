import { expect, it } from "vitest";
import { keyValue } from "../../examples/key-value/key-value.ts";
import type { ReplicatorClient } from "../../pkg/replication/index.ts";
import { MachineCluster } from "../support/machine-cluster.ts";

const WEEK_MS = 7 * 24 * 3_600_000;

it.each(["raft", "ha_standby"] as const)(
  "TX-9 in %s, a member that does not lead calls the others, and learns of a partition",
  async (mode) => {
    const cluster = await MachineCluster.start(keyValue, mode);
    const { follower, leader, members } = cluster;
    const callsOf = ({ node }: typeof leader) => (node.replicator as ReplicatorClient).memberCalls;
    const idOf = ({ node }: typeof leader) => node.replicator.nodeId();
    for (const member of members) {
      callsOf(member).serve("echo", (request: object) => [idOf(member), request]);
      callsOf(member).serve("wait", () => new Promise(() => {}));
    }
    const call = (node: string | null, topic: string, request = {}) =>
      callsOf(follower).call(node, topic, request, WEEK_MS);

    const request = { text: 'a "lone" \ud800 __proto__', large: 1e300 };
    const others = members.filter((member) => member !== follower).map(idOf);
    expect(await cluster.run(call(null, "echo", request))).toEqual(
      others.map((node) => ({ node, value: [node, request] })),
    );
    expect(await cluster.run(call("stranger", "echo"))).toEqual([]);
    const node = idOf(leader);
    expect(await cluster.run(call(node, "unknown"))).toMatchObject([{ failure: "unsupported" }]);

    const waiting = call(node, "wait");
    await cluster.time.advance(8_000);
    expect(await Promise.race([waiting, "pending"])).toBe("pending");
    cluster.isolate(leader.name, true);
    await cluster.time.advance(5_000);
    expect(await Promise.race([waiting, "pending"])).toMatchObject([
      { node, failure: "unreachable" },
    ]);
  },
);
