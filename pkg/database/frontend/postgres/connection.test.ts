import { afterAll, beforeAll, describe, expect, it } from "vitest";
import {
  lastCursor,
  messageOf,
  openAuthenticated,
  openBareConnection,
  requests,
  STARTUP,
  settle,
} from "../../../../test/support/sql/bare-connection.ts";
import { openSqlFixture, type SqlFixture } from "../../../../test/support/sql/sql-fixture.ts";
import { readFirstPacket } from "./first-packet.ts";
import type { PostgresLimits } from "./limits.ts";

let fixture: SqlFixture;
beforeAll(async () => {
  fixture = await openSqlFixture();
});
afterAll(() => fixture.close());

async function connectAuthenticated(limits: Partial<PostgresLimits> = {}) {
  const peer = await openAuthenticated(fixture, limits);
  expect(peer.greeting).toMatch(/^R (S )+K ZI$/);
  const exchange = async (...messages: readonly Buffer[]) => {
    await peer.send(...messages);
    return peer.letters();
  };
  return { ...peer, exchange };
}

const three = "select n from generate_series(1, 3) n";

describe("startup and framing", () => {
  it("accepts input one byte at a time", async () => {
    const { stream, letters } = openBareConnection(fixture);
    for (const byte of Buffer.concat([STARTUP, requests.query("select 1")]))
      stream.push(Buffer.of(byte));
    await settle();
    expect(letters()).toMatch(/K ZI T D C ZI$/);
  });

  it("a message above the limit ends the connection with an error", async () => {
    const { exchange, connection } = await connectAuthenticated({ messageBytesMax: 100 });
    expect(await exchange(requests.query("select 1"))).toBe("T D C ZI");
    expect(await exchange(requests.query(`select '${"x".repeat(100)}'`))).toBe("E08P01");
    expect(connection.isClosed).toBe(true);
  });

  it("PW-6 rejects plaintext sent directly after an SSLRequest (FC-169)", () => {
    const question = Buffer.from("0000000804d2162f", "hex");
    expect(readFirstPacket(question)).toEqual({ kind: "ssl-request" });
    expect(readFirstPacket(Buffer.concat([question, STARTUP]))).toEqual({ kind: "invalid" });
  });

  it("negotiates the protocol version with a newer client", async () => {
    const { stream, letters, received } = openBareConnection(fixture);
    stream.push(messageOf("", 196_610, "user", "ann", "_pq_.new", "1", ""));
    await settle();
    expect(received[0]?.content.toString("latin1")).toBe("\0\x03\0\0\0\0\0\x01_pq_.new\0");
    expect(letters()).toMatch(/^v R /);
  });
});

