import { describe, expect, it } from "vitest";
import type { RequestId } from "../../../pkg/base/index.ts";
import {
  decodeForwardResponse,
  forwardMessage,
} from "../../../pkg/replication/forwarding/index.ts";
import { PayloadPacker } from "../../../pkg/replication/index.ts";
import type { RaftInput, RaftMessage } from "../../../pkg/replication/raft/index.ts";
import { encodeOperations } from "../../../pkg/storage/index.ts";
import { addressOf, type Machine } from "./machine.ts";
import { Script, stateOf } from "./script.ts";

type MessageInput = Extract<RaftInput, { kind: "message" }>;
type Received = Extract<RaftInput, { kind: "snapshot_received" }>;

function isReceived(input: RaftInput): input is Received {
  return input.kind === "snapshot_received";
}

/** The kinds of the messages received from `from` later than `ms`, allowing for those in flight. */
function sentAfter(script: Script, from: Machine, ms: number): RaftMessage["kind"][] {
  return script.inputs
    .filter(({ input, atMs }) => input.kind === "message" && atMs > ms + 5)
    .map(({ input }) => input as MessageInput)
    .filter((input) => input.from === from.id)
    .map(({ body }) => body.kind);
}

/** Total size of the log files. */
function logBytes(machine: Machine): number {
  const files = [...machine.disk.snapshotFiles()].filter(([path]) => path.includes("/wal/"));
  return files.reduce((sum, [, bytes]) => sum + bytes.length, 0);
}

async function write(script: Script, at: Machine, count: number, bytes = 200): Promise<void> {
  for (let number = 1; number <= count; number += 1) {
    expect(await script.ended(script.write(at, `k${number % 10}`, bytes))).toMatchObject({
      durability: "quorum",
    });
  }
}

