import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, afterEach, describe, expect, it } from "vitest";
import { httpRequest } from "../harness/http-request.js";
import { openGraph } from "../harness/library.js";
import { NORNICCTL, startNornicd } from "../harness/nornicd.js";
import {
  RELEASES,
  type Release,
  releasedFile,
  releasedJson,
  unpackReleased,
} from "../harness/released-files.js";
import { runNode } from "../harness/run-program.js";
import { until } from "../harness/until.js";
import {
  BOLT_AND_SQL,
  listenersOf,
  runRecordedQueries,
} from "../harness/workloads/recorded-queries.js";
import { repeated } from "../support/lane-sampling.js";
import { PLACEMENT } from "./mixed-cluster.js";

const PAGE = 1_000;
const CATCH_UP = { timeout: 120_000, interval: 200 };
const EDGES =
  "MATCH (a)-[r]->(b) RETURN elementId(r), elementId(a), elementId(b), type(r), properties(r)";

interface Content {
  readonly nodes: readonly { readonly id: string; readonly version: number }[];
  readonly edges: readonly {
    readonly id: string;
    readonly from: string;
    readonly to: string;
    readonly type: string;
    readonly properties?: object;
  }[];
  /** The nodes that an index lookup returns. */
  readonly indexed: readonly string[];
}

interface Node {
  readonly url: string;
  readonly boltUrl: string;
  readonly sqlUrl: string;
  close(): Promise<unknown>;
}

