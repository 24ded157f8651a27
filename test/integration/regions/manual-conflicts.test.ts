import { writeFileSync } from "node:fs";
import { join } from "node:path";
import neo4j from "neo4j-driver";
import { expect, it, onTestFinished } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import type { Graph } from "../../../pkg/api/index.ts";
import {
  type Environment,
  type LogLine,
  recordingLogger,
  regionEnvironments,
} from "../../harness/embedded-cluster.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { openGraph } from "../../harness/library.ts";
import { untilServing } from "../../harness/readiness.ts";
import { WAIT } from "../../harness/replicators.ts";
import { runNornicctl } from "../../support/nornicctl.ts";

const [ADMIN, WRITER] = ["administering-0123456789", "writing-0123456789"];
const RESOLVE = "CALL nornic.conflicts.resolve($id, $choice)";
const MIXED = "Neo.ClientError.Transaction.ForbiddenDueToTransactionType";

/** Two regions that have both edited a ticket, and consumed its assignment, during a cut. */
async function diverged() {
  const settings = { NORNICDB_CLUSTER_CONFLICT_STRATEGY: "manual" };
  const [inEu = {}, inUs = {}] = await regionEnvironments(["eu", "us"], settings);
  const tokens = join(inEu.NORNICDB_DATA_DIR as string, "../tokens");
  writeFileSync(tokens, `admin ada ${ADMIN}\nwrite ben ${WRITER}\n`, { mode: 0o600 });
  const [port] = await freePorts(1);
  const lines: LogLine[] = [];
  const open = async (env: Environment, more: Environment): Promise<Graph> => {
    const options = { env: { ...env, ...more }, bolt: "127.0.0.1:0" };
    const graph = await openGraph({ ...options, logger: recordingLogger(lines) });
    onTestFinished(() => graph.close());
    return graph;
  };
  const single = { NORNICDB_CLUSTER_THREADS: "single" };
  const served = { NORNICDB_AUTH_TOKENS_FILE: tokens, NORNICDB_HTTP_ADDR: `127.0.0.1:${port}` };
  const edit = (graph: Graph, limit: number, at: string) =>
    graph.query(
      "MATCH (t:Ticket)-[r:OF]->() SET t.limit = $limit, t.at = $at, t.by = $at DELETE r",
      { limit, at },
    );
  let [eu, us] = await Promise.all([open(inEu, single), open(inUs, single)]);
  await untilServing([eu, us]);
  await eu.query("CREATE (:Ticket {limit: 0})-[:OF]->(:Agent)");
  await expect.poll(() => ticketOf(us), WAIT).toEqual({ limit: 0 });
  await us.close();
  await edit(eu, 50, "eu");
  await eu.close();
  us = await open(inUs, single);
  await untilServing([us]);
  await edit(us, 5000, "us");
  eu = await open(inEu, served);
  for (const graph of [eu, us]) await expect.poll(() => fieldsOf(graph), WAIT).toHaveLength(4);
  const { conflicts } = await eu.replicator.listConflicts();
  const idOf = (name: string) => conflicts.find(({ field }) => field.endsWith(name))?.id as string;
  const connect = (token: string) => {
    const options = { disableLosslessIntegers: true };
    const driver = neo4j.driver(eu.boltUrl as string, neo4j.auth.bearer(token), options);
    onTestFinished(() => driver.close());
    return driver;
  };
  return { eu, us, idOf, connect, lines };
}

const ticketOf = async (graph: Graph) =>
  (await graph.query("MATCH (t:Ticket) RETURN properties(t) AS t")).records[0]?.t;

const fieldsOf = async (graph: Graph) =>
  (await graph.replicator.listConflicts()).conflicts.map(({ field }) => field).sort();

it("MR-78 MR-79 under manual, only its own resolution ends a conflict, through every front end", async () => {
  const { eu, us, idOf, connect } = await diverged();
  const all = await fieldsOf(eu);
  const headers = { authorization: `Bearer ${ADMIN}` };
  const http = (route: string, method?: string, body?: unknown) =>
    httpRequest(`${eu.httpUrl}${route}`, method, body, headers);
  const resolve = (name: string, ...args: string[]) =>
    runNornicctl(
      ["--endpoint", eu.httpUrl as string, "conflicts", "resolve", idOf(name), ...args],
      {
        NORNICDB_TOKEN: ADMIN,
      },
    );
  const node = idOf("limit").slice(2).split("/")[0] as string;
  await connect(WRITER).executeQuery("MATCH (t:Ticket) SET t += {title: 'a', limit: t.limit}");
  expect((await http(`/nodes/${node}`, "PATCH", { properties: { by: "http" } })).status).toBe(200);
  await eu.put(node, { labels: ["Ticket"], properties: { limit: 70, at: "now", by: "library" } });
  expect(await fieldsOf(eu)).toEqual(all);
  expect((await http(`/admin/conflicts/${encodeURIComponent(idOf("limit"))}`)).body).toMatchObject({
    winner: { origin: "us", value: 5000 },
    losers: [{ origin: "eu", value: 50 }],
    superseded: true,
    current: { value: 70 },
  });
  expect((await http("/admin/conflicts")).body.explicit).toBe(true);

  const { result } = await eu.replicator.resolveConflict(idOf(":at"), { keep: "current" });
  expect(result).toMatchObject({ changed: false });
  expect((await resolve("consumed", "--keep", "loser")).out).toMatch(
    /^resolved at index \d+; the data is unchanged: both writes took effect/,
  );
  expect(await fieldsOf(eu)).toEqual(["property:by", "property:limit"]);
  expect((await resolve("limit", "--keep", "loser", "--entity")).out).toMatch(/index \d+\n$/);
  await expect.poll(() => fieldsOf(us), WAIT).toEqual([]);
  expect(await ticketOf(us)).toEqual({ limit: 50, at: "now", by: "eu" });
});

