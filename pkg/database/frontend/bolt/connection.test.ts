import { describe, expect, it } from "vitest";
import {
  bytesOf,
  HANDSHAKE,
  MANIFEST_CHOICE,
  openConnection,
  type Step,
  settle,
} from "../../../../test/support/bolt/bare-connection.ts";
import type { BoltLimits } from "./limits.ts";
import { negotiateVersion } from "./versions.ts";

async function connectAuthenticated(limits: Partial<BoltLimits> = {}) {
  const peer = openConnection(limits);
  peer.stream.push(Buffer.concat([HANDSHAKE, MANIFEST_CHOICE, bytesOf("hello", "logon")]));
  await settle();
  expect(peer.received.splice(0)).toEqual(["SUCCESS", "SUCCESS"]);
  const exchange = async (...steps: readonly Step[]) => {
    peer.stream.push(bytesOf(...steps));
    await settle();
    return peer.received.splice(0).join(" ");
  };
  return { ...peer, exchange };
}

describe("handshake and framing", () => {
  it("accepts input one byte at a time", async () => {
    const { stream, received } = openConnection();
    const all = Buffer.concat([
      HANDSHAKE,
      MANIFEST_CHOICE,
      bytesOf("hello", "logon", "run", "pull"),
    ]);
    for (const byte of all) stream.push(Buffer.of(byte));
    await settle();
    expect(received).toEqual(["SUCCESS", "SUCCESS", "SUCCESS", "RECORD", "SUCCESS"]);
  });

  it.each([
    ["00000805 00000000 00000000 00000000", "00000805"],
    ["00080805 00020404 00000000 00000000", "00000805"],
    ["00000505 00000404 00000000 00000000", "00000404"],
    ["00050505 00000000 00000000 00000000", "00000405"],
    // As Java and Go send it with 5.7, .NET with 5.2, and JavaScript, Python and Java with 5.8.
    ["00070705 00020404 00000104 00000003", "00000705"],
    ["00020205 00020404 00000104 00000003", "00000205"],
    ["000001ff 00080805 00020404 00000003", "000001ff0300020805000404050000040400"],
    ["00000001 00000003 00000006 00000000", "00000000"],
  ])("for the proposals %s it negotiates %s", (proposals, response) => {
    expect(
      negotiateVersion(Buffer.from(proposals.replaceAll(" ", ""), "hex")).response.toString("hex"),
    ).toBe(response);
  });

  it("closes a connection that does not speak Bolt", async () => {
    const { stream, connection } = openConnection();
    stream.push(Buffer.from("hello there"));
    await settle();
    expect(connection.isClosed).toBe(true);
  });
});

describe("requests", () => {
  it("BO-14 ignores all requests after a failure until RESET", async () => {
    const { exchange } = await connectAuthenticated();
    expect(await exchange("commit", "run", "pull")).toBe("FAILURE IGNORED IGNORED");
    expect(await exchange("reset", "run", "discard")).toBe("SUCCESS SUCCESS SUCCESS");
  });

  it("RESET cancels the request in flight, and queued requests are ignored", async () => {
    const { exchange, session } = await connectAuthenticated();
    expect(await exchange("begin", "endless")).toBe("SUCCESS");
    expect(await exchange("pull", "commit")).toBe("");
    expect(await exchange("reset", "run", "pull")).toBe(
      "FAILURE IGNORED IGNORED SUCCESS SUCCESS RECORD SUCCESS",
    );
    expect(session.resets).toBeGreaterThan(0);
  });

  it("pulling a result that RESET discarded succeeds with no rows", async () => {
    const { exchange } = await connectAuthenticated();
    await exchange("run");
    expect(await exchange("reset", "pull", "begin", "run", "pull")).toBe(
      "SUCCESS SUCCESS SUCCESS SUCCESS RECORD SUCCESS",
    );
    expect(await exchange("rollback", "pull")).toBe("SUCCESS FAILURE");
  });

  it.each([
    ["begin begin", "SUCCESS FAILURE"],
    ["run run", "SUCCESS FAILURE"],
    ["begin run run pull rollback run", "SUCCESS SUCCESS SUCCESS RECORD SUCCESS SUCCESS SUCCESS"],
    ["pull", "FAILURE"],
    ["rollback", "FAILURE"],
    ["hello", "FAILURE"],
    ["logon", "FAILURE"],
    ["begin logoff", "SUCCESS FAILURE"],
    ["logoff logon run", "SUCCESS SUCCESS SUCCESS"],
    ["route run discard route", "SUCCESS SUCCESS SUCCESS SUCCESS"],
  ])("the requests %s get the responses %s", async (steps, answers) => {
    const { exchange } = await connectAuthenticated();
    expect(await exchange(...(steps.split(" ") as Step[]))).toBe(answers);
  });

  it("a request before authentication fails and closes the connection", async () => {
    const { stream, received } = openConnection();
    stream.push(Buffer.concat([HANDSHAKE, MANIFEST_CHOICE, bytesOf("hello", "run", "logon")]));
    await settle();
    expect(received).toEqual(["SUCCESS", "FAILURE"]);
    expect(stream.writableEnded).toBe(true);
  });
});

describe("limits", () => {
  it("drops an oversized message and keeps the connection open", async () => {
    const { exchange } = await connectAuthenticated({ messageBytesMax: 4096 });
    expect(await exchange("large")).toBe("FAILURE");
    expect(await exchange("reset", "run")).toBe("SUCCESS SUCCESS");
  });

  it("stops reading while the request queue is full", async () => {
    const { exchange, stream, session } = await connectAuthenticated({ waitingMessagesMax: 4 });
    await exchange("begin", "endless", "pull", "pull", "pull", "pull");
    expect(stream.isPaused()).toBe(true);
    stream.push(bytesOf("reset"));
    await session.reset();
    await settle();
    expect(stream.isPaused()).toBe(false);
    expect(await exchange("run")).toBe("FAILURE IGNORED IGNORED IGNORED IGNORED SUCCESS SUCCESS");
  });

  it("enforces the authentication, idle and send timeouts", async () => {
    const late = openConnection({ authTimeoutMs: 10 });
    late.connection.check(10);
    expect(late.connection.isClosed).toBe(false);
    late.connection.check(11);
    expect(late.connection.isClosed).toBe(true);

    const silent = await connectAuthenticated({ idleTimeoutMs: 100, stallTimeoutMs: 10 });
    silent.connection.check(100);
    expect(silent.connection.isClosed).toBe(false);
    silent.connection.check(101);
    expect(silent.connection.isClosed).toBe(true);

    const stuck = await connectAuthenticated({ stallTimeoutMs: 10, sendBytes: 1 });
    stuck.stopReading();
    await stuck.exchange(...Array<Step[]>(3000).fill(["run", "pull"]).flat());
    stuck.connection.check(10);
    expect(stuck.connection.isClosed).toBe(false);
    stuck.connection.check(11);
    expect(stuck.connection.isClosed).toBe(true);
  });

  it("sends keep-alives during a long request", async () => {
    const { exchange, connection, received, clock, session } = await connectAuthenticated({
      keepAliveMs: 10,
    });
    expect(await exchange("endless")).toBe("");
    for (clock.nowMs = 1; clock.nowMs <= 25; clock.nowMs += 1) connection.check(clock.nowMs);
    await session.reset();
    await settle();
    connection.check(100);
    expect(received).toEqual(["(alive)", "(alive)", "FAILURE"]);
  });
});
