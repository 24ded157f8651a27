import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout } from "node:timers/promises";
import { afterAll, afterEach, describe, expect, it } from "vitest";
import { freePorts, loopback } from "../../cmd/testing/launcher/index.ts";
import { LEVEL_FLOOR } from "../../pkg/replication/ports/format-level.ts";
import { httpRequest } from "../harness/http-request.ts";
import { openGraph } from "../harness/library.ts";
import { startNornicd } from "../harness/nornicd.ts";
import { requires } from "../harness/prerequisites.ts";
import { buildReleased } from "../harness/released.ts";
import {
  RELEASES,
  type Release,
  releasedFile,
  releasedJson,
  unpackReleased,
} from "../harness/released-files.ts";
import { until } from "../harness/until.ts";
import {
  BOLT_AND_SQL,
  listenersOf,
  runRecordedQueries,
} from "../harness/workloads/recorded-queries.ts";
import { repeated } from "../support/lane-sampling.ts";
import { runNornicctl } from "../support/nornicctl.ts";
import { PLACEMENT } from "./mixed-cluster.ts";

const PAGE = 1_000;
const PORT_WAIT_MS = 90_000;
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
  const env = { NORNICDB_HTTP_ADDR: "127.0.0.1:0", ...settings, ...PLACEMENT };
  const graph = await openGraph({ dataDir, env });
  return {
    url: graph.httpUrl as string,
    boltUrl: graph.boltUrl as string,
    sqlUrl: graph.sqlUrl as string,
    close: () => graph.close(),
  };
}

async function startProcess(
  dataDir: string,
  environment: Record<string, string>,
  program?: string,
): Promise<Node> {
  const node = await startNornicd({ dataDir, environment, program });
  return { url: node.url, ...(await listenersOf(node)), close: () => node.kill("SIGKILL") };
}

const startNode = repeated(startEmbedded, startProcess);

const MEMBER_PORTS = new Set(
  RELEASES.flatMap((release) =>
    ["raft", "pair", "regions"].flatMap((name) => releasedJson<Member[]>(release, `${name}-nodes`)),
  ).map(({ port }) => port),
);

/** On port 0, a listener could get the port of a member that has not started, and keep it. */
async function clientAddress(): Promise<string> {
  const [port] = await freePorts(1);
  return MEMBER_PORTS.has(port) ? clientAddress() : loopback(port);
}

/**
 * Member addresses are stored in the fixtures, and some lie in the kernel's ephemeral range. Another
 * test's connection can hold such a port until it has closed and left TIME_WAIT.
 */
async function start(
  dataDir: string,
  environment: Record<string, string> = {},
  program?: string,
): Promise<Node> {
  const deadlineMs = performance.now() + PORT_WAIT_MS;
  for (;;) {
    try {
      const node = await (program ? startProcess : startNode)(
        dataDir,
        {
          ...BOLT_AND_SQL,
          NORNICDB_HTTP_ADDR: await clientAddress(),
          NORNICDB_BOLT_ADDR: await clientAddress(),
          NORNICDB_SQL_ADDR: await clientAddress(),
          ...environment,
        },
        program,
      );
      running.push(node);
      return node;
    } catch (error) {
      if (!String(error).includes("EADDRINUSE") || performance.now() > deadlineMs) throw error;
      await setTimeout(CATCH_UP.interval);
    }
  }
}

async function contentOf({ url }: Node): Promise<Content> {
  const nodes: Content["nodes"][number][] = [];
  for (let cursor = ""; ;) {
    const { body } = await httpRequest(`${url}/nodes?consistency=ONE&limit=${PAGE}${cursor}`);
    nodes.push(...body.items);
    if (body.cursor === undefined) break;
    cursor = `&cursor=${body.cursor}`;
  }
  const found = await httpRequest(
    `${url}/nodes?consistency=ONE&label=Person&where.group=3&limit=${PAGE}`,
  );
  const { status, text, body } = await httpRequest(`${url}/query?consistency=ONE`, "POST", {
    statement: EDGES,
  });
  expect(status, text).toBe(200);
  const edges = body.rows.map(
    ([id, from, to, type, properties]: [string, string, string, string, object]) => {
      return { id, from, to, type, properties };
    },
  );
  return { nodes, edges, indexed: found.body.items.map(({ id }: { id: string }) => id) };
}

async function stop(node: Node): Promise<void> {
  running.splice(running.indexOf(node), 1);
  await node.close();
}

const levelOf = async ({ url }: Node) => (await httpRequest(`${url}/admin/upgrade`)).body.level;
const put = ({ url }: Node, id: string) => httpRequest(`${url}/nodes/${id}`, "PUT", {});

