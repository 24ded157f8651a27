import { describe, expect, it } from "vitest";
import { VirtualTime } from "../../../test/support/index.ts";
import { type NodeId, type RequestId, toLogIndex, toTerm } from "../../base/index.ts";
import type { Clock, Timers } from "../../runtime/index.ts";
import { decodeEnvelope } from "../command-envelope.ts";
import { ReplicationError, toErrorData } from "../errors.ts";
import type { Health } from "../health-types.ts";
import { DEFAULT_LIMITS } from "../limits.ts";
import { unpackPayloads } from "../payload.ts";
import type { FromNode, ToNode } from "./channel.ts";
import { ReplicatorClient } from "./replicator-client.ts";

const depsOn = (clock: Clock & Timers) =>
  ({
    mode: "raft",
    nodeId: "n1" as NodeId,
    clock,
    timers: clock,
    createRequestId: () => "r" as RequestId,
    limits: DEFAULT_LIMITS,
  }) as const;

/** Returns a client whose node responds to reads immediately, and the read requests it received. */
async function follower(maxLagEntries: number | null, appliedIndex = 7) {
  const clock = new VirtualTime().clock();
  const sent: ToNode[] = [];
  const health = { nodeId: "n1", isLeader: false, appliedIndex, term: 2 } as Health;
  const client = new ReplicatorClient({
    ...depsOn(clock),
    maxLagEntries,
    open: (deliver: (message: FromNode) => void) => {
      queueMicrotask(() => deliver({ kind: "started", health }));
      return {
        send: (message) => {
          sent.push(message);
          if (message.kind !== "read") return;
          const position = { index: toLogIndex(7), term: toTerm(2) };
          queueMicrotask(() => deliver({ kind: "position", call: message.call, position }));
        },
        close: async () => {},
      };
    },
  });
  await client.start();
  const requests = () =>
    sent.flatMap((message) => (message.kind === "read" ? message.request : []));
  return { client, requests };
}

