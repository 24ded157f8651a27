import { createHash } from "node:crypto";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import path from "node:path";
import neo4j from "neo4j-driver";
import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { WebSocket } from "ws";
import { MessageWriter } from "../../../pkg/storage/values/index.ts";
import {
  logged,
  type ServingNode,
  send,
  startServingNode,
  testDirectory,
} from "../../harness/access.ts";

const TX = "/db/neo4j/query/v2/tx";
const tokenOf = (name: string) => `token-of-${name}-0123456789`;

async function reload(node: ServingNode, file: string, text: string): Promise<void> {
  const from = node.log().length;
  writeFileSync(file, text);
  node.process.kill("SIGHUP");
  await logged(node, /"reloaded"/, from);
}

async function connectSql(node: ServingNode, user: string, password: string) {
  const client = new pg.Client({
    host: "127.0.0.1",
    port: Number(new URL(node.sql).port),
    user,
    password,
  });
  const error = new Promise((resolve) => client.on("error", resolve));
  await client.connect();
  onTestFinished(() => client.end());
  return { client, error };
}

/** Opens every kind of long-lived access with one credential. Each transaction has written. */
async function openEverything(node: ServingNode, user: string, password: string) {
  const headers = { authorization: `Basic ${btoa(`${user}:${password}`)}` };
  const driver = neo4j.driver(node.bolt, neo4j.auth.basic(user, password));
  onTestFinished(() => driver.close());
  const boltTx = await driver.session().beginTransaction();
  await boltTx.run("CREATE (:Open {user: $user})", { user });

  const boltSocket = new WebSocket(node.bolt.replace("bolt:", "ws:"));
  await once(boltSocket, "open");
  boltSocket.send(Buffer.from("6060b01700000404".padEnd(40, "0"), "hex"));
  await once(boltSocket, "message");
  const hello = new MessageWriter({ elementIds: false, utc: false });
  const fields = { scheme: "basic", principal: user, credentials: password };
  hello.message(0x01, [new Map(Object.entries(fields))]);
  boltSocket.send(hello.take());
  await once(boltSocket, "message");

  const sqlTx = await connectSql(node, user, password);
  await sqlTx.client.query("CREATE TABLE IF NOT EXISTS t (name text PRIMARY KEY)");
  await sqlTx.client.query(`BEGIN; INSERT INTO t VALUES ('${user}')`);
  const sqlListen = await connectSql(node, user, password);
  await sqlListen.client.query("LISTEN news");

  const changes = await fetch(`${node.url}/changes?follow=true`, { headers });
  const events = new WebSocket(`${node.url.replace("http:", "ws:")}/events`, { headers });
  await once(events, "message");
  const body = JSON.stringify({ statement: "CREATE (:Open {user: $user})", parameters: { user } });
  const { id } = JSON.parse((await send("POST", node.url + TX, body, headers)).text).transaction;

  // The server sends 100 Continue when it has read the headers; the body follows the reload.
  const upload = request(`${node.url}/nodes/${user}`, {
    method: "PUT",
    headers: { ...headers, "content-type": "application/json", expect: "100-continue" },
  });
  await once(upload, "continue");
  const finishUpload = async () => (await once(upload.end("{}"), "response"))[0].statusCode;
  const closed = { bolt: once(boltSocket, "close"), events: once(events, "close") };

  return {
    /** @param authorization - valid credentials with the same name, if there are any */
    async expectEnded(authorization = headers.authorization) {
      await expect(boltTx.commit()).rejects.toThrow();
      await closed.bolt;
      for (const { error } of [sqlTx, sqlListen])
        expect(await error).toMatchObject({ code: "57P01", severity: "FATAL" });
      expect(await changes.text()).toMatch(/"code":"UNAUTHENTICATED".*\n$/);
      expect((await closed.events)[0]).toBe(1008);
      expect(await finishUpload()).toBe(401);
      const commit = await send("POST", `${node.url}${TX}/${id}/commit`, "{}", { authorization });
      expect([401, 404]).toContain(commit.status);
    },
    async expectOpen() {
      await boltTx.commit();
      await sqlTx.client.query("COMMIT");
      await sqlListen.client.query("SELECT 1");
      expect((await send("POST", `${node.url}${TX}/${id}/commit`, "{}", headers)).status).toBe(202);
      expect(await finishUpload()).toBe(201);
      let seen = "";
      for await (const chunk of changes.body ?? []) {
        seen += Buffer.from(chunk).toString();
        if (seen.includes(`"id":"${user}"`)) break;
      }
      expect(seen).toContain(`"id":"${user}"`);
      expect([boltSocket.readyState, events.readyState]).toEqual([WebSocket.OPEN, WebSocket.OPEN]);
    },
  };
}

