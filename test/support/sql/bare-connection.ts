import { Duplex } from "node:stream";
import type { DatabaseError, ReadyForQueryMessage } from "pg-protocol/dist/messages.js";
import type { NodeId } from "../../../pkg/base/index.ts";
import { PostgresConnection } from "../../../pkg/database/frontend/postgres/connection.ts";
import {
  POSTGRES_LIMITS,
  type PostgresLimits,
} from "../../../pkg/database/frontend/postgres/limits.ts";
import { type AuthenticationPolicy, Authenticator } from "../../../pkg/database/service/index.ts";
import type { Sql } from "../../../pkg/database/session/sql/index.ts";
import type { SqlSessionDeps } from "../../../pkg/database/session/sql/session-context.ts";
import type { SqlHost } from "../../../pkg/database/session/sql/sql-host.ts";
import { SqlSession } from "../../../pkg/database/session/sql/sql-session.ts";
import type { SqlPlace } from "../../../pkg/database/session/sql/sql-threads.ts";
import { StatementCache } from "../../../pkg/database/session/sql/statements.ts";
import { systemRandom, systemTimers } from "../../../pkg/runtime/node/index.ts";
import { type DecodedMessage, ResponseDecoder } from "./response-decoder.ts";
import type { SqlFixture } from "./sql-fixture.ts";

/**
 * Builds a frontend message from its type byte and null-terminated strings, 32-bit integers or raw
 * bytes.
 */
export function messageOf(type: string, ...parts: readonly (string | number | Buffer)[]): Buffer {
  const content = parts.map((part) => {
    if (typeof part === "string") return Buffer.from(`${part}\0`);
    return typeof part === "number" ? int32(part) : part;
  });
  const size = content.reduce((sum, part) => sum + part.length, 4);
  return Buffer.concat([Buffer.from(type), int32(size), ...content]);
}

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}

const NONE = Buffer.alloc(2);

export const STARTUP = messageOf("", 196_608, "user", "ann", "database", "nornic", "");
export const requests = {
  query: (text: string) => messageOf("Q", text),
  parse: (text: string, name = "") => messageOf("P", name, text, NONE),
  bind: (portal = "", statement = "") => messageOf("B", portal, statement, NONE, NONE, NONE),
  describe: (name = "") => messageOf("D", Buffer.from("P"), name),
  execute: (rowsMax = 0, portal = "") => messageOf("E", portal, rowsMax),
  sync: () => messageOf("S"),
  close: () => messageOf("X"),
};

let cursors = 1_000_000;

/** The cursor id of the most recently started statement. */
export const lastCursor = () => cursors;

/** Creates SQL sessions whose worker calls run on the fixture in this thread. */
function sqlOf(
  fixture: SqlFixture,
  waits: Set<() => void>,
  calls: string[],
  { isLeader, hasTables }: { readonly isLeader: boolean } & Pick<SqlSessionDeps, "hasTables">,
): Sql {
  const run = (method: string, args: readonly unknown[]) =>
    (fixture.host[method as keyof SqlHost] as (...given: readonly unknown[]) => unknown)(...args);
  const worker = {
    isLost: false,
    held: 0,
    call: async (method: string, ...args: readonly unknown[]) => {
      calls.push(method);
      return run(method, args);
    },
    tell: (method: string, ...args: readonly unknown[]) => void run(method, args),
  } as unknown as SqlPlace;
  const deps: SqlSessionDeps = {
    threads: { pick: () => worker },
    inline: fixture.inline,
    transactions: fixture.transactions,
    replicator: { isLeader: () => isLeader, leaderId: () => "leader" as NodeId },
    clock: { monotonicMs: () => 0, wallMs: () => 0 },
    timers: {
      after: (_delayMs, run) => {
        waits.add(run);
        return () => void waits.delete(run);
      },
      soon: systemTimers.soon,
    },
    replicate: async (command, claim) => fixture.admit(claim, () => fixture.replicate(command)),
    supply: { of: async (need) => fixture.numbersOf(need) },
    parsed: new StatementCache(),
    hasTables,
    nextId: () => {
      cursors += 1;
      return cursors;
    },
  };
  return {
    notices: fixture.notices,
    readLevel: "LEADER",
    openSession: (client) => new SqlSession(deps, client, () => {}),
    close: async () => {},
  };
}

export type { DecodedMessage };

/**
 * Opens a PostgreSQL connection without a socket. Push requests into `stream`; responses appear in
 * `received`.
 */
export function openBareConnection(
  fixture: SqlFixture,
  limits: Partial<PostgresLimits> = {},
  policy: AuthenticationPolicy = { kind: "none" },
  { isLeader = true, hasTables = true, processId = 1 } = {},
) {
  const received: DecodedMessage[] = [];
  const loggedErrors: unknown[] = [];
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs, wallMs: () => clock.nowMs };
  const logger = { log: (...line: unknown[]) => void loggedErrors.push(line), child: () => logger };
  const decoder = new ResponseDecoder();
  let isReading = true;
  const stream = new Duplex({
    read() {},
    write(more: Buffer, _encoding, done) {
      for (const response of decoder.push(more)) received.push(response);
      if (isReading) done();
    },
  });
  const waits = new Set<() => void>();
  const workerCalls: string[] = [];
  const connection = new PostgresConnection(stream, {
    sql: sqlOf(fixture, waits, workerCalls, { isLeader, hasTables }),
    authenticator: new Authenticator(policy, clock),
    isReplica: async () => !isLeader,
    isLeader: () => isLeader,
    version: "15.0",
    clock,
    timers: { after: () => () => {}, soon: systemTimers.soon },
    random: systemRandom,
    logger: logger as never,
    limits: { ...POSTGRES_LIMITS, ...limits },
    startedMs: 0,
    processId,
    remote: "127.0.0.1",
    onAuthenticated: () => {},
  });
  return {
    connection,
    stream,
    received,
    loggedErrors,
    /** The methods of the worker calls that needed a response. */
    workerCalls,
    clock,
    /** Fires all the session's timers, as if it had been idle for a long time. */
    idle: () => {
      for (const run of [...waits]) run();
      waits.clear();
    },
    stopReading: () => {
      isReading = false;
    },
    /**
     * Drains the responses as type letters, with the SQLSTATE after `E` and the transaction state
     * after `Z`.
     */
    letters: () => received.splice(0).map(lettersOf).join(" "),
  };
}

/** Opens a bare connection and completes its startup. `send` sends a string as a simple query. */
export async function openAuthenticated(...given: Parameters<typeof openBareConnection>) {
  const peer = openBareConnection(...given);
  const send = async (...messages: readonly (Buffer | string)[]) => {
    const bytes = messages.map((one) => (typeof one === "string" ? requests.query(one) : one));
    peer.stream.push(Buffer.concat(bytes));
    await settle();
  };
  await send(STARTUP);
  return { ...peer, send, greeting: peer.letters() };
}

function lettersOf({ type, message }: DecodedMessage): string {
  if (type === "Z") return `Z${(message as ReadyForQueryMessage).status}`;
  return type === "E" ? `E${(message as DatabaseError).code}` : type;
}

/** Runs the event loop until all work that needs no external input is done. */
export async function settle(): Promise<void> {
  for (let turn = 0; turn < 20; turn += 1)
    await new Promise<void>((resolve) => systemTimers.soon(resolve));
}