describe("replicator client in a cluster", () => {
  it("CL-4 a read uses the node's maximum lag unless it specifies its own", async () => {
    const { client, requests } = await follower(50);
    await client.read("ONE");
    await client.read("ONE", { maxLagEntries: 3 });
    expect(requests().map(({ maxLagEntries }) => maxLagEntries)).toEqual([50, 3]);
    const open = await follower(null);
    await open.client.read("ONE");
    expect(open.requests()[0]?.maxLagEntries).toBeNull();
  });

  it("SM-20 a read does not wait for entries that the node discarded after its start", async () => {
    const { client } = await follower(null, 100);
    expect(await client.read()).toEqual({ index: 7, term: 2 });
  });

  it.each([
    ["LEADER", 200, "NO_LEADER"],
    ["LEADER", 300, "LAGGING"],
    ["ONE", 1, "LAGGING"],
  ] as const)("DR-41 a read at %s that is refused %i ms late: %s", async (level, lateMs, code) => {
    const time = new VirtualTime();
    const clock = time.clock();
    const health = { nodeId: "n1", leaderId: "n1", appliedIndex: 0, term: 2 } as Health;
    const error = toErrorData(new ReplicationError("NO_LEADER", "the lease has expired"));
    const client = new ReplicatorClient({
      ...depsOn(clock),
      open: (deliver: (message: FromNode) => void) => {
        queueMicrotask(() => deliver({ kind: "started", health }));
        const send = ({ call }) =>
          void clock.after(DEFAULT_LIMITS.commitTimeoutMs + lateMs, () =>
            deliver({ kind: "refused", call, error }),
          );
        return { send, close: async () => {} };
      },
    });
    await client.start();
    const outcome = client.read(level).catch((failure) => failure.code);
    await time.advance(2 * DEFAULT_LIMITS.commitTimeoutMs);
    expect(await outcome).toBe(code);
  });

  it("CL-8 below level 14, no write waits for the rounds of a refused id", async () => {
    const time = new VirtualTime();
    let deliver: (message: FromNode) => void = () => {};
    const sent: string[] = [];
    const send = (message: ToNode): void => {
      if (message.kind !== "propose") return;
      sent.push(...unpackPayloads(message.packed).map((one) => decodeEnvelope(one).requestId));
    };
    const client = new ReplicatorClient({
      ...depsOn(time.clock()),
      open: (toClient) => {
        deliver = toClient;
        return { send, close: async () => {} };
      },
    });
    void client.start();
    deliver({ kind: "level", level: 13 });
    deliver({ kind: "started", health: { nodeId: "n1" } as Health });
    const write = (requestId: string) =>
      client.apply({ type: 128, data: new Uint8Array(1) }, { requestId }).catch(() => {});
    const refuse = async (call: number, details: object): Promise<void> => {
      await time.advance(10);
      const error = { code: "CONFLICT", message: "no", details } as const;
      deliver({ kind: "answers", answers: [{ call, error }] });
      await time.advance(10);
    };
    void write("a");
    await refuse(1, {});
    for (const id of ["a", "b"]) void write(id);
    await refuse(2, { replayed: true });
    expect(sent).toEqual(["a", "a", "b", "a~2"]);
  });

  it("requests wait for a starting node, up to their timeout", async () => {
    const time = new VirtualTime();
    const clock = time.clock();
    let deliver: (message: FromNode) => void = () => {};
    const sent: ToNode[] = [];
    const client = new ReplicatorClient({
      mode: "raft",
      nodeId: "n1" as NodeId,
      clock,
      timers: clock,
      createRequestId: () => "r" as RequestId,
      limits: DEFAULT_LIMITS,
      open: (toClient) => {
        deliver = toClient;
        return { send: (message) => void sent.push(message), close: async () => {} };
      },
    });
    const command = { type: 7, data: new Uint8Array() } as const;
    await expect(client.apply(command)).rejects.toMatchObject({ code: "NO_LEADER" });
    void client.start();
    const shortTimeout = client.apply(command, { timeoutMs: 10 }).catch(({ code }) => code);
    const write = client.apply(command);
    await time.advance(20);
    expect([await shortTimeout, sent]).toEqual(["NO_LEADER", []]);
    const health = { nodeId: "n1", appliedIndex: 7, term: 2 } as Health;
    deliver({ kind: "started", health });
    await time.advance(1);
    expect(sent).toMatchObject([{ kind: "propose" }]);
    const answer = { call: 1, index: 8, term: 2, durability: "quorum", replayed: false } as const;
    deliver({ kind: "answers", answers: [{ ...answer, value: null }] });
    expect(await write).toMatchObject({ index: 8 });
  });

  /** Returns a client with two writes in flight and a third waiting in a batch. */
  async function busy() {
    const time = new VirtualTime();
    const clock = time.clock();
    const sent: ToNode[] = [];
    let deliver: (message: FromNode) => void = () => {};
    const client = new ReplicatorClient({
      ...depsOn(clock),
      limits: { ...DEFAULT_LIMITS, messagesUnderWayMax: 2 },
      open: (toClient) => {
        deliver = toClient;
        return { send: (message) => void sent.push(message), close: async () => {} };
      },
    });
    void client.start();
    deliver({ kind: "started", health: { nodeId: "n1", appliedIndex: 7, term: 2 } as Health });
    const outcomes: Promise<string>[] = [];
    for (let write = 0; write < 3; write += 1) {
      const command = { type: 7, data: new Uint8Array() } as const;
      outcomes.push(client.apply(command).then(String, ({ code }) => code));
      await time.advance(0);
    }
    expect(sent.map(({ kind }) => kind)).toEqual(["propose", "propose"]);
    return {
      time,
      client,
      sent,
      outcomes,
      deliver: (message: FromNode) => deliver(message),
    };
  }

  it("flushes the batch before a read and before a stop", async () => {
    const requests = await busy();
    void requests.client.read("LEADER").catch(() => {});
    await Promise.resolve();
    expect(requests.sent.slice(2)).toMatchObject([
      { kind: "propose", firstCall: 3 },
      { kind: "read" },
    ]);
    const stopped = await busy();
    const stop = stopped.client.shutdown();
    await stopped.time.advance(0);
    expect(stopped.sent.slice(2)).toMatchObject([{ kind: "propose" }, { kind: "stop" }]);
    stopped.deliver({ kind: "stopped" });
    await stop;
    expect(await Promise.all(stopped.outcomes)).toEqual(Array(3).fill("COMMIT_UNKNOWN"));
  });

  it.each([
    ["refuses it", "NO_LEADER"],
    ["is silent", "COMMIT_UNKNOWN"],
  ])("CL-2 reports a late write to the node once, which %s: %s", async (_, code) => {
    const { time, client, sent, deliver } = await busy();
    const write = client.apply({ type: 7, data: new Uint8Array() }, 50).catch((error) => error);
    await time.advance(200);
    expect(sent.slice(2)).toMatchObject([
      { timeouts: [[1, 45]] },
      { order: { args: { calls: [4] } } },
    ]);
    if (code === "NO_LEADER")
      deliver({
        kind: "answers",
        answers: [{ call: 4, error: { code, message: "", details: {} } }],
      });
    await time.advance(150);
    expect(await write).toMatchObject({ code });
  });

  it.each([
    ["NO_QUORUM", "waits", 2],
    ["NO_QUORUM", "aborts", 1],
    ["NO_QUORUM", "stops the node", 1],
    ["OVERLOADED", "waits", 1],
  ] as const)("DR-44 after %s, a reader that %s sends %i barriers", async (code, action, count) => {
    const { time, client, sent, deliver } = await busy();
    const controller = new AbortController();
    async function showPage(): Promise<void> {
      await client.read("LEADER", { timeoutMs: 1_000, signal: controller.signal });
    }
    const read = showPage().catch((error) => error);
    await time.advance(1);
    deliver({ kind: "refused", call: 4, error: { code, message: "", details: {} } });
    await time.advance(1);
    if (action === "aborts") controller.abort();
    if (action === "stops the node") void client.shutdown();
    await time.advance(1_000);
    expect(sent.filter(({ kind }) => kind === "read")).toHaveLength(count);
    expect(await read).toMatchObject({ code, stack: expect.stringContaining("showPage") });
  });

  it("CL-5 on node failure, an unsent write is reported as not applied", async () => {
    const { time, sent, outcomes, deliver } = await busy();
    const error = { code: "STORAGE_FAILED", message: "the disk is gone", details: {} } as const;
    deliver({ kind: "failed", error });
    expect(await Promise.all(outcomes)).toEqual([
      "COMMIT_UNKNOWN",
      "COMMIT_UNKNOWN",
      "STORAGE_FAILED",
    ]);
    await time.advance(10);
    expect(sent).toHaveLength(2);
  });
});
