import { once } from "node:events";
import { connect } from "node:net";
import { brotliCompressSync, gzipSync } from "node:zlib";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { WebSocket } from "ws";
import { createTestService, type DirectReplicator } from "../../../../test/support/service.ts";
import type { HttpServer } from "../../../admin/http/listener.ts";
import { problem } from "../../../replication/catalogue.ts";
import { silentLogger } from "../../../runtime/index.ts";
import { systemClock, systemRandom, systemTimers } from "../../../runtime/node/index.ts";
import { parsePasswordPolicy, ReplicationError, type Service } from "../../service/index.ts";
import { createHttpServer, type HttpServerDeps } from "./server.ts";

let server: HttpServer;
let service: Service;
let replicator: DirectReplicator;
let base: string;
let port: number;

async function serve(
  options: {
    authentication?: string;
    service?: Parameters<typeof createTestService>[0]["limits"];
    http?: HttpServerDeps["limits"];
    parts?: Pick<HttpServerDeps, "corsOrigins" | "trustedProxies">;
  } = {},
) {
  await server?.close();
  ({ service, replicator } = createTestService({
    clock: systemClock,
    timers: systemTimers,
    random: systemRandom,
    authentication: parsePasswordPolicy(options.authentication ?? "none"),
    limits: options.service,
  }));
  server = await createHttpServer({
    service,
    address: { host: "127.0.0.1", port: 0 },
    timers: systemTimers,
    random: systemRandom,
    logger: silentLogger,
    metricsText: () => "nornicdb_raft_term 1\n",
    limits: options.http,
    ...options.parts,
    httpOf: (id) => (id === "n3" ? undefined : `http://${id}.example:7474`),
  });
  ({ port } = await server.listen());
  base = `http://127.0.0.1:${port}`;
}

/** Sorts object keys recursively. */
function sorted(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(sorted);
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return entries.map(([key, item]) => [key, sorted(item)]);
}

interface Described {
  readonly enum?: readonly string[];
  readonly required?: readonly string[];
  readonly oneOf?: readonly Described[];
  readonly properties?: Record<string, Described>;
}

interface TestResponse {
  status: number;
  headers: Headers;
  body: { readonly [key: string]: unknown };
}

async function httpRequest(
  method: string,
  path: string,
  body?: unknown,
  headers: Record<string, string> = {},
): Promise<TestResponse> {
  const response = await fetch(base + path, {
    method,
    redirect: "manual",
    headers: { ...(body === undefined ? {} : { "content-type": "application/json" }), ...headers },
    ...(body === undefined ? {} : { body: typeof body === "string" ? body : JSON.stringify(body) }),
  });
  const text = await response.text();
  const isJson = /[/+]json/.test(response.headers.get("content-type") ?? "") && text !== "";
  return {
    status: response.status,
    headers: response.headers,
    body: isJson ? JSON.parse(text) : { text },
  };
}

beforeEach(() => serve());
afterEach(() => server.close());