const folder = mkdtempSync(path.join(tmpdir(), "released-stores-"));
const running: Node[] = [];
afterEach(async () => {
  await Promise.all(running.splice(0).map((node) => node.close()));
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

async function startEmbedded(dataDir: string, settings: Record<string, string>): Promise<Node> {
  const env = { ...settings, ...PLACEMENT, NORNICDB_HTTP_ADDR: "127.0.0.1:0" };
  const graph = await openGraph({ dataDir, env });
  return {
    url: graph.httpUrl as string,
    boltUrl: graph.boltUrl as string,
    sqlUrl: graph.sqlUrl as string,
    close: () => graph.close(),
  };
}

async function startProcess(dataDir: string, environment: Record<string, string>): Promise<Node> {
  const node = await startNornicd({ dataDir, environment });
  return { url: node.url, ...(await listenersOf(node)), close: () => node.kill("SIGKILL") };
}

const startNode = repeated(startEmbedded, startProcess);

/**
 * Waits for a port that is in use, because member addresses are stored in the fixture and cannot
 * change.
 */
async function start(dataDir: string, environment: Record<string, string> = {}): Promise<Node> {
  for (;;) {
    try {
      const node = await startNode(dataDir, { ...BOLT_AND_SQL, ...environment });
      running.push(node);
      return node;
    } catch (error) {
      if (!String(error).includes("EADDRINUSE")) throw error;
    }
  }
}

async function contentOf({ url }: Node): Promise<Content> {
  const nodes: Content["nodes"][number][] = [];
  for (let cursor = ""; ; ) {
    const { body } = await httpRequest(`${url}/nodes?consistency=ONE&limit=${PAGE}${cursor}`);
    nodes.push(...body.items);
    if (body.cursor === undefined) break;
    cursor = `&cursor=${body.cursor}`;
  }
  const found = await httpRequest(
    `${url}/nodes?consistency=ONE&label=Person&where.group=3&limit=${PAGE}`,
  );
  const { body } = await httpRequest(`${url}/query`, "POST", {
    statement: EDGES,
    consistency: "ONE",
  });
  const edges = body.rows.map(
    ([id, from, to, type, properties]: [string, string, string, string, object]) => {
      return { id, from, to, type, properties };
    },
  );
  return { nodes, edges, indexed: found.body.items.map(({ id }: { id: string }) => id) };
}

/** Every node returns what the release returned for the same store, and replicates a new write. */
async function holds(nodes: readonly Node[], release: Release, name: string): Promise<void> {
  const recorded = releasedJson<Content>(release, name);
  // Versions are positions in a region's own log.
  const sameVersions = name !== "regions";
  const byId = (a: { readonly id: string }, b: { readonly id: string }) => (a.id < b.id ? -1 : 1);
  const plain = ({ nodes: all, edges, indexed }: Content) => ({
    nodes: all.map((node) => (sameVersions ? node : { ...node, version: 0 })).sort(byId),
    edges: edges
      .map(({ id, from, to, type, properties = {} }) => ({ id, from, to, type, properties }))
      .sort(byId),
    indexed: [...indexed].sort(),
  });
  for (const node of nodes) {
    // A member that was stopped early has to catch up first.
    await expect.poll(async () => plain(await contentOf(node)), CATCH_UP).toEqual(plain(recorded));
  }
  // The first release had no query languages.
  if (release !== "cd62eb7") {
    const results = releasedJson<Record<string, unknown>>(release, `${name}-queries`);
    for (const node of nodes) {
      // In 12f5ee3, indexes and constraints are local to the region that created them, the first one.
      const hasSchema = release !== "12f5ee3" || name !== "regions" || node === nodes[0];
      const statements = Object.keys(results).filter(
        (text) => hasSchema || !text.startsWith("SHOW"),
      );
      const expected = Object.fromEntries(statements.map((text) => [text, results[text]]));
      expect(await runRecordedQueries(node, statements)).toEqual(expected);
    }
  }
  const leader = await until("a node leads", async () => {
    const probes = await Promise.all(nodes.map(({ url }) => httpRequest(`${url}/leader`)));
    return nodes[probes.findIndex(({ status }) => status === 200)];
  });
  const { status, text } = await httpRequest(`${leader.url}/nodes/new`, "PUT", { labels: ["New"] });
  expect(status, text).toBe(201);
  for (const { url } of nodes) {
    await until(`${url} has it`, async () => {
      return (await httpRequest(`${url}/nodes/new?consistency=ONE`)).status === 200;
    });
  }
}

interface Member {
  readonly id: string;
  readonly port: number;
  readonly region?: string;
}

const at = ({ port }: Member) => `127.0.0.1:${port}`;

describe.each(RELEASES)("data written by %s opens intact", (release) => {
  const unpack = (name: string) => unpackReleased(release, name, path.join(folder, release, name));

  /** @param settingsOf - additional settings of a member, given one of its peers */
  async function startMembers(
    name: string,
    mode: string,
    settingsOf: (own: Member, other: Member) => Record<string, string> = () => ({}),
  ): Promise<Node[]> {
    const members = releasedJson<Member[]>(release, `${name}-nodes`);
    const nodes = members.map((own) =>
      start(unpack(`${name}-${own.id}`), {
        NORNICDB_CLUSTER_MODE: mode,
        NORNICDB_CLUSTER_NODE_ID: own.id,
        NORNICDB_CLUSTER_BIND_ADDR: at(own),
        ...settingsOf(own, members.find((one) => one !== own) as Member),
      }),
    );
    return Promise.all(nodes);
  }

  it.each(["standalone", "standalone-killed"])("%s", async (name) => {
    await holds([await start(unpack(name))], release, "standalone");
  });

  it("a snapshot", async () => {
    const file = path.join(folder, `${release}.snapshot`);
    const dataDir = path.join(folder, release, "restored");
    writeFileSync(file, releasedFile(release, "standalone.snapshot"));
    const { code, err } = await runNode([
      NORNICCTL,
      "snapshot",
      "restore",
      file,
      "--data-dir",
      dataDir,
    ]);
    expect(code, err).toBe(0);
    await holds([await start(dataDir)], release, "standalone");
  });

  it("a cluster", async () => {
    await holds(await startMembers("raft", "raft"), release, "raft");
  });

  it("a pair", async () => {
    const nodes = await startMembers("pair", "ha_standby", (own, other) => ({
      NORNICDB_CLUSTER_HA_ROLE: own.id === "p1" ? "primary" : "standby",
      NORNICDB_CLUSTER_HA_PEER_ADDR: at(other),
    }));
    await holds(nodes, release, "pair");
  });

  it("two regions", async () => {
    const nodes = await startMembers("regions", "multi_region", (own, other) => ({
      NORNICDB_CLUSTER_REGION_ID: `${own.region}`,
      NORNICDB_CLUSTER_REMOTE_REGIONS: `${other.region}:${at(other)}`,
    }));
    await holds(nodes, release, "regions");
  });
});
