// A process with only a cluster transport, controlled by its parent over IPC.
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeId } from "../../../pkg/base/index.ts";
import type { PeerConnection, PeerMessage } from "../../../pkg/replication/ports/index.ts";
import {
  type Logger,
  type Metrics,
  noMetrics,
  type TlsOptions,
} from "../../../pkg/runtime/index.ts";
import {
  nodeNetwork,
  systemClock,
  systemRandom,
  systemTimers,
} from "../../../pkg/runtime/node/index.ts";
import {
  type ClusterTransport,
  createTransport,
  MessageType,
  type TransportOptions,
} from "../../../pkg/transport/index.ts";
import type { Burst } from "./transport-peer.ts";

interface Payload {
  readonly n: number;
  readonly size?: number;
  readonly waitMs: number;
  readonly text: string;
}

const rejected: Record<string, number> = {};
const logged: string[] = [];
const handled = new Map<number, number>();
let malformed = 0;
let transport: ClusterTransport;
let peer: PeerConnection;

const metrics: Metrics = {
  ...noMetrics,
  counter: () => ({
    add: (amount, { reason = "" } = {}) => {
      if (amount > 0) rejected[reason] = (rejected[reason] ?? 0) + amount;
    },
  }),
};
const logger: Logger = {
  log: (...line) => logged.push(JSON.stringify(line)),
  child: () => logger,
};

/** The expected payload of request `n`. It depends on `n`, so that spliced frames are detected. */
const textOf = (n: number, size: number) => `${n}:`.repeat(Math.ceil(size / `${n}:`.length));

async function handle(from: NodeId, { type, payload: given }: PeerMessage) {
  const payload = given as unknown as Payload;
  if (payload?.size !== undefined && payload.text !== textOf(payload.n, payload.size))
    malformed += 1;
  if (type === MessageType.verify) {
    throw Object.assign(new Error("not here"), { code: "NOT_HERE" });
  }
  handled.set(payload.n, (handled.get(payload.n) ?? 0) + 1);
  if (payload.waitMs > 0) await sleep(Math.random() * payload.waitMs);
  return { type: MessageType.forwardResponse, payload: { twice: payload.n * 2, from } };
}

interface Failure extends Error {
  readonly code?: string;
  readonly details?: { readonly reason?: string; readonly remoteCode?: string };
}

const emptyResult = () => ({
  right: 0,
  wrong: 0,
  failed: {} as Record<string, number>,
  slowestMs: 0,
  message: "",
});

async function callOnce(
  n: number,
  { size = 20, waitMs = 0, timeoutMs = 5000, priority }: Partial<Burst>,
  result: ReturnType<typeof emptyResult>,
) {
  const payload = { n, size, waitMs, text: textOf(n, size) };
  const startMs = performance.now();
  try {
    const response = await peer.call(
      { type: MessageType.forward, payload },
      { timeoutMs, priority },
    );
    if ((response.payload as { twice?: number } | null)?.twice === n * 2) result.right += 1;
    else result.wrong += 1;
    result.slowestMs = Math.max(result.slowestMs, performance.now() - startMs);
  } catch (thrown) {
    const error = thrown as Failure;
    const name = `${error.code} ${error.details?.reason ?? error.details?.remoteCode ?? ""}`.trim();
    result.failed[name] = (result.failed[name] ?? 0) + 1;
    result.message = error.message;
    await sleep(5);
  }
}

const commands = {
  start: async (
    options: Pick<TransportOptions, "nodeId" | "clusterId"> & Partial<TransportOptions>,
  ) => {
    transport = createTransport({
      listen: { host: "127.0.0.1", port: 0 },
      network: nodeNetwork(),
      clock: systemClock,
      timers: systemTimers,
      random: systemRandom,
      logger,
      metrics,
      ...options,
    });
    return (await transport.listen(handle)).port;
  },
  connect: async (target: { id?: NodeId; address: string }) => {
    peer = transport.connect(target);
  },
  /** Sends the requests `first` to `first + count - 1`, `inFlight` at a time. */
  burst: async ({ first = 0, count, inFlight, ...call }: Burst) => {
    const result = emptyResult();
    let next = first;
    const caller = async () => {
      while (next < first + count) await callOnce(next++, call, result);
    };
    await Promise.all(Array.from({ length: inFlight }, caller));
    return result;
  },
  untilConnected: async () => {
    while (!peer.isConnected()) await sleep(5);
  },
  updateTls: async (tls: TlsOptions) => transport.updateTls(tls),
  state: async () => ({
    rejected,
    logged: logged.join("\n"),
    handled: handled.size,
    handledTwice: [...handled.values()].filter((times) => times > 1).length,
    unknown: [...handled.keys()].filter((n) => !Number.isSafeInteger(n) || n < 0).length,
    malformed,
    pending: transport.pendingCalls(),
    inbound: transport.inboundConnections(),
    rssBytes: process.memoryUsage().rss,
  }),
  close: async () => {
    await transport?.close();
    setImmediate(() => process.disconnect());
  },
};

interface ParentRequest {
  readonly id: number;
  readonly command: keyof typeof commands;
  readonly argument: never;
}

process.on("message", async ({ id, command, argument }: ParentRequest) => {
  try {
    process.send?.({ id, value: await commands[command](argument) });
  } catch (thrown) {
    const { code = "", message } = thrown as Failure;
    process.send?.({ id, error: `${code} ${message}` });
  }
});