describe("raft nodes: scripted failures", () => {
  it.each(["leader", "follower"] as const)(
    "RA-2 a %s with a failed disk sends no more votes, acknowledgements or heartbeats (FC-015)",
    async (role) => {
      const script = new Script();
      const { leader, followers } = await script.start();
      await write(script, leader, 3);
      const broken = role === "leader" ? leader : (followers[0] as Machine);
      broken.disk.failNextSync("EIO");
      const result = script.write(leader, "k");
      await script.until("it gives up", () => script.failures.has(broken.id));
      const { atMs } = script.failures.get(broken.id) as { readonly atMs: number };
      const expected = role === "leader" ? { code: "COMMIT_UNKNOWN" } : { durability: "quorum" };
      expect(await script.ended(result)).toMatchObject(expected);
      await script.elections(5);
      expect(sentAfter(script, broken, 0)).not.toEqual([]);
      expect(sentAfter(script, broken, atMs)).toEqual([]);
      const now = script.serving() as Machine;
      expect(now.id).not.toBe(broken.id);
      await write(script, now, 1);
      // With a second node down, an election would need the failed node's vote.
      now.end("power");
      await script.elections(10);
      expect(script.serving()).toBeUndefined();
      expect(sentAfter(script, broken, atMs)).toEqual([]);
    },
  );

  it("RA-21 compacts the log past an offline member, which then gets a snapshot (FC-048)", async () => {
    const script = new Script({ segmentBytesMax: 2_048 });
    const { leader, followers } = await script.start();
    const away = followers[0] as Machine;
    await write(script, leader, 1);
    away.end("kill");
    const { last } = stateOf(leader)?.log ?? { last: 0 };
    let mostBytes = 0;
    for (let round = 0; round < 80; round += 1) {
      await write(script, leader, 20);
      mostBytes = Math.max(mostBytes, logBytes(leader));
    }
    const writtenBytes = 80 * 20 * 200;
    expect(mostBytes).toBeLessThan(writtenBytes / 4);
    expect(stateOf(leader)?.log.base.index).toBeGreaterThan(last);
    const { peers } = await (leader.process ?? expect.fail("it runs")).client.health();
    const shown = peers.find(({ id }) => id === away.id);
    expect(shown).toMatchObject({ healthy: false });
    expect(shown?.lag).toBeGreaterThanOrEqual(1_600);
    away.boot();
    await script.until(
      "it has caught up",
      () => script.hasConverged() && stateOf(away) !== undefined,
    );
    expect(script.lines.map(({ event }) => event)).toContain("snapshot_needed");
    const { storage } = away.process ?? {};
    expect(storage?.memory.recomputeDigest()).toEqual(
      leader.process?.storage?.memory.recomputeDigest(),
    );
  });

  it("RA-21 a snapshot carries the membership committed at its position, not a newer one (FC-058)", async () => {
    const script = new Script({ segmentBytesMax: 2_048 });
    const { leader, followers } = await script.start();
    const [away, hung] = followers as [Machine, Machine];
    await write(script, leader, 1);
    away.end("kill");
    await write(script, leader, 40);
    await script.until("the log is cut", () => (stateOf(leader)?.log.base.index ?? 0) > 20);
    hung.hold("hung_disk");
    const command = leader.process?.client.order("add member", {
      node_id: "n4",
      address: addressOf("n4" as never),
      learner: true,
    });
    await script.until("it is in the log", () => stateOf(leader)?.configs.length === 2);
    away.boot();
    const received = () => script.inputs.map(({ input }) => input).find(isReceived);
    await script.until("a snapshot arrives", () => received() !== undefined);
    const { configs, hard } = stateOf(leader) ?? expect.fail("it leads");
    expect(configs.at(-1)?.index).toBeGreaterThan(hard.commit);
    const { position, config } = received() ?? expect.fail("it arrived");
    expect(config.index).toBeLessThanOrEqual(position.index);
    expect(config.membership.learners).toEqual([]);
    hung.release("hung_disk");
    await script.ended(Promise.resolve(command));
    await script.until("all have it", () => script.hasConverged());
    for (const machine of script.nodes) {
      const { membership } = stateOf(machine)?.configs.at(-1) ?? {};
      expect(membership?.learners.map(({ id }) => id)).toEqual(["n4"]);
    }
  });

  it("RB-3 a follower retries on the next leader a write it sent to a partitioned one (FC-151)", async () => {
    const script = new Script();
    const { leader, followers } = await script.start();
    const [one, two] = followers as [Machine, Machine];
    script.cutOff(leader);
    const found = script.write(one, "a");
    const alone = script.write(leader, "b");
    expect(stateOf(one)?.leader).toBe(leader.id);
    expect(await script.ended(found)).toMatchObject({ durability: "quorum" });
    expect(await script.ended(alone)).toMatchObject({ code: "COMMIT_UNKNOWN" });
    expect([one.id, two.id]).toContain(script.serving()?.id);
    expect(stateOf(leader)?.leader).toBeNull();
  });

  it("RB-3 a write forwarded to a follower is not forwarded again (FC-151)", async () => {
    const script = new Script();
    const { leader, followers } = await script.start();
    const [one, two] = followers as [Machine, Machine];
    const { type, data } = encodeOperations([{ op: "put_node", id: "a" }]);
    const packer = new PayloadPacker();
    packer.add(type, data, "2026-01-01T00:00:00Z", "r" as RequestId);
    const { last } = stateOf(leader)?.log ?? { last: 0 };
    const to = { id: two.id, address: two.address };
    const link = one.process?.transport?.connect(to) ?? expect.fail("it runs");
    const message = forwardMessage([{ payload: packer.take().bytes }]);
    const call = link.call(message, { timeoutMs: 1_000, priority: "normal" });
    const [result] = decodeForwardResponse(await script.ended(call));
    expect(result).toMatchObject({ refused: { code: "NOT_LEADER" } });
    await script.elections(2);
    expect(stateOf(leader)?.log.last).toBe(last);
  });
});
