import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import neo4j from "neo4j-driver";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import { HaPair } from "../../harness/ha-pair.ts";
import { type HttpResponse, httpRequest } from "../../harness/http-request.ts";
import { forcePromotion } from "../../harness/promotion.ts";
import { until } from "../../harness/until.ts";
import { runNornicctl } from "../../support/nornicctl.ts";

const folder = mkdtempSync(path.join(tmpdir(), "ha-lost-history-"));
const INCREMENTS = 3;
let pair: HaPair;
let ports: Readonly<Record<string, { readonly bolt?: number; readonly sql?: number }>>;

interface Change {
  readonly index: number;
  readonly bookmark: string;
}

const http = (at: string, route: string, method?: string, body?: unknown, headers = {}) =>
  httpRequest(`${pair.node(at).url}${route}`, method, body, headers);
const put = (at: string, id: string, properties: object, headers = {}) =>
  http(at, `/nodes/${id}`, "PUT", { labels: ["Item"], properties }, headers);
const ifMatch = ({ headers }: HttpResponse) => ({ "if-match": headers.get("etag") as string });
const changesAfter = (at: string, after: string | number) =>
  http(at, `/changes?follow=false&after=${after}`);
const changesOf = ({ text }: HttpResponse): Change[] =>
  text.split("\n").flatMap((line) => (line === "" ? [] : JSON.parse(line)));
const nornicctl = (at: string, ...args: string[]) =>
  runNornicctl(["--endpoint", pair.node(at).url, ...args]);

async function cypher(at: string, text: string, bookmarks: string[] = []) {
  const url = `bolt://127.0.0.1:${ports[at]?.bolt}`;
  const driver = neo4j.driver(url, undefined, { disableLosslessIntegers: true });
  const session = driver.session({ bookmarks });
  try {
    const { records } = await session.run(text);
    return { value: records[0]?.get(0), bookmarks: session.lastBookmarks() };
  } finally {
    await driver.close();
  }
}

async function sql(at: string, text: string) {
  const client = new pg.Client({ host: "127.0.0.1", port: ports[at]?.sql, user: "test" });
  await client.connect();
  try {
    return (await client.query(text)).rows;
  } finally {
    await client.end();
  }
}

/**
 * The response, change and bookmarks that clients hold, for replicated entries and for entries that
 * only `a` had.
 */
let kept: { put: HttpResponse; change: Change; bookmarks: string[] };
let lost: { put: HttpResponse; change: Change; bookmarks: string[] };

async function held(written: HttpResponse) {
  const { bookmarks } = await cypher("a", "CREATE (:Event)");
  return {
    put: written,
    bookmarks,
    change: changesOf(await changesAfter("a", 0)).at(-1) as Change,
  };
}

beforeAll(async () => {
  const [aBolt, aSql, bBolt, bSql] = (await freePorts(4)) as [number, number, number, number];
  ports = { a: { bolt: aBolt, sql: aSql }, b: { bolt: bBolt, sql: bSql } };
  const frontEnds = (id: string) => ({
    NORNICDB_BOLT_ENABLED: "true",
    NORNICDB_BOLT_ADDR: `127.0.0.1:${ports[id]?.bolt}`,
    NORNICDB_SQL_ENABLED: "true",
    NORNICDB_SQL_ADDR: `127.0.0.1:${ports[id]?.sql}`,
  });
  pair = await HaPair.make(folder, {
    witness: true,
    environment: { NORNICDB_CLUSTER_HA_SYNC_MODE: "async" },
    more: (id) => (id === "w" ? {} : frontEnds(id)),
  });
  await pair.startBoth();
  await pair.leads("a");
  await sql("a", "CREATE TABLE counters (id integer PRIMARY KEY, n integer)");
  await sql("a", "INSERT INTO counters VALUES (1, 0)");
  await cypher("a", "CREATE (:Counter {id: 'quiet', n: 0}), (:Counter {id: 'contended', n: 0})");
  kept = await held(await put("a", "kept", { n: 0 }));
  await http("a", "/nodes/barrier?durability=persisted", "PUT", {});
  await pair.kill("b");

  for (let round = 1; round <= INCREMENTS; round += 1) {
    await cypher("a", "MATCH (c:Counter {id: 'quiet'}) SET c.n = c.n + 1");
    await cypher("a", "MATCH (c:Counter {id: 'contended'}) SET c.n = c.n + 1");
    await sql("a", "UPDATE counters SET n = n + 1 WHERE id = 1");
  }
  await sql("a", "INSERT INTO counters VALUES (2, 10)");
  await sql("a", "UPDATE counters SET n = n + 1");
  const first = await put("a", "same", { n: 1 });
  await put("a", "same", { n: 2 }, ifMatch(first));
  lost = await held(await put("a", "x", { by: "a" }));
  await pair.kill("a");

  await pair.start("b", "standby");
  await forcePromotion((...args) => nornicctl("b", ...args));
  await pair.leads("b");
}, 180_000);

afterAll(async () => {
  await pair.close();
  rmSync(folder, { recursive: true });
});

