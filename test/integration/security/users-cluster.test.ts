import { mkdtempSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { logged, testDirectory } from "../../harness/access.ts";
import { HaPair } from "../../harness/ha-pair.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { type Nornicd, startNornicd } from "../../harness/nornicd.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { untilOk, untilWritable } from "../../harness/readiness.ts";
import { RegionsCluster } from "../../harness/regions-cluster.ts";
import { until } from "../../harness/until.ts";
import {
  ACCEPTED,
  ALL_PROTOCOLS,
  basic,
  boltDriver,
  REJECTED,
  signIn,
  sqlClient,
} from "../../harness/users.ts";
import { run } from "../../support/nornicctl.ts";

const IDS = ["n1", "n2", "n3"];
const ROOT_TOKEN = "token-of-root-0123456789";
const PASSWORD = "correct horse: Zürich";
const TOKENS = `admin root ${ROOT_TOKEN}\n`;

async function ctl({ url }: Nornicd, args: readonly string[], input = ""): Promise<string> {
  const env = { NORNICDB_ENDPOINT: url, NORNICDB_TOKEN: `root:${ROOT_TOKEN}` };
  const { exit, out, err } = await run(args, env, input);
  if (exit !== 0) throw new Error(err + out);
  return out;
}

const addUser = (node: Nornicd, name: string, role: string, password = PASSWORD) =>
  ctl(node, ["user", "add", name, "--role", role], `${password}\n`);

describe("a Raft cluster", { timeout: 120_000 }, () => {
  let cluster: RaftCluster;
  const tokensFile = (id: string) => path.join(cluster.directory, `${id}.tokens`);
  const start = (id: string) =>
    cluster.start(id, IDS, { NORNICDB_AUTH_TOKENS_FILE: tokensFile(id) });
  const followers = async () => {
    const leader = await cluster.leader();
    const others = cluster.running().filter((id) => id !== leader);
    return others.map((id) => cluster.node(id)) as [Nornicd, Nornicd];
  };

  beforeAll(async () => {
    cluster = await RaftCluster.make(
      mkdtempSync(path.join(tmpdir(), "users-")),
      IDS,
      ALL_PROTOCOLS,
    );
    for (const id of IDS) writeFileSync(tokensFile(id), TOKENS);
    await Promise.all(IDS.map(start));
  }, 120_000);
  afterAll(() => cluster.destroy());

  it("runs SQL that needs the newest format level as its first write", async () => {
    const { client } = await sqlClient(cluster.node(await cluster.leader()), "root", ROOT_TOKEN);
    await client.query("CREATE SEQUENCE first_write START 7");
  });

  it("signs in a user at once on the other nodes, over every protocol", async () => {
    const [one] = await followers();
    expect(await addUser(one, "ann", "write")).toBe("added ann; roles: write\n");
    for (const id of IDS) expect(await signIn(cluster.node(id), "ann", PASSWORD)).toEqual(ACCEPTED);
    expect(await signIn(one, "ann", "another password")).toEqual(REJECTED);
  });

  it.each([
    ["remove", "bob", []],
    ["suspend", "cat", []],
    ["role", "dan", ["read"]],
    ["password", "eve", []],
  ])("user %s closes the user's connections on another node", async (verb, name, rest) => {
    const [one, other] = await followers();
    await addUser(one, name, "write");
    const transaction = await (await boltDriver(other, name, PASSWORD))
      .session()
      .beginTransaction();
    await transaction.run("CREATE (:Uncommitted)");
    const sql = await sqlClient(other, name, PASSWORD);
    const bystander = await sqlClient(other, "ann", PASSWORD);
    const headers = basic(name, PASSWORD);
    const changes = await fetch(`${other.url}/changes?follow=true`, { headers });

    await ctl(one, ["user", verb, name, ...rest], "a new password");
    expect(await sql.error).toMatchObject({ code: "57P01" });
    expect(await changes.text()).toMatch(/"code":"UNAUTHENTICATED".*\n$/);
    await expect(transaction.commit()).rejects.toThrow();
    await bystander.client.query("SELECT 1");
    const write = await httpRequest(`${other.url}/nodes/${name}`, "PUT", {}, headers);
    expect(write.status).toBe(verb === "role" ? 403 : 401);
  });

  it("applies a granted role to connections that are open on another node", async () => {
    const [one, other] = await followers();
    await addUser(one, "fay", "read");
    const session = (await boltDriver(other, "fay", PASSWORD)).session();
    const { client } = await sqlClient(other, "fay", PASSWORD);
    await client.query("SET default_transaction_read_only = off");
    await expect(client.query("CREATE TABLE t (n int)")).rejects.toMatchObject({ code: "42501" });
    await expect(session.run("CREATE ()")).rejects.toThrow("role read");
    await ctl(one, ["user", "role", "fay", "--grant", "write"]);
    const headers = { authorization: `Basic ${Buffer.from(`fay:${PASSWORD}`).toString("base64")}` };
    await until(
      "the role applies",
      async () =>
        (await httpRequest(`${other.url}/whoami`, "GET", undefined, headers)).body.role === "write",
    );
    await client.query("CREATE TABLE t (n int)");
    await session.run("CREATE ()");
  });

  it("doctor names a node whose tokens file differs", async () => {
    const doctor = async () => {
      const env = {
        ...cluster.environment("n1", IDS),
        NORNICDB_HTTP_ADDR: new URL(cluster.node("n1").url).host,
        NORNICDB_TOKEN: ROOT_TOKEN,
      };
      const { findings } = JSON.parse((await run(["doctor", "--json"], env)).out);
      return findings.find(({ name }: { name: string }) => name === "credentials");
    };
    expect(await doctor()).toMatchObject({ status: "ok" });
    writeFileSync(tokensFile("n3"), `${TOKENS}read reports token-of-reports-0123456789\n`);
    cluster.node("n3").process.kill("SIGHUP");
    await logged(cluster.node("n3"), /"reloaded"/);
    expect(await doctor()).toMatchObject({
      status: "warn",
      detail: expect.stringContaining("of n3 "),
    });
  });

  it("keeps the users through a failover, and a reseed", async () => {
    const leader = await cluster.leader();
    await cluster.kill(leader);
    const next = cluster.node(await cluster.leader());
    await addUser(next, "gus", "read");
    for (const id of cluster.running())
      for (const name of ["ann", "gus"])
        expect(await signIn(cluster.node(id), name, PASSWORD)).toEqual(ACCEPTED);
    await start(leader);
    await untilWritable(cluster, leader);
    await ctl(next, ["reseed", leader]);
    await until("it accepts the user", async () => {
      const { http, bolt, sql } = await signIn(cluster.node(leader), "gus", PASSWORD);
      return http === 200 && bolt === "ok" && sql === "ok";
    });
    await ctl(next, ["verify"]);
  });

  it("restores the users from a snapshot that the role backup has saved", async () => {
    const node = cluster.node(await cluster.leader());
    await addUser(node, "vault", "backup");
    const [file, dataDir] = [path.join(testDirectory(), "snapshot"), testDirectory()];
    const env = { NORNICDB_ENDPOINT: node.url, NORNICDB_TOKEN: `vault:${PASSWORD}` };
    expect(await run(["snapshot", "save", file], env)).toMatchObject({ exit: 0 });
    expect((await run(["user", "list"], env)).err).toContain("FORBIDDEN");
    const restore = await run(["snapshot", "restore", file, "--data-dir", dataDir]);
    expect(restore.exit, restore.err).toBe(0);
    const environment = { ...ALL_PROTOCOLS, NORNICDB_AUTH: "rescue:another-password" };
    const restored = await startNornicd({ dataDir, environment });
    onTestFinished(async () => void (await restored.kill("SIGKILL")));
    expect(await signIn(restored, "ann", PASSWORD)).toEqual(ACCEPTED);
    for (const name of ["bob", "cat"])
      expect(await signIn(restored, name, PASSWORD)).toEqual(REJECTED);
  });

  it("has no password in any file or log", () => {
    const secrets = [0, 1, 2].map((skip) =>
      Buffer.from(PASSWORD).subarray(skip).toString("base64").slice(0, 16),
    );
    const files = readdirSync(cluster.directory, { recursive: true, encoding: "utf8" })
      .map((name) => path.join(cluster.directory, name))
      .filter((file) => statSync(file, { throwIfNoEntry: false })?.isFile());
    const texts = [
      ...files.map((file) => readFileSync(file, "utf8")),
      ...IDS.map((id) => cluster.log(id)),
    ];
    expect(texts.some((text) => text.includes("SCRAM-SHA-256$4096:"))).toBe(true);
    for (const secret of [PASSWORD, ...secrets])
      expect(texts.some((text) => text.includes(secret))).toBe(false);
  });
});

it("a pair keeps its users through a switchover", async () => {
  const environment = { ...ALL_PROTOCOLS, NORNICDB_AUTH: `root:${ROOT_TOKEN}` };
  const pair = await HaPair.make(testDirectory(), { environment });
  onTestFinished(() => pair.close());
  await Promise.all([pair.launch("a"), pair.launch("b")]);
  await untilWritable(pair, "b");
  await addUser(pair.node("b"), "ann", "read");
  expect(await signIn(pair.node("b"), "ann", PASSWORD)).toEqual(ACCEPTED);
  await untilOk(`${pair.node("b").url}/sync`);
  await ctl(pair.node("a"), ["switchover"]);
  await pair.kill("a");
  expect(await signIn(pair.node("b"), "ann", PASSWORD)).toEqual(ACCEPTED);
}, 120_000);

it("MR-55 users cross regions, and concurrent changes favour less access", async () => {
  const environment = { ...ALL_PROTOCOLS, NORNICDB_AUTH: `root:${ROOT_TOKEN}` };
  const regions = await RegionsCluster.make(testDirectory(), {
    nodes: { eu: 1, us: 1 },
    environment,
  });
  onTestFinished(() => regions.close());
  const [eu, us] = await Promise.all([regions.start("eu1"), regions.start("us1")]);
  const listed = (node: Nornicd) => ctl(node, ["user", "list"]);
  const converged = () =>
    until(
      "both regions list the same users",
      async () => (await listed(eu)) === (await listed(us)),
    );
  for (const region of ["eu", "us"]) await regions.leader(region);
  await addUser(eu, "ann", "write");
  await addUser(eu, "bob", "read");
  await converged();
  expect(await signIn(us, "ann", PASSWORD)).toEqual(ACCEPTED);
  const { error } = await sqlClient(us, "bob", PASSWORD);

  regions.cut();
  await ctl(eu, ["user", "remove", "bob"]);
  await ctl(eu, ["user", "password", "ann"], "set in Europe");
  await ctl(us, ["user", "role", "bob", "--grant", "admin"]);
  await ctl(us, ["user", "role", "ann", "read"]);
  regions.heal();
  await converged();
  expect(await error).toMatchObject({ code: "57P01" });
  expect(await listed(us)).toMatch(/^name .*\nann +read +active\nroot /);
  expect(await signIn(us, "ann", "set in Europe")).toEqual(ACCEPTED);
  expect(JSON.parse(await ctl(eu, ["conflicts", "list", "--json"])).conflicts).toEqual([]);
}, 120_000);
