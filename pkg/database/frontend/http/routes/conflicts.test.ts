import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { createTestService, type DirectReplicator } from "../../../../../test/support/service.ts";
import type { HttpServer } from "../../../../admin/http/listener.ts";
import { parseRegionId, type RegionId } from "../../../../base/index.ts";
import { silentLogger } from "../../../../runtime/index.ts";
import { systemClock, systemRandom, systemTimers } from "../../../../runtime/node/index.ts";
import { encodeRegionOperation, openRegionStorage } from "../../../../storage/index.ts";
import { createHttpServer } from "../server.ts";

const [EU, US] = ["eu", "us"].map((name) => parseRegionId(name)) as [RegionId, RegionId];
const folders: string[] = [];
const open: (() => PromiseLike<void>)[] = [];
let replicator: DirectReplicator;
let base: string;
let sequence: number;

beforeEach(async () => {
  sequence = 0;
  const folder = mkdtempSync(join(tmpdir(), "conflicts-"));
  folders.push(folder);
  const storage = await openRegionStorage({ path: join(folder, "graph.db") });
  const fixture = createTestService(
    { clock: systemClock, timers: systemTimers, random: systemRandom },
    {},
    storage,
  );
  replicator = fixture.replicator;
  const server: HttpServer = await createHttpServer({
    service: fixture.service,
    address: { host: "127.0.0.1", port: 0 },
    timers: systemTimers,
    random: systemRandom,
    logger: silentLogger,
    metricsText: () => "",
    httpOf: () => undefined,
    findHttp: () => undefined,
  });
  const { port } = await server.listen();
  base = `http://127.0.0.1:${port}`;
  open.push(
    () => server.close(),
    async () => storage.close(),
  );
  const settings = { self: EU, others: [US], strategy: "manual", driftMsMax: 1_000 } as const;
  await replicator.apply(encodeRegionOperation({ op: "settle", settings }));
});
afterEach(async () => {
  for (const close of open.splice(0)) await close();
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true });
});

interface Body {
  readonly conflicts: readonly { readonly id: string; readonly key: string }[];
  readonly after?: string;
  readonly code?: string;
  readonly field?: string;
  readonly properties?: unknown;
}