describe("nodes and edges", () => {
  it("PUT returns 201, then 200, with a receipt, ETag and bookmark", async () => {
    const node = { labels: ["P"], properties: { age: 1 } };
    const first = await httpRequest("PUT", "/nodes/a", node);
    expect(first.status).toBe(201);
    expect(first.body).toEqual({
      id: "a",
      outcome: "created",
      version: 1,
      receipt: { index: 1, term: 1, durability: "local", replayed: false },
    });
    expect(first.headers.get("etag")).toBe('"1"');
    expect(first.headers.get("nornic-served-by")).toBe("n1");
    const bookmark = first.headers.get("nornic-bookmark")!;
    expect((await httpRequest("PUT", "/nodes/a", node)).body).toMatchObject({
      outcome: "unchanged",
    });
    const read = await httpRequest("GET", `/nodes/a?after=${bookmark}&consistency=leader`);
    expect(read.body).toEqual({ id: "a", ...node, version: 1 });
  });

  it("PATCH merges, null deletes, DELETE refuses while there are edges", async () => {
    await httpRequest("PUT", "/nodes/a", { properties: { x: 1, y: 2 } });
    await httpRequest("PUT", "/nodes/b", {});
    await httpRequest("PATCH", "/nodes/a", { properties: { x: null, z: 3 } });
    expect((await httpRequest("GET", "/nodes/a")).body.properties).toEqual({ y: 2, z: 3 });
    expect((await httpRequest("PUT", "/edges/e", { from: "a", to: "b", type: "T" })).status).toBe(
      201,
    );
    const missingEnd = await httpRequest("PUT", "/edges/f", { from: "a", to: "no", type: "T" });
    expect(missingEnd).toMatchObject({ status: 409, body: { code: "CONFLICT" } });
    expect((await httpRequest("PATCH", "/edges/e", { properties: { w: 1 } })).status).toBe(200);
    expect((await httpRequest("GET", "/edges/e")).body).toMatchObject({ properties: { w: 1 } });
    expect((await httpRequest("DELETE", "/nodes/a")).status).toBe(409);
    expect((await httpRequest("DELETE", "/nodes/a?detach=true")).status).toBe(200);
    expect((await httpRequest("GET", "/edges/e")).status).toBe(404);
    expect((await httpRequest("GET", "/nodes/a")).status).toBe(404);
  });

  it("POST increment adds and returns the new value", async () => {
    await httpRequest("PUT", "/nodes/a", { properties: { n: 1 } });
    await httpRequest("PUT", "/edges/e", { from: "a", to: "a", type: "T" });
    const add = (path: string, body: unknown, headers = {}) =>
      httpRequest("POST", `${path}/increment`, body, headers);
    const once = { "idempotency-key": "once" };
    const first = await add("/nodes/a", { property: "n", by: 41 }, once);
    expect(first).toMatchObject({ status: 200, body: { id: "a", outcome: "updated", value: 42 } });
    expect(first.headers.get("etag")).toBe('"3"');
    const again = await add("/nodes/a", { property: "n", by: 41 }, once);
    expect(again.body).toMatchObject({ value: 42, receipt: { replayed: true } });
    expect((await add("/edges/e", { property: "w", by: -1 })).body).toMatchObject({ value: -1 });
    const late = await add("/nodes/a", { property: "n", by: 1 }, { "if-match": '"1"' });
    expect(late.status).toBe(412);
    for (const [body, field] of [
      [{ property: "n" }, "by"],
      [{ property: "n", by: "1" }, "by"],
      [{ by: 1 }, "property"],
      [{ property: "n", by: 1, to: 2 }, "to"],
    ]) {
      expect(await add("/nodes/a", body)).toMatchObject({ status: 400, body: { field } });
    }
    expect((await add("/nodes/no", { property: "n", by: 1 })).status).toBe(404);
    expect((await httpRequest("GET", "/nodes/a")).body.properties).toEqual({ n: 42 });
  });

  it("HT-2 a failed precondition returns 412 and changes nothing (FC-153)", async () => {
    await httpRequest("PUT", "/nodes/a", { properties: { n: 0 } });
    const writes = [1, 2, 3].map((n) =>
      httpRequest("PUT", "/nodes/a", { properties: { n } }, { "if-match": '"1"' }),
    );
    const statuses = (await Promise.all(writes)).map(({ status }) => status).sort();
    expect(statuses).toEqual([200, 412, 412]);
    const again = await httpRequest("PUT", "/nodes/a", {}, { "if-none-match": "*" });
    expect(again).toMatchObject({ status: 412, body: { code: "VERSION_MISMATCH" } });
    expect((await httpRequest("PUT", "/nodes/b", {}, { "if-match": "*" })).status).toBe(412);
    expect((await httpRequest("PUT", "/nodes/a", {}, { "if-match": "1" })).status).toBe(400);
    const etag = (await httpRequest("GET", "/nodes/a")).headers.get("etag")!;
    expect(
      (await httpRequest("GET", "/nodes/a", undefined, { "if-none-match": etag })).status,
    ).toBe(304);
  });

  it("ids of any characters work when percent-encoded", async () => {
    for (const id of ["a/b", "ü ñ", "%", "?#&", "日本", "..", "a".repeat(400)]) {
      const path = `/nodes/${id === ".." ? "%2E%2E%2F" : encodeURIComponent(id)}`;
      expect((await httpRequest("PUT", path, {})).status).toBe(201);
      expect((await httpRequest("GET", path)).body.id).toBe(id === ".." ? "../" : id);
    }
    expect(await httpRequest("GET", "/nodes/%E0%A4%A")).toMatchObject({
      status: 400,
      body: { code: "INVALID", field: "path" },
    });
  });

  it("finds nodes by label and properties, and paginates with a cursor", async () => {
    const commands = [1, 2, 3, 4].map((n) => ({
      op: "put_node",
      id: `n${n}`,
      labels: ["L"],
      properties: { even: n % 2 === 0, n, text: `${n}` },
    }));
    await httpRequest("POST", "/commands", { commands });
    const even = await httpRequest("GET", "/nodes?label=L&where.even=true");
    expect((even.body.items as { id: string }[]).map(({ id }) => id)).toEqual(["n2", "n4"]);
    expect((await httpRequest("GET", "/nodes?where.text=1")).body.items).toHaveLength(1);
    expect((await httpRequest("GET", "/nodes?where.n=%221%22")).body.items).toEqual([]);
    expect((await httpRequest("GET", "/nodes?where.text=%221%22")).body.items).toHaveLength(1);
    expect((await httpRequest("GET", "/nodes?where.n=1&where.n=2")).body.items).toEqual([]);
    const within = await httpRequest(
      "GET",
      "/nodes?gte.n=2&lt.n=4&orderBy=n&descending&limit=1&count",
    );
    expect(within.body).toMatchObject({ items: [{ id: "n3" }], total: 2 });
    const next = `&cursor=${within.body.cursor}`;
    const last = await httpRequest(
      "GET",
      `/nodes?gte.n=2&lt.n=4&orderBy=n&descending&limit=1${next}`,
    );
    expect(last.body).toEqual({ items: [expect.objectContaining({ id: "n2" })] });
    const named = await httpRequest("GET", "/nodes?id=n4&id=gone&id=n1");
    expect((named.body.items as { id: string }[]).map(({ id }) => id)).toEqual(["n4", "n1"]);
    expect((await httpRequest("GET", "/nodes?descending=true")).status).toBe(400);
    const page = await httpRequest("GET", "/nodes?label=L&limit=3");
    const rest = await httpRequest("GET", `/nodes?label=L&limit=3&cursor=${page.body.cursor}`);
    expect(rest.body.items).toHaveLength(1);
    expect(rest.body.cursor).toBeUndefined();
    expect((await httpRequest("GET", "/nodes/n1/edges?direction=out")).body.items).toEqual([]);
    expect((await httpRequest("GET", "/nodes/none/edges")).status).toBe(404);
    expect((await httpRequest("GET", "/counts")).body).toEqual({ nodes: 4, edges: 0 });
  });

  it("finds a string that looks like a number or a JSON literal", async () => {
    const texts = ["12345", "true", "null", "-5", "1.10", "12e4567", "01234"];
    for (const zip of texts) await httpRequest("PUT", `/nodes/${zip}`, { properties: { zip } });
    const found = async () =>
      Promise.all(
        texts.map(async (zip) => {
          const { items } = (await httpRequest("GET", `/nodes?label=L&where.zip=${zip}`)).body;
          return (items as { id: string }[]).map(({ id }) => id).join();
        }),
      );
    expect(await found()).toEqual(texts.map(() => ""));
    for (const zip of texts) await httpRequest("PATCH", `/nodes/${zip}`, { labels: ["L"] });
    expect(await found()).toEqual(texts);
  });

  it("HT-5 a batch is atomic, and is applied once per idempotency key (FC-155)", async () => {
    const put = { op: "put_node", id: "a" };
    const bad = { op: "put_edge", id: "e", from: "a", to: "none", type: "T" };
    expect((await httpRequest("POST", "/commands", { commands: [put, bad] })).status).toBe(409);
    expect((await httpRequest("GET", "/nodes/a")).status).toBe(404);
    const key = { "idempotency-key": "once" };
    const first = await httpRequest("POST", "/commands", { commands: [put] }, key);
    const again = await httpRequest("POST", "/commands", { commands: [put] }, key);
    expect(again.body).toMatchObject({ results: first.body.results, receipt: { replayed: true } });
    const both = await httpRequest(
      "POST",
      "/commands",
      { requestId: "other", commands: [put] },
      key,
    );
    expect(both).toMatchObject({ status: 400, body: { field: "requestId" } });
    const index = { op: "create_index", label: "L", property: "p" };
    await httpRequest("POST", "/commands", { commands: [index] });
    expect((await httpRequest("GET", "/indexes")).body.items).toEqual([
      { label: "L", property: "p" },
    ]);
  });
});

