import { once } from "node:events";
import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { WebSocket } from "ws";
import { MessageWriter, type Value } from "../../../pkg/storage/values/index.ts";
import { send, startServingNode } from "../../harness/access.ts";
import { openGraph } from "../../harness/library.ts";

const API = "/db/neo4j/query/v2";
const statement = "CREATE (:M)";

it("HTTP applies or rejects every field that restricts a request", async () => {
  const node = await startServingNode();
  const post = async (path: string, body: object, headers = {}) => {
    const { status, text } = await send("POST", node.url + path, JSON.stringify(body), headers);
    return { status, text, id: JSON.parse(text).transaction?.id as string };
  };
  const restrictions: [object, RegExp][] = [
    [{ accessMode: "Read" }, /AccessMode/],
    [{ accessMode: "read" }, /AccessMode/],
    [{ mode: "READ" }, /AccessMode/],
    [{ access_mode: "Read", mode: "write" }, /AccessMode/],
    [{ readOnly: true }, /AccessMode/],
    [{ accessMode: "ReadOnly" }, /accessMode: must be/],
    [{ mode: 0 }, /mode: must be/],
    [{ impersonatedUser: "reader" }, /impersonation is not supported/],
  ];
  for (const [fields, error] of restrictions) {
    const open = async () => `${API}/tx/${(await post(`${API}/tx`, {})).id}`;
    for (const path of ["/query", API, `${API}/tx`, await open(), `${await open()}/commit`])
      expect((await post(path, { statement, ...fields })).text, path).toMatch(error);
  }
  expect((await post(API, { statement }, { "access-mode": "READ" })).text).toMatch(/AccessMode/);
  const reading = await post(`${API}/tx`, { accessMode: "Read" });
  const path = `${API}/tx/${reading.id}`;
  expect((await post(path, { statement: "RETURN 1", accessMode: "Read" })).status).toBe(202);
  expect((await post(`${path}/commit`, { statement })).text).toMatch(/AccessMode/);
  expect(JSON.parse((await send("GET", `${node.url}/counts`)).text).nodes).toBe(0);
  const write = { statement, accessMode: "Write", impersonatedUser: null };
  expect((await post(API, write)).status).toBe(202);
});

it("Bolt applies or rejects mode and imp_user", async () => {
  const node = await startServingNode();
  const map = (fields: Record<string, Value>) => new Map(Object.entries(fields));
  const run = (extra: Record<string, Value>) => [0x10, [statement, map({}), map(extra)]] as const;
  const begin = [0x11, [map({})]] as const;
  /** Sends the requests over Bolt 4.4, and waits for the expected failure. */
  const expectFailure = async (
    requests: readonly (readonly [number, readonly Value[]])[],
    error: string,
  ) => {
    const socket = new WebSocket(node.bolt.replace("bolt:", "ws:"));
    let received = "";
    socket.on("message", (bytes: Buffer) => {
      received += bytes.toString("latin1");
    });
    await once(socket, "open");
    const writer = new MessageWriter({ elementIds: false, utc: false });
    writer.message(0x01, [map({ scheme: "none" })]);
    for (const [tag, fields] of requests) writer.message(tag, fields);
    socket.send(Buffer.from("6060b01700000404".padEnd(40, "0"), "hex"));
    socket.send(writer.take());
    await expect.poll(() => received, { timeout: 20_000 }).toContain(error);
    socket.terminate();
  };
  await expectFailure([run({ mode: "READ" })], "AccessMode");
  await expectFailure([run({ mode: "ro" })], "mode must be");
  await expectFailure([begin, run({ mode: "r" })], "send it with BEGIN");
  await expectFailure([begin, run({ imp_user: "reader" })], "impersonation");
  expect(JSON.parse((await send("GET", `${node.url}/counts`)).text).nodes).toBe(0);
});

it("SQL rejects a change of the session's user", async () => {
  const node = await startServingNode();
  const client = new pg.Client(node.sql.replace("//", "//ada@"));
  await client.connect();
  onTestFinished(() => client.end());
  const change = client.query("SET session_authorization = 'reader'");
  await expect(change).rejects.toMatchObject({ code: "42501" });
  await client.query("SET session_authorization = 'ada'");
  await client.query("RESET SESSION AUTHORIZATION");
});

it("the library applies or rejects options that restrict a query", async () => {
  const graph = await openGraph();
  onTestFinished(() => graph.close());
  const restrictions: object[] = [{ readonly: true }, { mode: "Read" }, { impersonatedUser: "a" }];
  for (const options of restrictions) {
    await expect(graph.query(statement, {}, options)).rejects.toThrow(/read|impersonation/i);
    await expect(graph.stream(statement, {}, options).next()).rejects.toThrow();
    await expect(graph.transaction((tx) => tx.query(statement), options)).rejects.toThrow();
  }
  expect(await graph.count()).toBe(0);
});
