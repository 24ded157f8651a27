import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import neo4j from "neo4j-driver";
import pg from "pg";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import type { Logger, Network, OpenGraphOptions } from "../../../pkg/api/index.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { loadConfig, openGraph, openReplicator, storage } from "../../harness/library.ts";
import { ROOT } from "../../harness/nornicd.ts";
import { untilServing } from "../../harness/readiness.ts";
import { runNode } from "../../harness/run-program.ts";

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(path.join(tmpdir(), "embedding-"));
  return () => rmSync(folder, { recursive: true });
});
afterEach(() => vi.unstubAllEnvs());

function recorder() {
  const warnings: string[] = [];
  const logger: Logger = {
    log: (level, event, message) => void (level === "warn" && warnings.push(`${event} ${message}`)),
    child: () => logger,
  };
  return { logger, warnings };
}

async function withGraph(
  options: OpenGraphOptions,
  use: (graph: Awaited<ReturnType<typeof openGraph>>) => unknown = () => {},
) {
  const graph = await openGraph(options);
  try {
    await use(graph);
  } finally {
    await graph.close();
  }
}

const put = (id: string) => storage.encodeOperations([{ op: "put_node", id }]);

describe("openReplicator", () => {
  it("locks the data directory until it is closed, and keeps its identity", async () => {
    const first = await openReplicator({ dataDir: folder });
    await first.replicator.apply(put("a"));
    await expect(openReplicator({ dataDir: folder })).rejects.toMatchObject({ code: "ELOCKED" });
    await first.close();
    const second = await openReplicator(loadConfig({ overrides: { data_dir: folder } }).config);
    expect(second.config.nodeId).toBe(first.replicator.nodeId());
    expect(await second.storage.getNode("a", await second.replicator.read("ONE"))).toBeDefined();
    await second[Symbol.asyncDispose]();
  });

  it("releases the directory and the storage after a failed start", async () => {
    const limits = { commitTimeoutMs: -1 };
    await expect(openReplicator({ dataDir: folder }, { limits })).rejects.toThrow(
      /commitTimeoutMs/,
    );
    await (await openReplicator({ dataDir: folder, settings: { "cluster.node_id": "a" } })).close();
    const renamed = openReplicator({ dataDir: folder, settings: { "cluster.node_id": "b" } });
    await expect(renamed).rejects.toMatchObject({ code: "INVALID" });
    await (await openReplicator({ dataDir: folder })).close();
  });

  it("names the settings that only a server uses", async () => {
    const { logger, warnings } = recorder();
    const env = {
      NORNICDB_AUTH: "ann:secret-word",
      NORNICDB_BOLT_ENABLED: "false",
      NORNICDB_LOG_LEVEL: "debug",
    };
    await (await openReplicator({ env, dataDir: folder }, { logger })).close();
    expect(warnings).toEqual([
      expect.stringContaining(" NORNICDB_LOG_LEVEL: has no effect"),
      expect.stringContaining(" NORNICDB_AUTH: has no effect"),
    ]);
  });

  it("rejects a witness by name", async () => {
    const settings = { witness: true, "cluster.bind_addr": "127.0.0.1:0" };
    await expect(openReplicator({ dataDir: folder, settings })).rejects.toThrow(/witness/);
  });

  it.each(["raft", "ha_standby"] as const)(
    "%s replicates over an application's network with the default threads",
    async (mode) => {
      const example = path.join(ROOT, "examples/front-end/unix-network.mjs");
      const { unixNetwork: network }: { unixNetwork: Network } = await import(example);
      const environments = await clusterEnvironments(mode);
      const nodes = await Promise.all(
        environments.map((env) => openReplicator({ env }, { network })),
      );
      onTestFinished(async () => void (await Promise.all(nodes.map((node) => node.close()))));
      const wait = { timeout: 120_000 };
      await untilServing(nodes);
      const { index, term } = await nodes[0]!.replicator.apply(put("a"));
      for (const node of nodes) {
        const read = async () =>
          node.storage.getNode("a", await node.replicator.read("ONE", { after: { index, term } }));
        expect(await vi.waitFor(read, wait)).toMatchObject({ id: "a" });
        const tcp = new Promise((resolve, reject) => {
          const socket = connect(node.config.cluster.advertise).on("error", reject);
          socket.on("connect", () => resolve(socket.destroy()));
        });
        await expect(tcp).rejects.toMatchObject({ code: "ECONNREFUSED" });
      }
    },
  );
});