async function expectPut(node: Node, id: string): Promise<void> {
  const { status, text } = await put(node, id);
  expect(status, text).toBe(201);
}

async function expectNode({ url }: Node, id: string): Promise<void> {
  await until(`${url} has ${id}`, async () => {
    return (await httpRequest(`${url}/nodes/${id}?consistency=ONE`)).status === 200;
  });
}

function leaderOf(nodes: readonly Node[]): Promise<Node> {
  return until("a node leads", async () => {
    const probes = await Promise.all(nodes.map(({ url }) => httpRequest(`${url}/leader`)));
    return nodes[probes.findIndex(({ status }) => status === 200)];
  });
}

async function expectEqualReplicas(nodes: readonly Node[]): Promise<void> {
  const { body } = await httpRequest(`${(await leaderOf(nodes)).url}/admin/verify`, "POST", {});
  expect(body).toMatchObject({ equal: true });
}

async function nornicctl(...args: string[]): Promise<void> {
  const { code, err } = await runNornicctl(args);
  expect(code, err).toBe(0);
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
  await expectPut(await leaderOf(nodes), "new");
  for (const node of nodes) {
    await expectNode(node, "new");
    expect(await levelOf(node)).toBe(LEVEL_FLOOR);
  }
  await expectEqualReplicas(nodes);
}

interface Member {
  readonly id: string;
  readonly port: number;
  readonly region?: string;
}

const at = ({ port }: Member) => `127.0.0.1:${port}`;

/** The settings of each deployment of the fixtures, given a member and one of its peers. */
const DEPLOYMENTS = {
  raft: () => ({ NORNICDB_CLUSTER_MODE: "raft" }),
  pair: (own: Member, other: Member) => ({
    NORNICDB_CLUSTER_MODE: "ha_standby",
    NORNICDB_CLUSTER_HA_ROLE: own.id === "p1" ? "primary" : "standby",
    NORNICDB_CLUSTER_HA_PEER_ADDR: at(other),
  }),
  regions: (own: Member, other: Member) => ({
    NORNICDB_CLUSTER_MODE: "multi_region",
    NORNICDB_CLUSTER_REGION_ID: `${own.region}`,
    NORNICDB_CLUSTER_REMOTE_REGIONS: `${other.region}:${at(other)}`,
  }),
};

const newDirectory = () => mkdtempSync(path.join(folder, "data-"));

/** Unpacks a deployment. @returns a function for each member that starts it */
function membersOf(release: Release, name: keyof typeof DEPLOYMENTS) {
  const members = releasedJson<Member[]>(release, `${name}-nodes`);
  return members.map((own) => {
    const dataDir = unpackReleased(release, `${name}-${own.id}`, newDirectory());
    const environment = {
      NORNICDB_CLUSTER_NODE_ID: own.id,
      NORNICDB_CLUSTER_BIND_ADDR: at(own),
      ...DEPLOYMENTS[name](own, members.find((one) => one !== own) as Member),
    };
    return Object.assign((program?: string) => start(dataDir, environment, program), {
      dataDir,
      environment,
    });
  });
}