it("an administrator lists and resolves conflicts over Bolt", async () => {
  const { eu, us, idOf, connect, lines } = await diverged();
  const driver = connect(ADMIN);
  const rows = async (text: string, parameters = {}, config = {}) =>
    (await driver.executeQuery(text, parameters, config)).records.map((row) => row.toObject());
  const limit = { id: idOf("limit"), choice: { keep: "loser" } };
  expect(await rows("SHOW CONFLICTS WHERE field = 'property:limit'")).toMatchObject([
    {
      id: limit.id,
      kind: "value",
      winner: { origin: "us", value: 5000 },
      losers: [{ value: 50 }],
      superseded: false,
    },
  ]);
  for (const text of ["SHOW CONFLICTS", RESOLVE]) {
    await expect(connect(WRITER).executeQuery(text, limit)).rejects.toMatchObject({
      code: "Neo.ClientError.Security.Forbidden",
    });
  }

  const session = driver.session();
  const rolledBack = session.beginTransaction();
  await rolledBack.run(RESOLVE, limit);
  await rolledBack.rollback();
  for (const texts of [
    [RESOLVE, "CREATE ()"],
    ["CREATE ()", RESOLVE],
    [RESOLVE, RESOLVE],
  ]) {
    const work = session.executeWrite(async (tx) => {
      for (const text of texts) await tx.run(text, limit);
    });
    await expect(work).rejects.toMatchObject({ code: MIXED });
  }
  for (const [text, parameters, message] of [
    [`UNWIND [1, 2] AS n ${RESOLVE} YIELD changed RETURN n`, limit, /only one conflict/],
    [`${RESOLVE} YIELD changed CREATE ()`, limit, /cannot also write/],
    [`${RESOLVE} YIELD changed RETURN 1 / 0`, limit, /zero/],
    ["CALL apoc.cypher.run('SHOW CONFLICTS', {})", {}, /administration/],
    [RESOLVE, { ...limit, choice: { kept: "loser" } }, /no key kept/],
    [RESOLVE, { ...limit, choice: { value: 1, entity: true } }, /cannot be combined/],
    [RESOLVE, { ...limit, choice: { keep: "loser", origin: "eu", seq: 99 } }, /does not offer/],
    [RESOLVE, { id: "n:none/life/eu:1", choice: { keep: "winner" } }, /no open conflict/],
  ] as const)
    await expect(rows(text, parameters)).rejects.toThrow(message);
  await expect(rows(RESOLVE, limit, { routing: "READ" })).rejects.toThrow(/may only read/);
  await rows(`EXPLAIN ${RESOLVE}`, limit);
  expect(await rows("SHOW CONFLICTS YIELD id RETURN count(id) AS n")).toEqual([{ n: 4 }]);

  const once = { transactionConfig: { metadata: { requestId: "once" } } };
  for (const _ of [1, 2]) expect(await rows(RESOLVE, limit, once)).toEqual([{ changed: true }]);
  expect(await fieldsOf(eu)).toEqual(["consumed", "property:at", "property:by"]);
  expect(await rows(RESOLVE, { ...limit, id: idOf("consumed") })).toEqual([{ changed: false }]);
  const value = new neo4j.Date(2026, 1, 31);
  await session.run(RESOLVE, { id: idOf(":at"), choice: { value } });
  expect(await rows("MATCH (t:Ticket) RETURN t.at.day AS day, t.limit AS limit")).toEqual([
    { day: 31, limit: 50 },
  ]);

  const outdated = session.beginTransaction();
  await outdated.run(RESOLVE, { id: idOf(":by"), choice: { keep: "winner" } });
  await eu.query("MATCH (t:Ticket) SET t.by = 'meanwhile'");
  await expect(outdated.commit()).rejects.toThrow(/is resolved, but another write came first/);
  await expect.poll(() => fieldsOf(us), WAIT).toEqual([]);
  expect(JSON.stringify(lines)).toMatch(/resolve conflict/);
});