describe("after a failover that lost acknowledged writes", () => {
  it("HA-40 a lost version matches no later write, and surviving versions still match", async () => {
    for (let version = 0; version < lost.put.body.version;) {
      version = (await put("b", "x", { by: "b", after: version })).body.version;
    }
    expect((await put("b", "x", { by: "stale" }, ifMatch(lost.put))).status).toBe(412);
    const guarded = { op: "put_node", id: "x", if: { version: lost.put.body.version } };
    const { body } = await http("b", "/commands", "POST", { commands: [guarded] });
    expect(body.code).toBe("VERSION_MISMATCH");
    const current = await http("b", "/nodes/x");
    expect((await put("b", "x", { by: "b" }, ifMatch(current))).status).toBe(200);
    expect((await put("b", "kept", { n: 1 }, ifMatch(kept.put))).status).toBe(200);
  });

  async function expectBookmarksJudged(at: string): Promise<void> {
    // Later than any index that the new primary has skipped.
    const farBeyond = lost.bookmarks[0]?.replace(/:\w+:/, ":zzzzz:") as string;
    for (const after of [lost.change.bookmark, lost.change.index, ...lost.bookmarks, farBeyond]) {
      const { status, body } = await changesAfter(at, after);
      expect([after, status, body?.code]).toEqual([after, 410, "COMPACTED"]);
    }
    const lastEventId = { "last-event-id": String(lost.change.index) };
    expect((await http(at, "/changes", "GET", undefined, lastEventId)).status).toBe(410);
    for (const bookmark of [...lost.bookmarks, farBeyond]) {
      const { status, body } = await http(at, `/nodes/kept?after=${bookmark}`);
      expect([status, body.code, body.field]).toEqual([400, "INVALID", "after"]);
      await expect(cypher(at, "RETURN 1", [bookmark])).rejects.toMatchObject({
        code: "Neo.ClientError.Transaction.InvalidBookmark",
      });
    }

    const all = changesOf(await changesAfter(at, kept.change.bookmark));
    expect(all.length).toBeGreaterThan(2);
    for (const after of [kept.change.index, ...kept.bookmarks]) {
      expect(changesOf(await changesAfter(at, after))).toEqual(all);
    }
    const { bookmark, index } = all.at(-2) as Change;
    for (const after of [bookmark, index]) {
      expect(changesOf(await changesAfter(at, after))).toEqual(all.slice(-1));
    }
    for (const valid of [...kept.bookmarks, kept.change.bookmark, bookmark]) {
      expect((await cypher(at, "RETURN 1", [valid])).value).toBe(1);
    }
  }

  it("ST-45 the new primary rejects lost bookmarks and accepts surviving ones", async () => {
    await expectBookmarksJudged("b");
  });

  it("ST-45 so does the former primary, once it has rejoined from a snapshot", async () => {
    await cypher("b", "MATCH (c:Counter {id: 'contended'}) SET c.n = 100");
    await put("b", "same", { n: 1 });
    await pair.start("a", "primary");
    await until("a is ready", async () => (await http("a", "/readyz")).status === 200);
    expect((await http("a", "/nodes/x")).body.properties).toEqual({ by: "b" });
    await pair.streams("a");
    await expectBookmarksJudged("a");
  });

  const salvage = async (...args: string[]) =>
    JSON.parse((await nornicctl("a", "--json", "salvage", ...args)).out);

  it("HB-31 salvage show pages through all writes", async () => {
    const [{ id, commands }] = (await salvage("list")).files;
    const whole = await salvage("show", id);
    expect(whole).toMatchObject({ more: false, after: null });
    expect(whole.entries).toHaveLength(commands);
    const first = await salvage("show", id, "--limit", "10");
    const rest = await salvage("show", id, "--after", String(first.after));
    expect(first.entries).toHaveLength(10);
    expect([...first.entries, ...rest.entries]).toEqual(whole.entries);
    const { out } = await nornicctl("a", "salvage", "show", id, "--limit", "10");
    expect(out).toContain(`next page: nornicctl salvage show ${id} --after ${first.after}\n`);
    for (const query of ["limit=0", "limit=1001", "after=-1", "after=x"]) {
      expect([query, (await http("a", `/admin/salvage/${id}?${query}`)).status]).toEqual([
        query,
        400,
      ]);
    }
  });

  it("HB-32 salvage replay applies chains of dependent writes, and refuses a chain that conflicts", async () => {
    const [{ id, commands }] = (await salvage("list")).files;
    const replayed = await salvage("replay", id);
    const counter = async (name: string) =>
      (await cypher("b", `MATCH (c:Counter {id: '${name}'}) RETURN c.n`)).value;
    expect([await counter("quiet"), await counter("contended")]).toEqual([INCREMENTS, 100]);
    expect(await sql("b", "SELECT n FROM counters ORDER BY id")).toEqual([
      { n: INCREMENTS + 1 },
      { n: 11 },
    ]);
    expect((await http("b", "/nodes/same")).body.properties).toEqual({ n: 2 });
    expect(replayed).toMatchObject({ applied: commands - INCREMENTS, known: 0 });
    expect(replayed.refused).toHaveLength(INCREMENTS);
    expect(replayed.refused[1].message).toContain(`entry ${replayed.refused[0].index}`);

    expect(await salvage("replay", id)).toEqual({
      ...replayed,
      applied: 0,
      known: replayed.applied,
    });
    expect(await counter("quiet")).toBe(INCREMENTS);
  });
});