it("a reload ends the access of removed, changed and demoted tokens, and no other", async () => {
  const file = path.join(testDirectory(), "tokens");
  const names = ["removed", "changed", "demoted", "kept", "promoted"];
  writeFileSync(file, names.map((name) => `write ${name} ${tokenOf(name)}\n`).join(""));
  const node = await startServingNode({ NORNICDB_AUTH_TOKENS_FILE: file });
  const open = [];
  for (const name of names) open.push(await openEverything(node, name, tokenOf(name)));
  const [removed, changed, demoted, kept, promoted] = open;
  const hashed = createHash("sha256").update(tokenOf("kept")).digest("hex");
  const lines = [
    `write changed ${tokenOf("other")}`,
    `read demoted ${tokenOf("demoted")}`,
    `write kept sha256:${hashed}`,
    `admin promoted ${tokenOf("promoted")}`,
  ];
  await reload(node, file, lines.join("\n"));
  await removed?.expectEnded();
  await changed?.expectEnded(`Bearer ${tokenOf("other")}`);
  await demoted?.expectEnded();
  await kept?.expectOpen();
  await promoted?.expectOpen();
  const { client } = await connectSql(node, "kept", tokenOf("kept"));
  const column = async (sql: string) => (await client.query(sql)).rows.map(({ name }) => name);
  expect(await column("SELECT name FROM t ORDER BY 1")).toEqual(["kept", "promoted"]);
  const body = '{"statement":"MATCH (n:Open) RETURN DISTINCT n.user AS user ORDER BY user"}';
  const authorization = `Bearer ${tokenOf("kept")}`;
  const { text } = await send("POST", `${node.url}/query`, body, { authorization });
  expect(JSON.parse(text).rows).toEqual([["kept"], ["promoted"]]);
});

it("CF-24 a token is valid only while the file has its line, and an invalid file adds none", async () => {
  const file = path.join(testDirectory(), "tokens");
  const line = (name: string, role = "write") => `${role} ${name} ${tokenOf(name)}\n`;
  const names = ["kept", "shortened", "removed", "mistyped", "added"];
  const valid = names
    .slice(0, -1)
    .map((name) => line(name))
    .join("");
  writeFileSync(file, valid);
  const node = await startServingNode({ NORNICDB_AUTH_TOKENS_FILE: file });
  const statusOf = async (name: string) => {
    const headers = { authorization: `Bearer ${tokenOf(name)}` };
    return (await send("GET", `${node.url}/whoami`, undefined, headers)).status;
  };
  const [kept, removed] = await Promise.all(
    ["kept", "removed"].map((name) => connectSql(node, name, tokenOf(name))),
  );
  const invalid = ["write shortened 8-chars.\n", line("mistyped", "wirte")];
  writeFileSync(file, [...invalid, line("kept"), line("added")].join(""));
  node.process.kill("SIGHUP");
  await logged(node, /"reload_failed"/);
  expect(await Promise.all(names.map(statusOf))).toEqual([200, 401, 401, 401, 401]);
  expect(await removed.error).toMatchObject({ code: "57P01" });
  await expect(connectSql(node, "removed", tokenOf("removed"))).rejects.toThrow("wrong");
  await kept.client.query("SELECT 1");

  rmSync(file);
  expect(await kept.error).toMatchObject({ code: "57P01" });
  expect((await send("GET", `${node.url}/whoami`)).status).toBe(401);
  writeFileSync(file, valid);
  await logged(node, /"reloaded"/);
  expect(await Promise.all(names.map(statusOf))).toEqual([200, 200, 200, 200, 401]);
}, 60_000);

it("a reload that turns authentication on, or changes the password, ends earlier access", async () => {
  const file = path.join(testDirectory(), "nornicd.yaml");
  writeFileSync(file, "auth: none\n");
  const node = await startServingNode({}, ["--config", file]);
  const anonymous = await openEverything(node, "anonymous", "unused");
  await reload(node, file, "auth: ada:first\n");
  await anonymous.expectEnded();
  const first = await openEverything(node, "ada", "first");
  await reload(node, file, "auth: ada:second\n");
  await first.expectEnded(`Basic ${btoa("ada:second")}`);
  const second = await openEverything(node, "ada", "second");
  await reload(node, file, "auth: ada:second\n");
  await second.expectOpen();
});

it("a revocation aborts running statements and says why", async () => {
  const file = path.join(testDirectory(), "tokens");
  writeFileSync(file, `write ada ${tokenOf("ada")}\n`);
  const node = await startServingNode({ NORNICDB_AUTH_TOKENS_FILE: file });
  const headers = { authorization: `Bearer ${tokenOf("ada")}` };
  const driver = neo4j.driver(node.bolt, neo4j.auth.bearer(tokenOf("ada")));
  onTestFinished(() => driver.close());
  const statement = "UNWIND range(1, 100000) AS a UNWIND range(1, 100000) AS b RETURN a, b";
  const stream = await fetch(`${node.url}/query`, {
    method: "POST",
    headers: { ...headers, "content-type": "application/json", accept: "application/x-ndjson" },
    body: JSON.stringify({ statement }),
  });
  const boltError = await new Promise<{ error: Promise<unknown> }>((started) => {
    const error: Promise<unknown> = new Promise((onError) =>
      driver
        .session()
        .run(statement)
        .subscribe({ onNext: () => started({ error }), onError }),
    );
  });
  await reload(node, file, `write bob ${tokenOf("bob")}\n`);
  expect((await stream.text()).slice(-500)).toContain('"code":"UNAUTHENTICATED"');
  expect(await boltError.error).toMatchObject({
    code: "Neo.ClientError.Security.Unauthorized",
    message: expect.stringContaining("revoked"),
  });
});
