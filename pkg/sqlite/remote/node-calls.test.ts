import { describe, expect, it, onTestFinished, vi } from "vitest";
import { settle } from "../../../test/support/index.ts";
import { RaftReplicator } from "../../replication/client/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { silentLogger } from "../../runtime/index.ts";
import { blockingChannel } from "../blocking-port.ts";
import { SqliteError } from "../errors.ts";
import { closedError } from "../replica/thread.ts";
import { awaitResponse, NodeClient } from "./node-client.ts";
import { NodeServer } from "./node-server.ts";
import { DATABASE, type FromNodeThread, type ToNodeThread, unwrap } from "./protocol.ts";
import { RemoteDatabase } from "./remote-database.ts";
import { remoteReplicator } from "./remote-replicator.ts";

const THREAD_FAILED = new ReplicationError("STORAGE_FAILED", "the node's thread failed");
const echo = (value: unknown) => value;
const hang = () => new Promise(() => {});

/** A client and a server in one thread. The server's database and replicator have these methods. */
function open(methods: object = {}) {
  const posted: FromNodeThread[] = [];
  let deliver: (message: FromNodeThread) => void;
  const port = {
    ref: vi.fn(),
    unref: vi.fn(),
    on(_event: string, listener: typeof deliver) {
      deliver = listener;
      return port;
    },
    postMessage: (message: ToNodeThread) => server.onMessage(structuredClone(message)),
  };
  const client = new NodeClient({ port } as never, silentLogger);
  const replicator = {
    ...methods,
    onEvent: vi.fn(),
    isLeader: vi.fn(() => false),
    leaderId: () => null,
    leaderAddr: () => null,
    adminUrl: () => null,
  };
  const server = new NodeServer({ ...methods, replicator } as never, (message) => {
    posted.push(message);
    deliver(structuredClone(message));
  });
  /** The result or the error of a call, or "pending". */
  const call = (method: string, ...args: unknown[]) =>
    Promise.race([
      client.call(DATABASE, method, ...args).catch(echo),
      settle().then(() => "pending"),
    ]);
  return { client, server, port, deliver, replicator, posted, call };
}

describe("values", () => {
  it("keep their types in both directions", async () => {
    const { call } = open({ echo });
    for (const value of [null, "text", [1n, Buffer.of(1)], { signal: 1, read: null }])
      expect(await call("echo", value)).toStrictEqual(value);
  });

  it.each([
    new ReplicationError("NO_LEADER", "no leader is known", { retryAfterMs: 100 }),
    new SqliteError("SQLITE_CONSTRAINT", "UNIQUE constraint failed"),
  ])("a $name keeps its class", async (error) => {
    const received = await open({ fail: () => Promise.reject(error) }).call("fail");
    expect(received).toBeInstanceOf(error.constructor);
    expect(received).toMatchObject({ code: error.code, message: error.message });
  });

  it("the replicator sends inherited options, but no methods", async () => {
    class Options {
      get timeoutMs(): number {
        return 5;
      }
    }
    const replicator = remoteReplicator(open({ read: echo }).client, "raft", async () => {});
    expect(replicator.constructor).toBe(RaftReplicator);
    expect(await replicator.read("ONE")).toBe("ONE");
    for (const options of [new Options(), { __proto__: null, timeoutMs: 5 }])
      expect(await replicator.read(options)).toEqual({ timeoutMs: 5 });
  });

  it("a view of shared memory is never written back", () => {
    const value = new BigInt64Array(new SharedArrayBuffer(8));
    // Writes to the elements cannot be observed, so this property stands for them.
    Object.defineProperty(value, "cell", { enumerable: true, set: () => expect.unreachable() });
    expect(unwrap({ value })).toBe(value);
  });
});

