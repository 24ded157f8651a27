import { Duplex } from "node:stream";
import { BoltConnection } from "../../../pkg/database/frontend/bolt/connection.ts";
import { Dechunker, TOO_LARGE } from "../../../pkg/database/frontend/bolt/dechunker.ts";
import { BOLT_LIMITS, type BoltLimits } from "../../../pkg/database/frontend/bolt/limits.ts";
import { REQUESTS, type RequestName } from "../../../pkg/database/frontend/bolt/requests.ts";
import type { QueryResult, QuerySession } from "../../../pkg/database/frontend/bolt/session.ts";
import { VERSION_RANGES } from "../../../pkg/database/frontend/bolt/versions.ts";
import { Authenticator } from "../../../pkg/database/service/index.ts";
import type { Cancel } from "../../../pkg/runtime/index.ts";
import { systemTimers } from "../../../pkg/runtime/node/index.ts";
import { MessageWriter, Unpacker, type Value } from "../../../pkg/storage/values/index.ts";

const REPLIES: Readonly<Record<number, string>> = {
  112: "SUCCESS",
  113: "RECORD",
  126: "IGNORED",
  127: "FAILURE",
};
const SCRIPT = {
  hello: ["HELLO", [new Map([["user_agent", "test/1"]])]],
  logon: ["LOGON", [new Map([["scheme", "none"]])]],
  run: ["RUN", ["RETURN 1", new Map(), new Map()]],
  endless: ["RUN", ["endless", new Map(), new Map()]],
  large: ["RUN", ["x".repeat(5000), new Map(), new Map()]],
  pull: ["PULL", [new Map([["n", -1]])]],
  begin: ["BEGIN", [new Map([["mode", "r"]])]],
  commit: ["COMMIT", []],
  rollback: ["ROLLBACK", []],
  logoff: ["LOGOFF", []],
  discard: ["DISCARD", [new Map([["n", -1]])]],
  route: ["ROUTE", [new Map([["address", "here:1"]]), [], new Map()]],
  reset: ["RESET", []],
} as const satisfies Record<string, readonly [RequestName, readonly Value[]]>;

export type Step = keyof typeof SCRIPT;

export function bytesOf(...steps: readonly Step[]): Buffer {
  const writer = new MessageWriter({ elementIds: true, utc: true });
  for (const step of steps) writer.message(REQUESTS[SCRIPT[step][0]], SCRIPT[step][1]);
  return writer.take();
}

/** The handshake of a driver that supports manifests, and its choice of Bolt 5.8. */
export const HANDSHAKE = Buffer.from("6060b017000001ff000808050002040400000003", "hex");
export const MANIFEST_CHOICE = Buffer.from("0000080500", "hex");

/**
 * Returns one row for every statement. The statement `endless` blocks until the session is reset.
 */
class OneRowSession implements QuerySession {
  resets = 0;
  #end = () => {};

  async begin(): Promise<void> {}

  async run(text: string): Promise<QueryResult> {
    if (text === "endless") {
      await new Promise<void>((resolve) => {
        this.#end = resolve;
      });
      throw Object.assign(new Error("ended"), {
        code: "Neo.ClientError.Transaction.TransactionTerminated",
      });
    }
    const summary = { type: "r", counters: {} } as const;
    return {
      columns: ["a"],
      next: async () => ({ rows: [[1]], summary }),
      discard: async () => summary,
    };
  }

  async commit(): Promise<string> {
    return "b";
  }

  async rollback(): Promise<void> {}

  async reset(): Promise<void> {
    this.resets += 1;
    this.#end();
  }

  async close(): Promise<void> {
    this.#end();
  }
}

/**
 * Opens a Bolt connection without a socket. Push requests into `stream`; responses appear in
 * `received`.
 */
export function openConnection(limits: Partial<BoltLimits> = {}) {
  const session = new OneRowSession();
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs, wallMs: () => clock.nowMs };
  const loggedErrors: unknown[] = [];
  const received: string[] = [];
  const dechunker = new Dechunker();
  let handshakeRemaining = 4 + 1 + VERSION_RANGES.length * 4 + 1;
  let isReading = true;
  let resumeWrite = () => {};
  const stream = new Duplex({
    read() {},
    write(bytes: Buffer, _encoding, done) {
      const skip = Math.min(handshakeRemaining, bytes.length);
      handshakeRemaining -= skip;
      if (bytes.length === 2 && handshakeRemaining === 0) received.push("(alive)");
      dechunker.read(bytes.subarray(skip), 1e9, (message) => {
        if (message === TOO_LARGE) return;
        received.push(REPLIES[new Unpacker(message).structure().tag] ?? "?");
      });
      if (isReading) done();
      else resumeWrite = done;
    },
  });
  const logger = {
    log: (...line: unknown[]) => void loggedErrors.push(line),
    child: () => logger,
  };
  const connection = new BoltConnection(stream, {
    runner: {
      openSession: () => session,
      routes: () => ({ writer: null, readers: [], ttlSeconds: 1 }),
    },
    authenticator: new Authenticator({ kind: "none" }, clock),
    limits: { ...BOLT_LIMITS, ...limits },
    connectionId: "1",
    remote: "127.0.0.1",
    clock,
    timers: { after: (): Cancel => () => {}, soon: systemTimers.soon },
    logger: logger as never,
  });
  const stopReading = () => {
    isReading = false;
    return () => {
      isReading = true;
      resumeWrite();
    };
  };
  return {
    connection,
    stream,
    session,
    received,
    clock,
    loggedErrors,
    stopReading,
  };
}

/** Runs the event loop until all work that needs no external input is done. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 5; turn += 1)
    await new Promise<void>((resolve) => systemTimers.soon(resolve));
}