describe("bad requests", () => {
  it("invalid input returns 400 with the field, and the server stays up (FC-164, FC-175, FC-189)", async () => {
    const deep = `{"properties":{"x":${"[".repeat(200_000)}${"]".repeat(200_000)}}}`;
    const cases: [string, string, unknown, string][] = [
      ["PUT", "/nodes/a", "{", "body"],
      ["PUT", "/nodes/a", "[]", "body"],
      ["PUT", "/nodes/a", deep, "body"],
      ["PUT", "/nodes/a", '{"properties":{"__proto__":1}}', "properties.__proto__"],
      ["PUT", "/nodes/a", '{"__proto__":{}}', "__proto__"],
      ["PUT", "/nodes/a%00b", {}, "id"],
      ["PUT", "/nodes/a", { label: [] }, "label"],
      ["POST", "/commands", { commands: [{ op: "no" }] }, "commands[0].op"],
      ["GET", "/nodes?lable=x", undefined, "lable"],
      ["GET", "/nodes?limit=0", undefined, "limit"],
      ["GET", "/nodes/a?after=zzz", undefined, "after"],
      ["GET", "/nodes/a?consistency=most", undefined, "consistency"],
      ["PUT", "/nodes/a?timeout=5", {}, "timeout"],
    ];
    for (const [method, path, body, field] of cases) {
      const response = await httpRequest(method, path, body);
      expect([path, response.status, response.body.code, response.body.field]).toEqual([
        path,
        400,
        "INVALID",
        field,
      ]);
      expect(response.headers.get("content-type")).toContain("application/problem+json");
    }
    expect((await httpRequest("GET", "/nodes?lable=x")).body.hint).toBe("did you mean label?");
    const type = await httpRequest("PUT", "/nodes/a", "{}", { "content-type": "text/plain" });
    expect(type).toMatchObject({ status: 415, body: { field: "content-type" } });
    expect((await httpRequest("GET", "/nothing")).status).toBe(404);
    expect((await httpRequest("POST", "/nodes/a", {})).body.hint).toBe(
      "use GET, PUT, PATCH, DELETE",
    );
    expect((await httpRequest("GET", "/livez")).status).toBe(200);
  });

  it("names the route for a common first attempt, whatever the body", async () => {
    await serve();
    for (const type of ["application/json", "text/plain", "no type"]) {
      expect(await httpRequest("POST", "/nodes/", "{", { "content-type": type })).toMatchObject({
        status: 405,
        body: { hint: "choose an id, and use PUT /nodes/{id}" },
      });
    }
  });

  it("a body over the limit is 413 (FC-164)", async () => {
    await serve({ http: { bodyBytesMax: 1000 } });
    const response = await httpRequest("PUT", "/nodes/a", { properties: { x: "y".repeat(2000) } });
    expect(response).toMatchObject({ status: 413, body: { code: "TOO_LARGE" } });
  });

  it("survives connection resets and non-HTTP input (FC-182)", async () => {
    const broken = connect(port, "127.0.0.1");
    broken.end("nonsense\r\n\r\n");
    const [response] = (await once(broken, "data")) as [Buffer];
    expect(response.toString()).toContain("400");
    const release = replicator.hold();
    const gone = connect(port, "127.0.0.1");
    gone.on("error", () => {});
    gone.write("PUT /nodes/a HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n");
    gone.write("content-length: 2\r\n\r\n{}");
    while (service.admission.requests === 0) await new Promise(setImmediate);
    gone.resetAndDestroy();
    while (service.admission.requests > 0) await new Promise(setImmediate);
    release();
    expect((await httpRequest("GET", "/livez")).status).toBe(200);
  });

  it("errors carry the code, outcome, retry delay and leader; a redirect is 307 (FC-154)", async () => {
    replicator.refuse = new ReplicationError("NOT_LEADER", "n2 leads", {
      leader: { id: "n2" as never, address: "n2:7688" },
      retryAfterMs: 1500,
    });
    const refused = await httpRequest("PUT", "/nodes/a", {});
    expect(refused.status).toBe(503);
    expect(refused.headers.get("retry-after")).toBe("2");
    expect(refused.body).toMatchObject({
      code: "NOT_LEADER",
      outcome: "not_applied",
      leader: { id: "n2", http: "http://n2.example:7474" },
    });
    const redirected = await httpRequest("PUT", "/nodes/a?redirect=true", {});
    expect(redirected.status).toBe(307);
    expect(redirected.headers.get("location")).toBe("http://n2.example:7474/nodes/a");
    replicator.refuse = undefined;
    replicator.healthOverride = { isLeader: false, leaderId: "n2" as never };
    expect((await httpRequest("PUT", "/nodes/a?redirect=true", {})).status).toBe(307);
    const credentials = { authorization: "Bearer x" };
    expect((await httpRequest("PUT", "/nodes/c?redirect=true", {}, credentials)).status).toBe(201);
    expect((await httpRequest("PUT", "/nodes/a", {})).status).toBe(201);
    replicator.healthOverride = { isLeader: false, leaderId: "n3" as never };
    expect((await httpRequest("PUT", "/nodes/b?redirect=true", {})).status).toBe(201);
    replicator.healthOverride = {};
    replicator.refuse = new ReplicationError("COMMIT_UNKNOWN", "nobody knows");
    const unknown = await httpRequest("PUT", "/nodes/a", {});
    expect(unknown).toMatchObject({ status: 504, body: { outcome: "unknown" } });
  });

  it("redirects at most once, and never to the node itself (FC-151)", async () => {
    replicator.healthOverride = { isLeader: false, leaderId: "n2" as never };
    const { status, headers } = await httpRequest(
      "PUT",
      "/nodes/a%20b?redirect=true&timeout=2s",
      {},
    );
    expect(status).toBe(307);
    const location = headers.get("location") as string;
    expect(location).toBe("http://n2.example:7474/nodes/a%20b?timeout=2s");
    const there = await httpRequest("PUT", location.slice("http://n2.example:7474".length), {});
    expect(there).toMatchObject({ status: 201, body: { id: "a b" } });
    replicator.healthOverride = { isLeader: false, leaderId: "n1" as never };
    expect((await httpRequest("PUT", "/nodes/c?redirect=true", {})).status).toBe(201);
  });
});