describe.each(RELEASES)("data written by %s opens intact", (release) => {
  const unpack = (name: string) => unpackReleased(release, name, newDirectory());

  it("standalone", async () => {
    await holds([await start(unpack("standalone"))], release, "standalone");
  });

  it("standalone, killed, and its restored backup", async () => {
    const backup = `file://${newDirectory()}`;
    const node = await startEmbedded(unpack("standalone-killed"), {
      ...BOLT_AND_SQL,
      NORNICDB_BACKUP_URL: backup,
    });
    running.push(node);
    await holds([node], release, "standalone");
    const content = await contentOf(node);
    await stop(node);
    const dataDir = newDirectory();
    await nornicctl("restore", "--from", backup, "--data-dir", dataDir);
    expect(await contentOf(await start(dataDir))).toEqual(content);
  });

  it("a snapshot", async () => {
    const file = path.join(folder, `${release}.snapshot`);
    const dataDir = path.join(folder, release, "restored");
    writeFileSync(file, releasedFile(release, "standalone.snapshot"));
    await nornicctl("snapshot", "restore", file, "--data-dir", dataDir);
    await holds([await start(dataDir)], release, "standalone");
  });

  it.each(["raft", "pair", "regions"] as const)("%s, and its restored snapshot", async (name) => {
    const members = membersOf(release, name);
    const nodes = await Promise.all(members.map((one) => one()));
    await holds(nodes, release, name);
    const [file, dataDir] = [path.join(newDirectory(), "snapshot"), newDirectory()];
    const content = await contentOf(nodes[0]);
    await nornicctl("snapshot", "save", file, "--endpoint", nodes[0].url);
    await Promise.all(nodes.map(stop));
    await nornicctl("snapshot", "restore", file, "--data-dir", dataDir);
    // Only a region can open the store of a region.
    const { NORNICDB_CLUSTER_NODE_ID: _, ...region } = members[0].environment;
    const asRegion = { ...region, NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true" };
    const restored = await start(dataDir, name === "regions" ? asRegion : {});
    expect(await contentOf(restored)).toEqual(content);
  });
});

describe("the raise of old data", () => {
  it("UP-7 needs a majority and nothing else, and a member without one only reads", async () => {
    const [first, second, third] = membersOf("cd62eb7", "raft");
    await nornicctl(
      "snapshot",
      "save",
      "--offline",
      `${newDirectory()}/s`,
      "--data-dir",
      first.dataDir,
    );
    const alone = await first();
    expect((await contentOf(alone)).edges.length).toBeGreaterThan(0);
    const refused = await httpRequest(`${alone.url}/nodes/early?timeout=300ms`, "PUT", {});
    expect([refused.status, await levelOf(alone)]).toEqual([503, 1]);

    const majority = [alone, await second()];
    await leaderOf(majority);
    await expect.poll(() => levelOf(alone), CATCH_UP).toBe(LEVEL_FLOOR);
    await holds([...majority, await third()], "cd62eb7", "raft");
  });

  it("UP-7 may use the disk reserve, so that deletes can free space", async () => {
    const dataDir = unpackReleased("cd62eb7", "standalone", newDirectory());
    const node = await start(dataDir, { NORNICDB_DISK_RESERVE_BYTES: String(10 ** 12) });
    const [{ id }] = (await contentOf(node)).nodes;
    const url = `${node.url}/nodes/${encodeURIComponent(id)}?detach=true`;
    const { status, text } = await httpRequest(url, "DELETE");
    expect(status, text).toBeLessThan(300);
    expect((await put(node, "new")).text).toMatch(/disk is nearly full/);
    expect(await levelOf(node)).toBe(LEVEL_FLOOR);
  });

  it.each(["cd62eb7", "20ce6cc"] as const)(
    "UP-7 happens in each region of %s alone, and their writes merge",
    async (release) => {
      const regions = membersOf(release, "regions");
      for (const [at, startRegion] of regions.entries()) {
        const node = await startRegion();
        await expectPut(await leaderOf([node]), `alone${at}`);
        expect(await levelOf(node)).toBe(LEVEL_FLOOR);
        await stop(node);
      }
      const nodes = await Promise.all(regions.map((one) => one()));
      for (const node of nodes) for (const id of ["alone0", "alone1"]) await expectNode(node, id);
      const ids = async (node: Node) => (await contentOf(node)).nodes.map(({ id }) => id).sort();
      await expect.poll(() => ids(nodes[0]), CATCH_UP).toEqual(await ids(nodes[1]));
    },
  );

  it("UP-8 is asked of a leader on the previous release", requires("history"), async () => {
    const program = await buildReleased();
    const members = membersOf("f225e28f", "raft");
    const nodes = await Promise.all(members.map((one) => one(program)));
    const leader = nodes.indexOf(await leaderOf(nodes));
    const [upgraded, silent] = [0, 1, 2].filter((at) => at !== leader);
    await stop(nodes[upgraded]);
    nodes[upgraded] = await members[upgraded]();
    await until("the upgraded member is ready", async () => {
      return (await httpRequest(`${nodes[upgraded].url}/readyz`)).status === 200;
    });
    await stop(nodes[silent]);
    const refused = await httpRequest(`${nodes[upgraded].url}/nodes/early?timeout=1s`, "PUT", {});
    expect(refused.status, refused.text).toBe(503);
    expect(refused.text).toMatch(/was not sent.*stays at level 13.*nornicctl upgrade finish/s);

    nodes[silent] = await members[silent](program);
    await expectPut(nodes[upgraded], "mixed");
    expect(await levelOf(nodes[leader])).toBe(LEVEL_FLOOR);
    expect((await httpRequest(`${nodes[leader].url}/nodes/mixed`, "DELETE")).status).toBeLessThan(
      300,
    );
    for (const at of [silent, leader]) {
      await stop(nodes[at]);
      nodes[at] = await members[at]();
    }
    await holds(nodes, "f225e28f", "raft");
    const { body } = await httpRequest(`${nodes[0].url}/health`);
    expect(body.replication.history.inactive).toEqual([]);
  });
});