describe("the database handle", () => {
  function openHandle(methods: object, queries?: object): RemoteDatabase {
    const { client, replicator } = open(methods);
    return new RemoteDatabase({ client, replicator, queries, logger: silentLogger } as never);
  }

  it.each([undefined, { timeoutMs: 5 }])("ready(%j) passes on exactly that", async (options) => {
    const ready = vi.fn();
    await openHandle({ ready }).ready(options);
    expect(ready).toHaveBeenLastCalledWith(options);
  });

  it("sends a query to the node only if it cannot read the file itself", async () => {
    const node = { query: () => "node" };
    expect(await openHandle(node).query("SELECT 1")).toBe("node");
    expect(await openHandle(node, { query: () => "local" }).query("SELECT 1")).toBe("local");
  });

  it("sends a transaction function by its name", async () => {
    expect(await openHandle({ transaction: echo }).transaction("add", 1)).toBe("add");
  });

  it("ends a watch that the node has ended", async () => {
    const handle = openHandle({ watch: () => [].values() });
    expect(await handle.watch().next()).toEqual({ done: true, value: undefined });
  });
});

describe("objects in the node's thread", () => {
  const connect = ({ read }: { read: { signal: AbortSignal } }) => ({
    isAborted: () => read.signal.aborted,
  });

  it("follow their signal until they are released", async () => {
    const { client } = open({ connect });
    const controller = new AbortController();
    const create = () =>
      client.create(DATABASE, "connect", { read: { signal: controller.signal } });
    const { id } = create();
    expect(await client.call(id, "isAborted")).toBe(false);
    controller.abort();
    expect(await client.call(id, "isAborted")).toBe(true);
    expect(await client.call(create().id, "isAborted")).toBe(true);
    client.release(id);
    await expect(client.call(id, "isAborted")).rejects.toMatchObject({ code: "CLOSED" });
  });

  it("a call that keeps no object releases its abort controller", async () => {
    const query = vi.fn();
    const { call, server, posted } = open({ query });
    await call("query", { signal: new AbortController().signal });
    server.onMessage({ kind: "abort", id: posted.at(-1).id, at: 0 });
    expect(query.mock.lastCall?.[0].signal.aborted).toBe(false);
  });

  it.each([
    ["CLOSED", async () => ({ done: true })],
    ["STORAGE_FAILED", () => Promise.reject(THREAD_FAILED)],
  ])("a watch that ends before its read reports %s", async (code, next) => {
    const [own, port] = blockingChannel();
    onTestFinished(() => own.port.close());
    open({ watch: () => ({ next }) }).server.onMessage({ kind: "watch", id: 1, port });
    await settle();
    expect(own.received[0]).toBe(1);
    expect(() => awaitResponse(own)).toThrow(expect.objectContaining({ code }));
  });
});

describe("notifications", () => {
  it("an event follows the status that it has changed, and an equal status is not sent", () => {
    const { client, replicator, posted } = open();
    const seen: boolean[] = [];
    client.listeners.add(() => seen.push(client.status.isLeader));
    replicator.isLeader.mockReturnValue(true);
    for (const _ of [1, 2]) replicator.onEvent.mock.lastCall?.[0]({ kind: "leader" });
    expect(seen).toEqual([true, true]);
    expect(posted.map(({ kind }) => kind)).toEqual(["status", "status", "event", "event"]);
  });

  it("a recall reaches the reader", () => {
    const { client, deliver } = open();
    client.onRecall = vi.fn();
    deliver({ kind: "recall" });
    expect(client.onRecall).toHaveBeenCalledOnce();
  });
});

describe("the end of the node's thread", () => {
  it.each([
    ["CLOSED", closedError()],
    ["COMMIT_UNKNOWN", THREAD_FAILED],
  ])("fails a pending call with %s, and later ones with the cause", async (code, cause) => {
    const { client, call } = open({ hang });
    const pending = call("hang");
    client.end(cause);
    expect(await pending).toMatchObject({ code });
    expect(await call("hang")).toBe(cause);
    expect(() => client.callBlocking(DATABASE, "hang")).toThrow(cause.message);
  });

  it("only a pending call keeps the process alive", async () => {
    const { client, port, call } = open({ hang, echo });
    await Promise.all([call("hang"), call("echo")]);
    expect(port.ref).toHaveBeenCalled();
    expect(port.unref).toHaveBeenCalledOnce();
    client.end(closedError());
    await settle();
    expect(port.unref).toHaveBeenCalledTimes(2);
  });
});