describe("ordinary clients and proxies", () => {
  it("HEAD is GET without a body; OPTIONS and 405 list the allowed methods", async () => {
    await httpRequest("PUT", "/nodes/a", {});
    for (const path of ["/readyz", "/health", "/metrics", "/nodes/a", "/nodes", "/changes"]) {
      const head = await httpRequest("HEAD", path);
      expect([path, head.status, head.body]).toEqual([path, 200, { text: "" }]);
    }
    expect((await httpRequest("HEAD", "/nodes/b")).status).toBe(404);
    expect((await httpRequest("OPTIONS", "/")).status).toBe(204);
    const options = await httpRequest("OPTIONS", "/nodes/a");
    expect(options.headers.get("allow")).toBe("GET, HEAD, PUT, PATCH, DELETE, OPTIONS");
    const wrong = await httpRequest("POST", "/nodes/a", {});
    expect(wrong).toMatchObject({ status: 405, body: { status: 405, code: "NOT_FOUND" } });
    expect(wrong.headers.get("allow")).toContain("PATCH");
  });

  it("allows CORS requests only from the configured origins", async () => {
    const origin = "https://app.example";
    expect(
      (await httpRequest("GET", "/counts", undefined, { origin })).headers.get("vary"),
    ).toBeNull();
    await serve({ parts: { corsOrigins: [origin] } });
    const allowed = async (from: string, method = "GET", path = "/counts") => {
      const { headers } = await httpRequest(method, path, undefined, {
        origin: from,
        "access-control-request-method": "PUT",
        "access-control-request-headers": "if-match",
      });
      return headers;
    };
    const read = await allowed(origin);
    expect(read.get("access-control-allow-origin")).toBe(origin);
    expect(read.get("access-control-expose-headers")).toContain("ETag");
    const asked = await allowed(origin, "OPTIONS", "/nodes/a");
    expect(asked.get("access-control-allow-methods")).toContain("PUT");
    expect(asked.get("access-control-allow-headers")).toBe("if-match");
    const changes = await allowed(origin, "GET", "/changes?follow=false");
    expect(changes.get("access-control-allow-origin")).toBe(origin);
    expect((await allowed("https://other.example")).get("access-control-allow-origin")).toBeNull();
  });

  it("HT-2 accepts weak ETags and ETag lists from proxies and caches", async () => {
    await httpRequest("PUT", "/nodes/a", { properties: { n: 0 } });
    const known = (tags: string) =>
      httpRequest("GET", "/nodes/a", undefined, { "if-none-match": tags });
    const statuses = async (...tags: string[]) =>
      Promise.all(tags.map(async (tag) => (await known(tag)).status));
    expect(await statuses('W/"1"', '"x", "1"', "*", '"2"', "?")).toEqual([304, 304, 304, 200, 200]);
    const write = (tags: string) =>
      httpRequest("PATCH", "/nodes/a", { properties: { n: 1 } }, { "if-match": tags });
    expect((await write('W/"1"')).status).toBe(200);
    expect((await write('"1", "2"')).status).toBe(200);
    expect((await write('"7", "1"')).status).toBe(412);
    expect((await write('"of others"')).status).toBe(412);
  });

  it("accepts compressed bodies and a byte order mark, and refuses undeclared encodings", async () => {
    const text = JSON.stringify({ properties: { n: "Müller" } });
    const put = async (id: string, body: Buffer, headers: Record<string, string> = {}) => {
      const response = await fetch(`${base}/nodes/${id}`, {
        method: "PUT",
        headers: { "content-type": "application/json", ...headers },
        body: new Uint8Array(body),
      });
      return [response.status, ((await response.json()) as { field?: string }).field];
    };
    const charset = (name: string) => ({ "content-type": `application/json; charset=${name}` });
    const good: [string, Buffer, Record<string, string>][] = [
      ["bom", Buffer.from(`\ufeff${text}`), {}],
      ["latin", Buffer.from(text, "latin1"), charset("ISO-8859-1")],
      ["utf16", Buffer.from(text, "utf16le"), charset("utf-16le")],
      ["gzip", gzipSync(text), { "content-encoding": "gzip" }],
      ["br", brotliCompressSync(text), { "content-encoding": "br" }],
    ];
    for (const [id, body, headers] of good) {
      expect([id, ...(await put(id, body, headers))]).toEqual([id, 201, undefined]);
      expect((await httpRequest("GET", `/nodes/${id}`)).body.properties).toEqual({ n: "Müller" });
    }
    const latin = Buffer.from(text, "latin1");
    expect(await put("l", latin)).toEqual([400, "body"]);
    const wide = new Uint8Array(Buffer.from(`\ufeff${text}`, "utf16le"));
    const json = { "content-type": "application/json" };
    const refused = await fetch(`${base}/nodes/w`, { method: "PUT", headers: json, body: wide });
    expect(await refused.json()).toMatchObject({ hint: expect.stringContaining("charset=") });
    expect(await put("l", latin, charset("unknown"))).toEqual([400, "body"]);
    await put(
      "euro",
      Buffer.from('{"properties":{"n":"\x80"}}', "latin1"),
      charset("windows-1252"),
    );
    expect((await httpRequest("GET", "/nodes/euro")).body.properties).toEqual({ n: "€" });
    const coding = (name: string) => ({ "content-encoding": name });
    expect(await put("l", gzipSync(text), coding("zstd"))).toEqual([415, "content-encoding"]);
    expect(await put("l", latin, coding("gzip"))).toEqual([400, "content-encoding"]);
    const bomb = gzipSync(Buffer.alloc(17 * 1024 * 1024, " "));
    expect((await put("l", bomb, coding("gzip")))[0]).toBe(413);
  });

  it("refuses a query string that is not UTF-8", async () => {
    const latin = await httpRequest("GET", "/nodes?where.name=M%FCller");
    expect(latin).toMatchObject({ status: 400, body: { field: "query" } });
    expect((await httpRequest("GET", "/nodes?where.name=100%")).status).toBe(200);
    const raw = connect(port, "127.0.0.1");
    raw.end("GET /nodes?where.name=Zoë HTTP/1.1\r\nhost: x\r\n\r\n");
    const [response] = (await once(raw, "data")) as [Buffer];
    expect(response.toString()).toContain("percent-encode");
  });

  it("an entity can be written back as it was read, and null fields count as omitted", async () => {
    await httpRequest("PUT", "/nodes/a", { labels: ["L"], properties: { n: 1 } });
    await httpRequest("PUT", "/edges/e", { from: "a", to: "a", type: "T", properties: null });
    for (const path of ["/nodes/a", "/edges/e"]) {
      const { body } = await httpRequest("GET", path);
      expect((await httpRequest("PUT", path, body)).body).toMatchObject({ outcome: "unchanged" });
    }
    const other = await httpRequest("PUT", "/nodes/b", (await httpRequest("GET", "/nodes/a")).body);
    expect(other).toMatchObject({ status: 400, body: { field: "id" } });
    const { items } = (await httpRequest("GET", "/nodes")).body as { items: object[] };
    const commands = items.map((node) => ({ op: "put_node", ...node }));
    expect((await httpRequest("POST", "/commands", { commands })).status).toBe(200);
    expect((await httpRequest("PUT", "/nodes/g", { labels: null, properties: null })).status).toBe(
      201,
    );
  });

  it("any JSON document round-trips", async () => {
    const documents = [
      { $schema: "x", $defs: { a: { $ref: "#/$defs/b" } }, $date: 1 },
      { $date: "2026-01-01" },
      { $$odd: { $oid: "0" } },
      { packages: { "": { name: "app" } } },
      { members: { constructor: { prototype: true } }, "Price\n(EUR)": 1, ["k".repeat(5000)]: 1 },
      [1.98847e30, 1e18, 2 ** 54, 1.7976931348623157e308, -0.5, -643561205976261900],
      JSON.parse('{"__proto__":{"x":1}}'),
    ];
    for (const [at, document] of documents.entries()) {
      const properties = { document, prototype: true, constructor: 1, $id: at };
      const written = await httpRequest("PUT", `/nodes/d${at}`, { properties });
      expect([at, written.status, written.body.detail]).toEqual([at, 201, undefined]);
      const read = (await httpRequest("GET", `/nodes/d${at}`)).body.properties;
      expect(JSON.stringify(sorted(read))).toBe(JSON.stringify(sorted(properties)));
      const put = await httpRequest("PUT", `/nodes/d${at}`, { properties: read });
      expect(put.body).toMatchObject({ outcome: "unchanged" });
    }
    expect((await httpRequest("GET", "/nodes?where.$id=3")).body.items).toHaveLength(1);
    const changes = (await httpRequest("GET", "/changes?follow=false")).body.text as string;
    expect(changes).toContain('"$ref"');
    const rounded = await httpRequest(
      "PUT",
      "/nodes/r",
      '{"properties":{"n":[1,1745000000000000001]}}',
    );
    expect(rounded.body).toMatchObject({
      code: "INVALID",
      detail: expect.stringContaining("1745000000000000001"),
    });
  });

  it("non-JSON values are returned in readable or exact form, and keep their types", async () => {
    const typed = {
      born: { $date: "1815-12-10" },
      score: { $float: 1 },
      at: [{ $point: [7203, 1, 2] }],
      $$ref: "#/a",
    };
    const readable = {
      born: "1815-12-10",
      score: 1,
      at: [{ crs: "cartesian", x: 1, y: 2 }],
      $ref: "#/a",
    };
    const exact = "/nodes/a?types=exact";
    expect((await httpRequest("PUT", exact, { properties: typed })).body.outcome).toBe("created");
    expect((await httpRequest("GET", exact)).body.properties).toEqual(typed);
    expect((await httpRequest("GET", "/nodes?types=exact")).body.items).toMatchObject([
      { properties: typed },
    ]);
    expect((await httpRequest("GET", "/changes?follow=false&types=exact")).body.text).toContain(
      "$date",
    );
    const shown = (await httpRequest("GET", "/nodes/a")).body;
    expect(shown.properties).toEqual(readable);

    expect((await httpRequest("PUT", "/nodes/a", shown)).body.outcome).toBe("unchanged");
    const commands = [{ op: "put_node", ...shown }];
    expect((await httpRequest("POST", "/commands", { commands })).body).toMatchObject({
      results: [{ outcome: "unchanged" }],
    });
    const edited = { ...shown, properties: { ...readable, score: 2 } };
    await httpRequest("PUT", "/nodes/a", edited, { "idempotency-key": "edit" });
    const after = { ...typed, score: 2 };
    expect((await httpRequest("GET", exact)).body.properties).toEqual(after);
    await httpRequest("PATCH", exact, { properties: { born: { $date: "1815-12-11" } } });
    const again = await httpRequest("PUT", "/nodes/a", edited, { "idempotency-key": "edit" });
    expect(again.body).toMatchObject({ outcome: "updated", receipt: { replayed: true } });

    const guard = { "if-match": `"${(await httpRequest("GET", exact)).body.version}"` };
    await httpRequest("PATCH", "/nodes/a", { properties: { born: "1815-12-11" } }, guard);
    expect((await httpRequest("GET", exact)).body.properties).toMatchObject({
      born: { $date: "1815-12-11" },
    });
    await httpRequest("PUT", exact, { properties: { born: "1815-12-11" } });
    expect((await httpRequest("GET", exact)).body.properties).toEqual({ born: "1815-12-11" });

    for (const born of [{ $date: "1815-13-10" }, { $when: "then" }, { $int: "x" }]) {
      const refused = await httpRequest("PUT", exact, { properties: { born } });
      expect(refused.body).toMatchObject({ code: "INVALID", field: "properties.born" });
    }
    expect((await httpRequest("GET", "/nodes/a?types=all")).body.field).toBe("types");
  });

  it("values that are written back without a version keep their types too", async () => {
    const typed = {
      day: { $date: "2026-01-31" },
      one: { $float: 1 },
      big: { $int: "9007199254740993" },
      vector: [{ $float: 1 }, ...Array(99).fill(0.5)],
    };
    const entities = { "/nodes/a": {}, "/edges/e": { from: "a", to: "a", type: "T" } };
    for (const [path, fields] of Object.entries(entities)) {
      await httpRequest("PUT", `${path}?types=exact`, { ...fields, properties: typed });
      const shown = (await httpRequest("GET", path)).body.properties as object;
      const [op, id] = path === "/nodes/a" ? ["put_node", "a"] : ["put_edge", "e"];
      const edited = (n: number) => ({ properties: { ...shown, n } });
      for (const [n, write] of [
        () => httpRequest("PUT", path, { ...fields, ...edited(0) }),
        () => httpRequest("PATCH", path, edited(1), { "idempotency-key": path }),
        () => httpRequest("POST", "/commands", { commands: [{ op, id, ...fields, ...edited(2) }] }),
      ].entries()) {
        await write();
        const { body } = await httpRequest("GET", `${path}?types=exact`);
        expect(body.properties).toEqual({ ...typed, n });
      }
    }
  });

  it("caches must revalidate responses", async () => {
    await httpRequest("PUT", "/nodes/a", {});
    for (const path of ["/nodes/a", "/nodes/none", "/nodes", "/counts"]) {
      expect((await httpRequest("GET", path)).headers.get("cache-control")).toBe("no-cache");
    }
  });

  it("HT-14 behind a trusted proxy, failed authentication counts against the real client", async () => {
    await serve({ authentication: "neo:secret", parts: { trustedProxies: ["127.0.0.0/8"] } });
    const from = (client: string, password: string) =>
      httpRequest("GET", "/counts", undefined, {
        "x-forwarded-for": `1.1.1.1, ${client}`,
        authorization: `Basic ${Buffer.from(`neo:${password}`).toString("base64")}`,
      });
    for (let guess = 0; guess < 10; guess += 1) await from("10.0.0.1", `no${guess}`);
    expect((await from("10.0.0.1", "again")).status).toBe(429);
    expect((await from("10.0.0.2", "again")).status).toBe(401);
    expect((await from("10.0.0.2", "secret")).status).toBe(200);
  });
});

