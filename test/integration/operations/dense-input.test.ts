/**
 * Sends every listener the densest input that its limits allow, at the smallest memory budget. CI
 * sends the core cases at their largest size to one node. A release sends all cases with every role
 * through a follower, and halves the size until the input is served.
 */

import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { text as readText } from "node:stream/consumers";
import { afterAll, beforeEach, describe, expect, it, vi } from "vitest";
import {
  LocalCluster,
  loopbackAddresses,
  numberedIds,
} from "../../../cmd/testing/launcher/index.ts";
import { MEMORY_BUDGET_BYTES_MIN } from "../../../pkg/base/memory-plan.ts";
import { NORNICD, spawnNode } from "../../harness/nornicd.ts";
import { QUERY_LISTENERS, queryPortsOf } from "../../harness/query-clients.ts";
import { untilOk } from "../../harness/readiness.ts";
import {
  fill,
  http,
  httpHead,
  postgres,
  ROLES,
  type Sender,
  type Target,
  tokenOf,
} from "../../support/dense-input.ts";
import { repeated, repetition } from "../../support/lane-sampling.ts";
import { requests } from "../../support/sql/bare-connection.ts";
import {
  type DenseCase,
  executeSql,
  GRAPH_CASES,
  type Listener,
  SQLITE_CASES,
} from "./dense-cases.ts";

vi.setConfig({ testTimeout: repeated(300_000, 600_000), hookTimeout: 120_000 });

const IDS = numberedIds(repeated(1, 2));
const SENDERS = repeated<readonly Sender[]>(["anonymous", "admin"], ["anonymous", ...ROLES]);
const CORE =
  /POST \/nothing|never arrives|^a list in|^(objects|maps) (as a parameter|over|in a command)|^(computed )?rows in SQL|^uses of|HELLO|frames of objects/;
const REFUSED =
  /TOO_LARGE|OVERLOADED|closed with 10(09|13)|C5[34][02]00|NORNICDB_\w*MEMORY_\w*BYTES|max-old-space-size/;
const DENIED =
  /^(HTTP.1.1 )?40[13] |Security\.|C(28P01|28000|42501|25006|08P01)|closed with 1008|FORBIDDEN|role read does not permit/;
const SMALLEST_BYTES = 2_000;

/** The nodes of one kind of state. Writes need all of them, so each must apply every entry. */
async function startNodes(isSqlite: boolean, budgetBytes: number) {
  const directory = mkdtempSync(`${tmpdir()}/dense-input-`);
  const digest = (role: Sender): string => createHash("sha256").update(tokenOf(role)).digest("hex");
  const tokens = ROLES.map((role) => `${role} ${role} sha256:${digest(role)}\n`);
  writeFileSync(`${directory}/tokens`, tokens.join(""), { mode: 0o600 });
  const admin = await loopbackAddresses(IDS);
  const cluster = new LocalCluster({
    directory,
    topology: { mode: "raft", voters: IDS },
    addresses: await loopbackAddresses(IDS),
    process: { program: NORNICD, args: isSqlite ? ["sqlite"] : [] },
    spawn: spawnNode,
    environment: (id) => ({
      ...(isSqlite ? { NORNICDB_HRANA_ADDR: "127.0.0.1:0" } : QUERY_LISTENERS),
      NORNICDB_ADMIN_ADDR: admin.get(id) as string,
      NORNICDB_AUTH_TOKENS_FILE: `${directory}/tokens`,
      NORNICDB_CLUSTER_SECRET: "0123456789abcdef0123456789abcdef",
      NORNICDB_CLUSTER_RAFT_COMMIT_TIMEOUT: "60s",
      ...(IDS.length > 1 && { NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "5s" }),
      NORNICDB_MEMORY_BYTES: String(budgetBytes),
      // Node.js chooses this heap limit in a container of the smallest budget.
      NODE_OPTIONS: "--max-old-space-size=128",
    }),
  });
  await Promise.all(IDS.map((id) => cluster.launch(id)));
  for (const id of IDS) await untilOk(`${cluster.node(id).url}/readyz`);
  const leader = await cluster.findLeader();
  const follower = IDS.find((id) => id !== leader) ?? (leader as string);
  const portOf = (listener: Listener, id: string): number => {
    if (listener === "peer") return cluster.port(id);
    if (listener === "bolt" || listener === "sql") return queryPortsOf(cluster.node(id))[listener];
    return Number((listener === "admin" ? admin.get(id) : cluster.node(id).url)?.split(":").at(-1));
  };
  const target = (listener: Listener, sender: Sender, id = follower): Target => ({
    port: portOf(listener, id),
    sender,
  });
  const sql = (text: string, id?: string): Promise<string> =>
    isSqlite
      ? executeSql(target("hrana", "admin", id), text)
      : postgres(target("sql", "admin", id), requests.query(text));
  return { cluster, target, sql };
}

const withoutBudget = ({ listener, title }: DenseCase): boolean =>
  listener !== "sql" && /^(objects|maps) (as a parameter|in a command|to POST)/.test(title);

