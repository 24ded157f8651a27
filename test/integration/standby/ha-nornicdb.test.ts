import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { HaPair } from "../../harness/ha-pair.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { NornicdbPeer } from "../../harness/peers/nornicdb-peer.ts";
import { until } from "../../harness/until.ts";

let folder: string;
let pair: HaPair;
let peer: NornicdbPeer;

beforeEach(async () => {
  folder = mkdtempSync(path.join(tmpdir(), "ha-nornicdb-"));
  // A NornicDB peer makes none of the promises that the `consistency` policy needs without an
  // arbiter.
  const environment = {
    NORNICDB_CLUSTER_HA_SYNC_MODE: "async",
    NORNICDB_CLUSTER_HA_PARTITION_POLICY: "availability",
  };
  pair = await HaPair.make(folder, { environment });
  peer = new NornicdbPeer("theirs");
});
afterEach(async () => {
  await peer.close();
  await pair.close();
  rmSync(folder, { recursive: true });
});

/** A WAL entry in the NornicDB peer's format. */
function entry(position: number, id: string, properties: object = { at: position }) {
  const node = JSON.stringify({ id, labels: ["N"], properties });
  return {
    Position: position,
    Timestamp: 0,
    Command: {
      Type: 1,
      Data: Buffer.from(node).toString("base64"),
      Timestamp: "2026-01-02T03:04:05Z",
      RequestID: `req-${position}`,
    },
  };
}

const has = async (id: string) => pair.has("b", id);

describe("a NornicDB node that speaks only codes 5 to 12, without correlation ids", () => {
  it("HB-40 as standby, receives every write in order, and no message that it cannot decode", async () => {
    await peer.listen(pair.port("b"));
    await pair.start("a", "primary");
    await until("the primary has heard it", async () => peer.seen.includes(7));
    await pair.leads("a");
    const ids = Array.from({ length: 40 }, (_, n) => `x${n}`);
    for (const id of ids) {
      const url = `${pair.node("a").url}/nodes/${id}`;
      const answer = await httpRequest(url, "PUT", {}, { "idempotency-key": `key-${id}` });
      expect(answer.status, answer.text).toBe(201);
    }
    await until("it has all", async () => peer.entries.at(-1)?.requestId === "key-x39");
    const commands = peer.entries.filter(({ requestId }) => requestId !== null);
    expect(commands.map(({ requestId }) => requestId)).toEqual(ids.map((id) => `key-${id}`));
    const positions = peer.entries.map(({ position }) => position);
    expect(positions).toEqual(positions.map((_, at) => at + (positions[0] as number)));
    expect(peer.violations).toEqual([]);
    await until("its word is counted", async () => {
      return (await pair.health("a")).peers[0].lag === 0;
    });
  });

  it("HB-40 as primary, gets a response with the true position to every request (FC-089, FC-094)", async () => {
    await pair.start("b", "standby");
    await peer.dial(pair.port("b"));
    expect(await peer.heartbeat(0)).toMatchObject({ Role: "standby", WALPosition: 0, Lag: 0 });
    const batch = [entry(1, "n1"), entry(2, "n2"), entry(3, "n3")];
    expect(await peer.request(5, batch)).toMatchObject({ ReceivedPosition: 3 });
    await until("they are durable", async () => (await peer.heartbeat(3)).WALPosition === 3);
    expect(await peer.request(5, batch)).toMatchObject({ AckedPosition: 3, ReceivedPosition: 3 });
    expect(await peer.request(5, null)).toMatchObject({ AckedPosition: 3 });
    expect(await peer.request(5, [entry(9, "gap")])).toMatchObject({ ReceivedPosition: 3 });
    expect(
      await peer.request(5, [entry(4, "n4"), { ...entry(5, ""), Command: null }]),
    ).toMatchObject({
      ReceivedPosition: 5,
    });
    expect(await peer.heartbeat(9)).toMatchObject({ Role: "standby", WALPosition: 5, Lag: 4 });
    for (const id of ["n1", "n2", "n3", "n4"]) await until(`${id} is there`, () => has(id));
    expect(await has("gap")).toBe(false);
    await peer.heartbeat(5);
    const read = await httpRequest(`${pair.node("b").url}/nodes/n1`);
    expect(read.status).toBe(503);
    expect(read.text).toMatch(/cannot confirm a read.*READ_CONSISTENCY=ONE/s);
    expect((await httpRequest(`${pair.node("b").url}/read-only`)).status).toBe(503);
    expect(await peer.request(11, { Reason: "manual_failover" })).toEqual({ Ready: false });
    const fence = { Reason: "standby_promotion", RequestID: "fence-1767193757123456789" };
    expect(await peer.request(9, fence)).toEqual({ Fenced: true });
    expect(await pair.health("b")).toMatchObject({ role: "standby", in_sync: false });
  });

  it("HB-41 as primary, has every property stored that a standalone node would store", async () => {
    await pair.start("b", "standby");
    await peer.dial(pair.port("b"));
    await peer.heartbeat(0);
    const all = [{ $ref: "x", m: [{ $date: "y" }] }, { a: 1e20 }, { m: { constructor: 1 } }];
    await peer.request(
      5,
      all.map((properties, at) => entry(at + 1, `n${at}`, properties)),
    );
    await peer.heartbeat(3);
    await until("the last one is there", () => has("n2"));
    const { url } = pair.node("b");
    for (const [at, properties] of all.entries()) {
      const { body } = await httpRequest(`${url}/nodes/n${at}?consistency=ONE`);
      expect(body.properties).toEqual(properties);
    }
    expect((await pair.health("b")).history.inactive).toEqual([]);
  });

  it("HB-40 cannot fence the primary, because its fence request could be a replay (FC-089)", async () => {
    await peer.listen(pair.port("b"));
    await pair.start("a", "primary");
    await pair.leads("a");
    await peer.dial(pair.port("a"));
    expect(await peer.request(9, { Reason: "standby_promotion", RequestID: "f" })).toEqual({
      Fenced: false,
    });
    expect(await peer.heartbeat(50)).toMatchObject({ Role: "primary" });
    expect(await peer.request(11, { Reason: "" })).toEqual({ Ready: true });
    expect((await pair.write("a", "still")).status).toBe(201);
  });
});