describe("openGraph", () => {
  it("keeps the types of values that any member writes back, and changes the others", async () => {
    const environments = await clusterEnvironments("raft", { NORNICDB_CLUSTER_THREADS: "single" });
    const nodes = await Promise.all(environments.map((env) => openGraph({ env })));
    onTestFinished(async () => void (await Promise.all(nodes.map((node) => node.close()))));
    await untilServing(nodes);
    const values = `{f: 1.0, zero: -0.0, n: 1, big: 9007199254740993, day: date('2026-01-31'),
        list: [2.0, 2], vector: [at IN range(0, 99) | at / 3.0], at: point({x: 1, y: 2})}`;
    for (const [own, graph] of nodes.entries()) {
      const { records } = await graph.query<{ n: string; r: string }>(
        `CREATE (n:N${own} ${values})-[r:R ${values}]->(n) RETURN elementId(n) AS n, elementId(r) AS r`,
      );
      const { n, r } = records[0]!;
      const types = async () => {
        const text = `MATCH (n:N${own})-[r]->() UNWIND [n, r] AS e
            RETURN [v IN [e.f, e.zero, e.n, e.big, e.day, e.at] + e.list + e.vector[..2] | valueType(v)] AS types`;
        const { records } = await graph.query<{ types: string[] }>(text, {}, { level: "QUORUM" });
        return records.map(({ types }) => types.join().replaceAll(" NOT NULL", ""));
      };
      const { labels, properties } = (await graph.get(n, { level: "QUORUM" }))!;
      const node = { labels, properties: { ...properties, more: 1 } };
      const edge = {
        from: n,
        to: n,
        type: "R",
        properties: (await graph.getEdge(r))!.properties,
      };
      await graph.put(n, node);
      await graph.putEdge(r, edge, { requestId: `edge ${own}` });
      await graph.patch(n, { properties: { f: properties.f } });
      await graph.write([
        { op: "put_node", id: n, ...node },
        { op: "put_edge", id: r, ...edge },
      ]);
      const kept = "FLOAT,FLOAT,INTEGER,INTEGER,DATE,POINT,FLOAT,INTEGER,FLOAT,FLOAT";
      expect(await types()).toEqual([kept, kept]);
      const changes = { f: 2, big: String(properties.big), day: String(properties.day) };
      await graph.put(n, { labels, properties: { ...properties, ...changes } });
      const changed = "INTEGER,FLOAT,INTEGER,STRING,STRING,POINT,FLOAT,INTEGER,FLOAT,FLOAT";
      expect(await types()).toEqual([changed, kept]);
    }
  });

  it("takes the password from the file that NORNICDB_CONFIG names; options override env", async () => {
    const file = path.join(folder, "nornicd.yaml");
    writeFileSync(file, "auth: ann:secret-word\n");
    const env = { NORNICDB_CONFIG: file, NORNICDB_DATA_DIR: path.join(folder, "overridden") };
    await withGraph({ env, dataDir: folder, bolt: "127.0.0.1:0" }, async ({ boltUrl }) => {
      const query = (auth?: Parameters<typeof neo4j.driver>[1]) => {
        const driver = neo4j.driver(boltUrl ?? "", auth);
        return driver.executeQuery("RETURN 1").finally(() => driver.close());
      };
      await expect(query()).rejects.toThrow();
      await query(neo4j.auth.basic("ann", "secret-word"));
    });
    expect(existsSync(env.NORNICDB_DATA_DIR)).toBe(false);
  });

  it.each([
    ["NORNICDB_CLUSTER_MODE", "raft", { "cluster.mode": "standalone" }],
    ["NORNICDB_CLUSTER_RAFT_JOIN", "127.0.0.1:7701", { "cluster.mode": "standalone" }],
    ["NORNICDB_DATA_DIR", "elsewhere", { data_dir: "here" }],
    ["NORNICDB_BACKUP_URL", "file:///elsewhere", { "backup.url": "file:///here" }],
    ["NORNICDB_CONFIG", "nornicd.yaml", undefined],
  ])("CF-37 without env, refuses to ignore %s", async (variable, value, settings) => {
    vi.stubEnv(variable, value);
    const refusal = new RegExp(`${variable}: set but not read.*env: process.env`);
    await expect(openGraph()).rejects.toThrow(refusal);
    await expect(openReplicator({})).rejects.toThrow(refusal);
    expect(() => loadConfig()).toThrow(refusal);
    expect(loadConfig(settings ? { settings } : { env: {} }).config.mode).toBe("standalone");
  });

  it("without env, names the variables that it does not read, but not their values", async () => {
    vi.stubEnv("NORNICDB_CLUSTER_MODE", "standalone");
    vi.stubEnv("NORNICDB_AUTH", "ann:secret-word");
    vi.stubEnv("NORNICDB_TOKEN", "of-a-client");
    const { logger, warnings } = recorder();
    await withGraph({ logger }, ({ replicator }) => expect(replicator.mode()).toBe("standalone"));
    await withGraph({ logger, env: {}, dataDir: folder }, (graph) =>
      expect(graph).toMatchObject({ boltUrl: null, httpUrl: null, sqlUrl: null }),
    );
    expect(warnings).toEqual([
      expect.stringMatching(/^environment_not_read NORNICDB_AUTH, NORNICDB_CLUSTER_MODE: set but/),
    ]);
  });

  it("prints configuration warnings without a logger", async () => {
    const file = path.join(folder, "env");
    writeFileSync(file, `NORNICDB_DATA_DIR=${folder}\nNORNICDB_CLUSTER_NODE_ID=seven\n`);
    const program = `
      const { openGraph } = await import(${JSON.stringify(path.join(ROOT, "dist/lib/index.js"))});
      const settings = { "cluster.ha.sync_mode": "sync" };
      const graph = await openGraph({ env: process.env, settings });
      console.log(graph.replicator.nodeId());
      await graph.close();`;
    const { out, err } = await runNode([
      `--env-file=${file}`,
      "--input-type=module",
      "-e",
      program,
    ]);
    expect(out).toBe("seven\n");
    expect(err).toMatch(/NornicWarning: cluster.ha.sync_mode: has no effect in mode standalone/);
  });

  it("serves HTTP and SQL when its settings say so, with authentication", async () => {
    const settings = {
      "http.enabled": true,
      "http.addr": "127.0.0.1:0",
      "sql.enabled": true,
      "sql.addr": "127.0.0.1:0",
      auth: "ann:secret-word",
    };
    let url = "";
    await withGraph({ settings }, async (graph) => {
      await graph.put("ada", { labels: ["Person"], properties: { name: "Ada" } });
      url = `${graph.httpUrl}/nodes/ada`;
      const headers = { authorization: `Basic ${btoa(settings.auth)}` };
      expect((await fetch(url)).status).toBe(401);
      expect(await (await fetch(url, { headers })).text()).toContain('"name":"Ada"');
      expect((await fetch(`${graph.httpUrl}/metrics`, { headers })).status).toBe(200);
      const client = new pg.Client(graph.sqlUrl?.replace("//", `//${settings.auth}@`));
      await client.connect();
      const { rows } = await client.query('SELECT name FROM "Person"').finally(() => client.end());
      expect(rows).toEqual([{ name: "Ada" }]);
      expect(graph.boltUrl).toBeNull();
    });
    await expect(fetch(url)).rejects.toThrow();
  });

  it("an address enables its listener, unless the listener is disabled", async () => {
    const env = {
      NORNICDB_BOLT_ADDR: "127.0.0.1:0",
      NORNICDB_HTTP_ADDR: "127.0.0.1:0",
      NORNICDB_HTTP_ENABLED: "false",
    };
    await withGraph({ env, dataDir: folder }, (graph) =>
      expect(graph).toMatchObject({ boltUrl: expect.stringMatching(/^bolt:/), httpUrl: null }),
    );
  });
});