describe.each([
  { name: "the graph", cases: GRAPH_CASES, budgetBytes: MEMORY_BUDGET_BYTES_MIN },
  { name: "SQLite", cases: SQLITE_CASES, budgetBytes: MEMORY_BUDGET_BYTES_MIN },
  { name: "no budget", cases: GRAPH_CASES.filter(withoutBudget), budgetBytes: 0 },
])("$name", ({ cases, budgetBytes }) => {
  const isSqlite = cases === SQLITE_CASES;
  let nodes: Awaited<ReturnType<typeof startNodes>>;
  let isIntact = false;

  // One case that ends a node must not hide the results of the others.
  beforeEach(async ({ onTestFailed }) => {
    onTestFailed(() => {
      isIntact = false;
    });
    if (isIntact) return;
    await nodes?.cluster.destroy();
    nodes = await startNodes(isSqlite, budgetBytes);
    const key = isSqlite ? "integer" : "uuid DEFAULT gen_random_uuid()";
    expect(await nodes.sql(`CREATE TABLE t (id ${key} PRIMARY KEY, v int)`)).toMatch(
      /CREATE TABLE|affected_row/,
    );
    isIntact = true;
  });
  afterAll(() => nodes?.cluster.destroy());

  async function checkNodes(): Promise<void> {
    for (const id of IDS) {
      // A follower may still be applying a large entry, in the thread that the probe tests.
      const isLive = () => http(nodes.target("admin", "anonymous", id), "GET /livez");
      await expect.poll(isLive).toMatch(/^200/);
      expect(nodes.cluster.log(id)).not.toMatch(/out of memory|_unexpected|bolt_failed/i);
    }
  }

  for (const { listener, title, bytes, served, send } of cases) {
    it(`${listener}: ${title}`, repetition(!CORE.test(title)), async () => {
      for (const sender of SENDERS) {
        const isAllowed = sender === "admin" || (sender === "write" && listener !== "admin");
        const expected = [served, REFUSED, ...(isAllowed ? [] : [DENIED])];
        const response = await send(nodes.target(listener, sender), bytes);
        expect(response, sender).toMatch(
          new RegExp(expected.map(({ source }) => source).join("|")),
        );
      }
      await checkNodes();
      if (repeated(true, false)) return;
      // The largest input that is admitted takes the most memory.
      for (let size = bytes / 2; ; size = Math.floor(size / 2)) {
        const response = await send(nodes.target(listener, "admin"), size);
        if (served.test(response)) break;
        expect(response, `${size} bytes`).toMatch(size > SMALLEST_BYTES ? REFUSED : served);
      }
      await checkNodes();
    });
  }

  if (cases === GRAPH_CASES) {
    it("runs an ordinary script whose text, once for each statement, would exceed the heap", async () => {
      const script = `SET application_name = 'a'; /* ${fill("x", 1_000)} */`.repeat(600);
      expect(await nodes.sql(`${script} SELECT 1`)).toContain("SELECT 1");
    });

    it.each([
      ["valid requests", "host: 127.0.0.1\r\n"],
      ["requests without a host", ""],
      ["unknown expectations", "host: a\r\nexpect: b\r\n"],
    ])("survives pipelined %s from many clients that arrive at once", async (_, headers) => {
      const target = nodes.target("http", "anonymous", IDS[0]);
      const sockets = Array.from({ length: 100 }, () => connect(target.port, "127.0.0.1"));
      const closed = sockets.map(
        (socket) => new Promise((resolve) => socket.on("error", () => {}).on("close", resolve)),
      );
      for (const socket of sockets) socket.write(httpHead(target, "GET /livez"));
      await Promise.all(sockets.map((socket) => once(socket, "data")));
      const last = httpHead(target, "GET /livez", { connection: "close" });
      const text = fill(`GET /readyz HTTP/1.1\r\n${headers}\r\n`, 60_000) + last;
      const child = nodes.cluster.node(IDS[0]).process;
      child.kill("SIGSTOP");
      for (const socket of sockets) socket.write(text);
      child.kill("SIGCONT");
      await Promise.all(closed);
      await checkNodes();
    });

    it("answers a long pipeline completely and in order", async () => {
      const target = nodes.target("http", "anonymous");
      const round = [
        httpHead(target, "GET /livez"),
        httpHead(target, "GET /nothing"),
        httpHead(target, "GET /livez", { expect: "more" }),
      ];
      const socket = connect(target.port, "127.0.0.1");
      socket.write(`${round.join("").repeat(200)}GET /livez HTTP/1.1\r\n\r\n`);
      const statuses = (await readText(socket)).match(/(?<=HTTP.1.1 )\d+ /g);
      expect(statuses?.join("")).toBe(`${"200 404 417 ".repeat(200)}400 `);
    });

    it("directs a client of Neo4j's other paths to those that it serves", async () => {
      const target = nodes.target("http", "anonymous");
      expect(await http(target, "POST /db/neo4j/tx/commit")).toContain("POST /db/neo4j/query/v2");
      const root = `http://127.0.0.1:${target.port}/`;
      for (const path of ["browser", "browser/"]) expect((await fetch(root + path)).url).toBe(root);
    });
  }

  if (isSqlite)
    it("every node applies an ordinary INSERT of 3 MB", async () => {
      const row = "(NULL, 'it''s a row'), ";
      const rows = fill(row, 3_000_000);
      expect(await nodes.sql(`INSERT INTO t VALUES ${rows} (NULL, 0)`)).toContain("affected_row");
      for (const id of IDS) {
        const counted = await nodes.sql("SELECT count(*) FROM t WHERE v = 'it''s a row'", id);
        expect(counted).toContain(`"value":"${rows.length / row.length}"`);
      }
    });
});