async function httpRequest(method: string, path: string, body?: unknown, key?: string) {
  const response = await fetch(base + path, {
    method,
    headers: {
      ...(body === undefined ? {} : { "content-type": "application/json" }),
      ...(key === undefined ? {} : { "idempotency-key": key }),
    },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  return { status: response.status, body: (await response.json()) as Body };
}

/** Applies a concurrent write of property `x` from the other region. */
async function there(id: string, value: string): Promise<void> {
  sequence += 1;
  const text = JSON.stringify({
    origin: US,
    seq: sequence,
    clock: [1, sequence],
    seen: [],
    things: [{ key: `n:${id}`, life: true, fresh: true, put: [["x", value]] }],
    closed: [],
  });
  const contains = new Map([[US, sequence]]);
  const receive = { op: "receive", from: US, upTo: sequence, contains, texts: [text] } as const;
  await replicator.apply(encodeRegionOperation(receive));
}

async function disagree(id: string): Promise<void> {
  await httpRequest("PUT", `/nodes/${encodeURIComponent(id)}`, { properties: { x: "eu" } });
  await there(id, "us");
}

const place = (id: string) => `/admin/conflicts/${encodeURIComponent(id)}`;

it("lists conflicts in pages, shows them, and removes them once resolved", async () => {
  for (const id of ["a", "b/c?", "d"]) await disagree(id);
  const first = await httpRequest("GET", "/admin/conflicts?limit=2");
  expect(first).toMatchObject({
    status: 200,
    body: { conflicts: [{ key: "n:a" }, { key: "n:b/c?" }], after: "n:b/c?" },
  });
  const rest = await httpRequest("GET", `/admin/conflicts?after=${encodeURIComponent("n:b/c?")}`);
  expect(rest.body.conflicts).toMatchObject([{ key: "n:d" }]);
  expect(rest.body.after).toBeUndefined();
  const id = first.body.conflicts[1]?.id as string;
  expect(await httpRequest("GET", place(id))).toEqual({
    status: 200,
    body: first.body.conflicts[1],
  });

  const choice = { keep: "loser", origin: "us", seq: 2 };
  const resolved = await httpRequest("POST", `${place(id)}/resolve`, choice, "once");
  expect(resolved).toMatchObject({ status: 200, body: { id, receipt: { replayed: false } } });
  // The only loser need not be named, also in a retry after the conflict has ended.
  const again = await httpRequest("POST", `${place(id)}/resolve`, { keep: "loser" }, "once");
  expect(again).toMatchObject({ status: 200, body: { id, receipt: { replayed: true } } });
  expect((await httpRequest("GET", "/nodes/b%2Fc%3F")).body.properties).toEqual({ x: "us" });
  const open = await httpRequest("GET", "/admin/conflicts?state=open");
  expect(open.body.conflicts.map(({ key }) => key)).toEqual(["n:a", "n:d"]);
  const ended = await httpRequest("GET", "/admin/conflicts?state=ended");
  expect(ended.body.conflicts).toMatchObject([{ id, how: "resolved", endedBy: { origin: EU } }]);
  expect((await httpRequest("GET", place(id))).body).toEqual(ended.body.conflicts[0]);
});

it("resolves a conflict by keeping the winner or with a new value", async () => {
  for (const id of ["a", "b"]) await disagree(id);
  const { conflicts } = (await httpRequest("GET", "/admin/conflicts")).body;
  const choices = [{ keep: "winner" }, { value: [1, 2] }];
  for (const [at, { id }] of conflicts.entries()) {
    await httpRequest("POST", `${place(id)}/resolve`, choices[at]);
  }
  expect((await httpRequest("GET", "/nodes/a")).body.properties).toEqual({ x: "eu" });
  expect((await httpRequest("GET", "/nodes/b")).body.properties).toEqual({ x: [1, 2] });
});

it("refuses an invalid resolution, names the field, and writes nothing", async () => {
  await disagree("a");
  const [conflict] = (await httpRequest("GET", "/admin/conflicts")).body.conflicts;
  const id = conflict?.id as string;
  const problem = async (body: unknown) => {
    const response = await httpRequest("POST", `${place(id)}/resolve`, body);
    return [response.status, response.body.code, response.body.field ?? ""];
  };
  expect(await problem({})).toEqual([400, "INVALID", "keep"]);
  expect(await problem({ keep: "both" })).toEqual([400, "INVALID", "keep"]);
  expect(await problem({ keep: "winner", value: 1 })).toEqual([400, "INVALID", "keep"]);
  expect(await problem({ keep: "loser", seq: 1 })).toEqual([400, "INVALID", "origin"]);
  expect(await problem({ keep: "loser", origin: "us" })).toEqual([400, "INVALID", "seq"]);
  expect(await problem({ keep: "loser", origin: "us", seq: 9 })).toEqual([400, "INVALID", ""]);
  expect(await problem({ keep: "winner", strategy: 1 })).toEqual([400, "INVALID", "strategy"]);
  const gone = await httpRequest("POST", `${place("n:a/property:y/eu:1")}/resolve`, {
    keep: "winner",
  });
  expect(gone).toMatchObject({ status: 404, body: { code: "NOT_FOUND" } });
  expect((await httpRequest("GET", place("n:a"))).status).toBe(404);
  for (const query of ["limit=0", "limit=1001", "limit=x", "state=closed", "before=1"]) {
    expect((await httpRequest("GET", `/admin/conflicts?${query}`)).status).toBe(400);
  }
  expect((await httpRequest("GET", "/admin/conflicts")).body.conflicts).toHaveLength(1);
});