describe("keys and positions", () => {
  it("HT-5 a quoted idempotency key equals the bare one", async () => {
    const write = (key: string) => httpRequest("PUT", "/nodes/a", {}, { "idempotency-key": key });
    await write("k");
    expect((await write('"k"')).body).toMatchObject({ receipt: { replayed: true } });
  });

  it("SV-5 changes resume from a bookmark; a position beyond the end of the log is refused", async () => {
    for (const id of ["a", "b"]) await httpRequest("PUT", `/nodes/${id}`, {});
    const bookmark = (await httpRequest("GET", "/nodes/a")).headers.get("nornic-bookmark");
    await httpRequest("PUT", "/nodes/c", {});
    const read = (at: string, headers = {}) =>
      httpRequest("GET", `/changes?follow=false${at}`, undefined, headers);
    expect((await read(`&after=${bookmark}`)).body.text).toMatch(/^\{"index":3,.*\n$/);
    const sse = { accept: "text/event-stream" };
    expect((await read("", { ...sse, "last-event-id": bookmark! })).status).toBe(200);
    const gone = { status: 503, body: { code: "LAGGING", field: "after" } };
    expect(await read("&after=9")).toMatchObject(gone);
    expect(await read("&after=nb1:9:1")).toMatchObject(gone);
    expect(await read("", { ...sse, "last-event-id": "9" })).toMatchObject(gone);
  });
});

describe("streams", () => {
  it("streams changes once and in order in both formats, and resumes (FC-157)", async () => {
    for (const id of ["a", "b", "c"]) await httpRequest("PUT", `/nodes/${id}`, {});
    const lines = (await httpRequest("GET", "/changes?after=1&follow=false")).body.text as string;
    const indexes = lines
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line).index);
    expect(indexes).toEqual([2, 3]);
    const headers = { accept: "text/event-stream", "last-event-id": "2" };
    const events = (await httpRequest("GET", "/changes?follow=false", undefined, headers)).body
      .text;
    expect(events).toMatch(/^id: 3\nevent: change\ndata: \{.*\}\n\n$/);
  });

  it("a waiting stream receives new changes, and ends at shutdown", async () => {
    const response = await fetch(`${base}/changes`);
    const reader = response.body!.getReader();
    await httpRequest("PUT", "/nodes/a", {});
    const { value } = await reader.read();
    expect(JSON.parse(Buffer.from(value!).toString())).toMatchObject({ index: 1 });
    const closed = server.close();
    expect((await reader.read()).done).toBe(true);
    await closed;
  });

  it("/events sends the state, then each event; other origins are refused", async () => {
    const client = new WebSocket(`ws://127.0.0.1:${port}/events`);
    const [hello] = (await once(client, "message")) as [Buffer];
    expect(JSON.parse(hello.toString())).toMatchObject({ kind: "state_now" });
    replicator.emit({ kind: "leader", leaderId: null, term: 2 as never, at: 5 });
    const [event] = (await once(client, "message")) as [Buffer];
    expect(JSON.parse(event.toString())).toEqual({
      kind: "leader",
      leaderId: null,
      term: 2,
      at: 5,
    });
    const closed = once(client, "close");
    await server.close();
    expect((await closed)[0]).toBe(1001);
    await serve();
    const foreign = new WebSocket(`ws://127.0.0.1:${port}/events`, {
      origin: "http://evil.example",
    });
    const [error] = (await once(foreign, "error")) as [Error];
    expect(error.message).toContain("403");
  });
});