describe("statements", () => {
  it("PW-3 after an error everything is skipped until Sync (FC-152)", async () => {
    const { exchange } = await connectAuthenticated();
    const failing = [
      requests.parse("select 1/0"),
      requests.bind(),
      requests.execute(),
      requests.parse("select 1"),
    ];
    expect(await exchange(...failing)).toBe("1 E22012");
    expect(await exchange(requests.query("select 1"), requests.execute())).toBe("");
    expect(await exchange(requests.sync(), requests.query("select 1"))).toBe("ZI T D C ZI");
  });

  it("an aborted transaction accepts only its end or a rollback to an earlier savepoint", async () => {
    const { exchange } = await connectAuthenticated();
    expect(await exchange(requests.query("begin; savepoint a"))).toBe("C C ZT");
    expect(await exchange(requests.query("select nosuch"))).toBe("E42703 ZE");
    expect(await exchange(requests.query("select 1"))).toBe("E25P02 ZE");
    expect(await exchange(requests.query("rollback to a; select 1"))).toBe("C T D C ZT");
    expect(await exchange(requests.query("select 1/0"))).toBe("E22012 ZE");
    expect(await exchange(requests.query("commit"))).toBe("C ZI");
  });

  it("a portal returns the requested number of rows, until its transaction ends", async () => {
    const { exchange } = await connectAuthenticated();
    const begun = [
      requests.parse(three),
      requests.bind(),
      requests.describe(),
      requests.execute(2),
    ];
    expect(await exchange(...begun, requests.execute(2), requests.sync())).toBe(
      "1 2 T D D s D C ZI",
    );
    expect(await exchange(requests.execute(), requests.sync())).toBe("E34000 ZI");
    expect(
      await exchange(
        requests.query("begin"),
        requests.bind("p"),
        requests.execute(1, "p"),
        requests.sync(),
      ),
    ).toBe("C ZT 2 D s ZT");
    expect(
      await exchange(requests.execute(0, "p"), requests.sync(), requests.query("commit")),
    ).toBe("D D C ZT C ZI");
  });

  it("a cursor returns the requested number of rows", async () => {
    const { exchange } = await connectAuthenticated();
    expect(await exchange(requests.query(`declare c cursor for ${three}`))).toBe("E25P01 ZI");
    expect(await exchange(requests.query(`begin; declare c cursor for ${three}`))).toBe("C C ZT");
    expect(await exchange(requests.query("fetch 2 from c"))).toBe("T D D C ZT");
    expect(await exchange(requests.query("fetch all from c; close c; commit"))).toBe(
      "T D C C C ZI",
    );
  });

  it("SQ-7 a long-idle transaction gets a newer snapshot, or fails if its isolation level forbids that", async () => {
    const { exchange, idle } = await connectAuthenticated();
    expect(await exchange(requests.query("begin; select 1"))).toBe("C T D C ZT");
    idle();
    expect(await exchange(requests.query("select 1; commit"))).toBe("T D C C ZI");
    await exchange(requests.query("begin isolation level repeatable read; select 1"));
    idle();
    expect(await exchange(requests.query("select 1"))).toBe("E25P03 ZE");
    expect(await exchange(requests.query("rollback; select 1"))).toBe("C T D C ZI");
  });

  it("SQ-7 a transaction fails after a restore replaces its data", async () => {
    const { exchange } = await connectAuthenticated();
    await exchange(requests.query("begin isolation level repeatable read; select 1"));
    fixture.host.release();
    expect(await exchange(requests.query("select 1"))).toBe("E40001 ZE");
    expect(await exchange(requests.query("rollback; select 1"))).toBe("C T D C ZI");
  });

  it("COPY sends rows as lines", async () => {
    const { stream, received } = await connectAuthenticated();
    const values = "values (1, 'a,b'), (2, null), (3, 'x\ty')";
    stream.push(requests.query(`copy (${values}) to stdout with (format csv, header)`));
    stream.push(requests.query(`copy (${values}) to stdout`));
    await settle();
    const lines = received.filter(({ type }) => type === "d").map(({ content }) => `${content}`);
    expect(lines.join("")).toBe('column1,column2\n1,"a,b"\n2,\n3,x\ty\n1\ta,b\n2\t\\N\n3\tx\\ty\n');
  });

  it("refuses an unsupported setting, and a rollback undoes SET", async () => {
    const { exchange, received, stream } = await connectAuthenticated();
    expect(await exchange(requests.query("set array_nulls = off"))).toBe("E0A000 ZI");
    expect(await exchange(requests.query("set nosuch = 1"))).toBe("E42704 ZI");
    expect(await exchange(requests.query("begin; set statement_timeout = '5s'; rollback"))).toBe(
      "C C C ZI",
    );
    stream.push(requests.query("show statement_timeout"));
    await settle();
    expect(`${received[1]?.content.subarray(6)}`).toBe("0");
  });
});

describe("slow and disconnected clients", () => {
  it("disconnects a client that stops reading", async () => {
    const { connection, clock, stopReading, stream } = await connectAuthenticated({
      sendBytes: 1_000,
    });
    stopReading();
    stream.push(requests.query("select repeat('x', 1000) from generate_series(1, 1000) n"));
    await settle();
    clock.nowMs = 59_000;
    connection.check(clock.nowMs);
    expect(connection.isClosed).toBe(false);
    clock.nowMs = 61_000;
    connection.check(clock.nowMs);
    expect(connection.isClosed).toBe(true);
  });

  it("stops reading while the input buffer is full", async () => {
    const { stream, stopReading } = await connectAuthenticated({
      sendBytes: 1_000,
      waitingBytesMax: 2_000,
    });
    stopReading();
    stream.push(requests.query("select repeat('x', 20000) from generate_series(1, 10) n"));
    await settle();
    stream.push(requests.query(`select '${"x".repeat(3_000)}'`));
    await settle();
    expect(stream.isPaused()).toBe(true);
  });

  it("a disconnect cancels the statement and releases its snapshot", async () => {
    const { connection, stopReading, stream } = await connectAuthenticated({ sendBytes: 1_000 });
    stopReading();
    stream.push(requests.query("select repeat('x', 1000) from generate_series(1, 1000) n"));
    await settle();
    const cursor = lastCursor();
    expect(fixture.host.next(cursor, 1)).toMatchObject({ value: { rows: 1 } });
    connection.close();
    await settle();
    expect(fixture.host.next(cursor, 1)).toMatchObject({ failed: { code: "34000" } });
  });

  it("an idle client receives an error at shutdown", async () => {
    const { connection, letters } = await connectAuthenticated();
    expect(connection.isIdle).toBe(true);
    connection.stop();
    await settle();
    expect(letters()).toBe("E57P01");
  });
});