describe("health and operations", () => {
  it("health, probes and balancer routes follow the node's state", async () => {
    const statuses = async (...paths: string[]) =>
      Promise.all(paths.map(async (path) => (await httpRequest("GET", path)).status));
    const all = ["/health", "/livez", "/readyz", "/startupz", "/primary", "/leader", "/read-only"];
    expect(await statuses(...all)).toEqual(all.map(() => 200));
    expect(await statuses("/replica", "/sync")).toEqual([503, 503]);
    replicator.healthOverride = {
      state: "read_only",
      problems: [problem("disk_low", "the disk is full")],
    };
    expect(await statuses("/readyz", "/readyz/disk", "/readyz?exclude=disk")).toEqual([
      503, 503, 200,
    ]);
    expect(await statuses("/primary", "/read-only", "/livez")).toEqual([503, 200, 200]);
    const text = (await httpRequest("GET", "/readyz?verbose")).body.text;
    expect(text).toContain("[-] disk failed: the disk is full");
    replicator.healthOverride = { isLeader: false, role: "standby", inSync: true, lagEntries: 5 };
    expect(await statuses("/replica?lag=5", "/replica?lag=4", "/sync")).toEqual([200, 503, 200]);
    expect((await httpRequest("GET", "/health")).body).toMatchObject({
      status: "ok",
      replication: { mode: "standalone", node_id: "n1", lag_entries: 5, peers: [] },
    });
    expect((await httpRequest("GET", "/metrics")).body.text).toContain("nornicdb_raft_term");
    replicator.healthOverride = { isLeader: false, leaderId: null, role: "follower" };
    expect(await statuses("/replica", "/read-only", "/readyz/leader")).toEqual([503, 200, 503]);
  });

  it("lists members with their log positions, and null where unknown", async () => {
    const follower = { healthy: true, state: "replicate", lastContactMs: 5 };
    const peers = [
      { ...follower, id: "n2", address: "h:2", role: "follower", lag: 0 },
      { ...follower, id: "n3", address: "h:3", role: "learner", lag: null, healthy: false },
    ];
    replicator.healthOverride = { peers, address: "h:1", leaderAddr: "h:1", role: "leader" };
    await httpRequest("PUT", "/nodes/a", {});
    const status = await httpRequest("GET", "/cluster/status");
    expect(status.body).toMatchObject({
      leader: { id: "n1", address: "h:1" },
      as_seen_by: "n1",
      write_outage: false,
      members: [
        { id: "n1", address: "h:1", role: "leader", match_index: 1, lag: 0 },
        { id: "n2", address: "h:2", role: "follower", match_index: 1, lag: 0 },
        { id: "n3", role: "learner", healthy: false, match_index: null, lag: null },
      ],
    });
    expect((await httpRequest("GET", "/cluster/health")).status).toBe(503);
    const lag = (await httpRequest("GET", "/admin/replication/lag")).body;
    expect(lag).toMatchObject({
      lag_entries: 0,
      peers: [{ lag_entries: 0 }, { lag_entries: null }],
    });
    replicator.healthOverride = { leaderId: null };
    expect((await httpRequest("GET", "/cluster/status")).body).toMatchObject({
      leader: null,
      write_outage: true,
    });
  });

  it("serves admin reads; a command that the mode lacks returns CONFLICT", async () => {
    await httpRequest("PUT", "/nodes/a", {});
    for (const path of [
      "/cluster/status",
      "/cluster/nodes",
      "/cluster/health",
      "/admin/cluster/status",
      "/admin/raft/state",
      "/admin/replication/lag",
      "/admin/wal/position",
      "/admin/history",
    ]) {
      expect([path, (await httpRequest("GET", path)).status]).toEqual([path, 200]);
    }
    expect((await httpRequest("GET", "/admin/history")).body.failovers).toEqual([]);
    expect((await httpRequest("POST", "/admin/verify")).body).toMatchObject({
      equal: true,
      shards: 1024,
    });
    const add = await httpRequest("POST", "/admin/cluster/add", { node_id: "n2", address: "x:1" });
    expect(add).toMatchObject({
      status: 409,
      body: {
        code: "CONFLICT",
        detail: expect.stringMatching(
          /needs mode raft or multi_region; this node runs standalone$/,
        ),
      },
    });
    expect((await httpRequest("GET", "/admin/conflicts")).status).toBe(409);
    const snapshot = await fetch(`${base}/admin/snapshot`);
    expect(snapshot.headers.get("nornic-snapshot-index")).toBe("1");
    expect((await snapshot.arrayBuffer()).byteLength).toBeGreaterThan(0);
  });

  it("the API describes itself as OpenAPI 3.1, every route with its parameters", async () => {
    const { body } = await httpRequest("GET", "/openapi.json");
    expect(body.openapi).toBe("3.1.0");
    const paths = body.paths as Record<string, Record<string, { parameters?: { name: string }[] }>>;
    expect(Object.keys(paths)).toContain("/nodes/{id}");
    const names = paths["/nodes"]!.get!.parameters!.map(({ name }) => name);
    expect(names).toContain("where.KEY");
    expect(JSON.stringify(body)).toContain("#/components/schemas/Problem");
    const types = (path: string, method: string, status: number) => {
      const { responses } = paths[path]![method]! as unknown as {
        responses: Record<number, { content?: object }>;
      };
      return Object.keys(responses[status]?.content ?? {});
    };
    const { schemas } = body.components as { schemas: Record<string, Described> };
    expect(schemas.EdgePatch).toMatchObject({ required: ["properties"] });
    const steps = schemas.Operation!.oneOf!.map((step) => step.properties!.op!.enum![0]);
    expect(steps).toContain("create_schema");
    expect(steps).not.toContain("check");
    expect(schemas.Operation!.oneOf![3]!.required).toEqual(["op", "id", "from", "to", "type"]);
    expect(types("/nodes/{id}", "put", 201)).toEqual(["application/json"]);
    expect(types("/nodes/{id}", "put", 422)).toEqual(["application/problem+json"]);
    expect(types("/metrics", "get", 200)).toEqual(["text/plain"]);
    expect(types("/changes", "get", 200)).toEqual(["application/x-ndjson", "text/event-stream"]);
    expect(JSON.stringify(paths["/nodes/{id}"]!.put)).toContain('"307"');
  });

  it("HT-14 requires credentials on all but health routes, and rate limits failures (FC-171)", async () => {
    await serve({ authentication: "neo:secret" });
    const basic = (password: string) => ({
      authorization: `Basic ${Buffer.from(`neo:${password}`).toString("base64")}`,
    });
    const none = await httpRequest("PUT", "/nodes/a", {});
    expect(none).toMatchObject({ status: 401, body: { code: "UNAUTHENTICATED" } });
    expect(none.headers.get("www-authenticate")).toContain("Basic");
    expect((await httpRequest("GET", "/livez")).status).toBe(200);
    expect((await httpRequest("PUT", "/nodes/a", {}, basic("secret"))).status).toBe(201);
    const statuses = [];
    for (let guess = 0; guess < 11; guess += 1) {
      statuses.push((await httpRequest("GET", "/nodes/a", undefined, basic(`no${guess}`))).status);
    }
    expect(statuses).toEqual([...Array(10).fill(401), 429]);
  });
});

describe("shutdown", () => {
  it("HT-15 completes requests in flight before closing (FC-156)", async () => {
    const release = replicator.hold();
    const write = httpRequest("PUT", "/nodes/a", {});
    while (service.admission.requests === 0) await new Promise(setImmediate);
    const closed = server.close();
    expect(server.close()).toBe(closed);
    release();
    expect((await write).status).toBe(201);
    await closed;
    await expect(httpRequest("GET", "/livez")).rejects.toThrow();
  });

  it("HT-15 writes still pending after the drain fail with an unknown outcome (FC-156, FC-192)", async () => {
    await serve({ http: { drainMs: 1, forceCloseMs: 10_000 } });
    replicator.hold();
    const write = httpRequest("PUT", "/nodes/a", {});
    while (service.admission.requests === 0) await new Promise(setImmediate);
    await server.close();
    expect(await write).toMatchObject({ status: 504, body: { outcome: "unknown" } });
    expect(service.admission.requests).toBe(0);
  });
});
