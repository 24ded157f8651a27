import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import {
  LocalCluster,
  loopbackAddresses,
  nodeEnvironment,
  type Topology,
} from "../../../cmd/testing/launcher/index.ts";
import type { JsonValue } from "../../../pkg/base/index.ts";
import { FAST_RECONNECT } from "../../harness/embedded-cluster.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { NORNICD, spawnNode, startNornicd } from "../../harness/nornicd.ts";
import { until } from "../../harness/until.ts";
import { referenceScores } from "../../support/fulltext/reference.ts";
import { seededRandom } from "../../support/index.ts";
import { runNornicctl } from "../../support/nornicctl.ts";
import { randomProperty, randomVector, referenceSearch } from "../../support/vector-model.ts";

const DIMENSIONS = 24;
const WORDS = ["red", "green", "apple", "pear", "pie"];
const ENVIRONMENT = {
  ...FAST_RECONNECT,
  NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "200",
  NORNICDB_CLUSTER_HA_FAILOVER_TIMEOUT: "2s",
  NORNICDB_CLUSTER_HA_LEASE_TTL: "1500ms",
  NORNICDB_CLUSTER_VERIFY_INTERVAL: "1s",
  // A node that was down catches up from a snapshot.
  NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "5",
  NORNICDB_CLUSTER_RAFT_TRAILING_LOGS: "0",
};

interface Deployment {
  readonly topology: Topology;
  /** The nodes that store the graph, by the log that they share. */
  readonly groups: readonly (readonly string[])[];
}

const THREE = ["a", "b", "c"];
const DEPLOYMENTS: Readonly<Record<string, Deployment>> = {
  standalone: { topology: { mode: "standalone" }, groups: [["a"]] },
  ha_standby: {
    topology: { mode: "ha_standby", members: ["a", "b"], witness: "w" },
    groups: [["a", "b"]],
  },
  raft: { topology: { mode: "raft", voters: THREE }, groups: [THREE] },
  multi_region: {
    topology: { mode: "multi_region", regions: { eu: THREE, us: ["d"] } },
    groups: [THREE, ["d"]],
  },
};

async function query(url: string, statement: string, parameters = {}): Promise<unknown[][]> {
  const { status, body, text } = await httpRequest(
    `${url}/query?consistency=ONE&types=exact`,
    "POST",
    {
      statement,
      parameters,
    },
  );
  if (status !== 200) throw new Error(text);
  return body.rows;
}

/** Writes to a cluster and to a model of it. Each node has a relationship to itself. */
class Workload {
  readonly cluster: LocalCluster;
  readonly groups: Deployment["groups"];
  readonly #random;
  readonly #vectors = new Map<string, { readonly node: JsonValue; readonly edge: JsonValue }>();
  readonly #texts = new Map<string, string>();

  constructor(cluster: LocalCluster, groups: Deployment["groups"]) {
    this.cluster = cluster;
    this.groups = groups;
    this.#random = seededRandom(JSON.stringify(groups));
  }

  /** Sends an idempotent request to the group's leader, and again only if the test kills that node. */
  async #send(group: readonly string[], send: (url: string) => Promise<unknown>): Promise<void> {
    const { cluster } = this;
    const leader = await until("there is a leader", async () =>
      cluster.find((await cluster.findLeader(group)) ?? ""),
    );
    await send(leader.url).catch((error) => {
      if (!leader.process.killed) throw error;
      return this.#send(group, send);
    });
  }

  async createIndexes(): Promise<void> {
    const options = "OPTIONS {indexConfig: {`vector.similarity_function`: 'euclidean'}}";
    const group = this.groups[0] as readonly string[];
    for (const index of [
      "nodes IF NOT EXISTS FOR (n:A) ON n.v",
      `edges IF NOT EXISTS FOR ()-[r:R]-() ON r.v ${options}`,
    ])
      await this.#send(group, (url) => query(url, `CREATE VECTOR INDEX ${index}`));
    for (const index of [
      "nodeTexts IF NOT EXISTS FOR (x:A)",
      "edgeTexts IF NOT EXISTS FOR ()-[x:R]-()",
    ])
      await this.#send(group, (url) =>
        query(url, `CREATE FULLTEXT INDEX ${index} ON EACH [x.text]`),
      );
  }

  /** Regions write different ids, so that the model needs no conflict resolution. */
  async write(count: number): Promise<void> {
    const random = this.#random;
    for (let done = 0; done < count; done += 1) {
      const group = random.pick(this.groups);
      const id = `${group[0]}${random.below(12)}`;
      const [node, edge] = [randomProperty(random, DIMENSIONS), randomProperty(random, DIMENSIONS)];
      const choice = this.#vectors.has(id) ? random.below(4) : 0;
      if (choice === 1) this.#vectors.delete(id);
      else this.#vectors.set(id, { node, edge });
      const text = Array.from({ length: 1 + random.below(6) }, () => random.pick(WORDS)).join(" ");
      if (choice === 1) this.#texts.delete(id);
      else this.#texts.set(id, text);
      const commands = [
        { op: "put_node", id, labels: ["A"], properties: { v: node, text } },
        { op: "put_edge", id, from: id, to: id, type: "R", properties: { v: edge, text } },
      ];
      const change =
        choice === 1
          ? "DETACH DELETE n"
          : "SET n.v = $node, r.v = $edge, n.text = $text, r.text = $text";
      const statement = `MATCH (n:A)-[r]->() WHERE elementId(n) = $id ${change}`;
      await this.#send(group, async (url) =>
        choice === 0
          ? expect(
              await httpRequest(`${url}/commands?types=exact`, "POST", { commands }),
            ).toMatchObject({ status: 200 })
          : query(url, statement, { id, node, edge, text }),
      );
    }
  }

  /** Waits until the server answers every kind of search like the model. */
  async check(url: string): Promise<void> {
    await this.#checkTexts(url);
    const q = randomVector(this.#random, DIMENSIONS);
    const all = [...this.#vectors];
    const nodes = all.map(([id, { node }]) => [id, node] as const);
    const edges = all.map(([id, { edge }]) => [id, edge] as const);
    const search = (call: string, k: number) =>
      query(url, `CALL db.index.vector.${call} AS x, score RETURN elementId(x), score`, { q, k });
    for (const k of [100, 3]) {
      await expect
        .poll(() => search("queryNodes('nodes', $k, $q) YIELD node", k), POLL)
        .toEqual(referenceSearch(nodes, "cosine", q, k));
      await expect
        .poll(() => search("queryRelationships('edges', $k, $q) YIELD relationship", k), POLL)
        .toEqual(referenceSearch(edges, "euclidean", q, k));
    }
  }

  async #checkTexts(url: string): Promise<void> {
    const words = [this.#random.pick(WORDS), this.#random.pick(WORDS)];
    const expected = referenceScores([...this.#texts], words);
    for (const call of [
      "queryNodes('nodeTexts', $words) YIELD node",
      "queryRelationships('edgeTexts', $words) YIELD relationship",
    ]) {
      const search = `CALL db.index.fulltext.${call} AS x, score RETURN elementId(x) AS id, score ORDER BY id`;
      await expect
        .poll(() => query(url, search, { words: words.join(" ") }), POLL)
        .toEqual(expected.map(([id, score]) => [id, expect.closeTo(score, 5)]));
    }
  }

  async checkReplicas(): Promise<void> {
    for (const id of this.groups.flat()) await this.check(this.cluster.node(id).url);
  }
}

const POLL = { timeout: 60_000, interval: 100 };

/** Makes a stopped node lose records, which only another replica can restore. */
function corruptVectors(folder: string): void {
  const file = new Database(path.join(folder, "graph.db"));
  const sql = `UPDATE nodes SET version = version + 1000000, properties = '{}'
    WHERE key IN (SELECT key FROM nodes WHERE typeof(properties) = 'blob' LIMIT 2)`;
  expect(file.prepare(sql).run().changes).toBe(2);
  file.close();
}

it.each(Object.keys(DEPLOYMENTS))(
  "CY-60 %s: every replica searches vectors and text like a brute-force reference after kills, repair and restore",
  async (mode) => {
    const { topology, groups } = DEPLOYMENTS[mode] as Deployment;
    const ids = [...groups.flat(), ...(mode === "ha_standby" ? ["w"] : [])];
    const directory = mkdtempSync(path.join(tmpdir(), "vector-replicas-"));
    const cluster = new LocalCluster({
      topology,
      addresses: await loopbackAddresses(ids),
      directory,
      environment: (id) => (id === "w" ? {} : ENVIRONMENT),
      process: { program: NORNICD },
      spawn: spawnNode,
    });
    onTestFinished(() => cluster.destroy());
    await Promise.all(ids.map((id) => cluster.launch(id)));
    const group = groups[0] as readonly string[];
    const leader = () => until("there is a leader", () => cluster.findLeader(group));
    const workload = new Workload(cluster, groups);
    await workload.createIndexes();
    await workload.write(25);
    await workload.checkReplicas();

    const killed = await leader();
    const writing = workload.write(30);
    await cluster.kill(killed);
    if (group.length > 1) await writing;
    await cluster.launch(killed);
    await writing;
    await workload.checkReplicas();

    const current = await leader();
    const follower = group.find((id) => id !== current);
    if (follower !== undefined) {
      await cluster.kill(follower, "SIGTERM");
      corruptVectors(cluster.folder(follower));
      await cluster.launch(follower);
      await workload.checkReplicas();
    }

    const [file, dataDir] = [path.join(directory, "saved.snap"), path.join(directory, "restored")];
    const source = await leader();
    // A region's data opens only in that region.
    const region = { mode: "multi_region", regions: { eu: [source], us: ["d"] } } as const;
    const environment =
      mode === region.mode
        ? nodeEnvironment(region, source, dataDir, (id) => cluster.address(id))
        : {};
    for (const args of [
      ["save", file, "--endpoint", cluster.node(source).url],
      ["restore", file, "--data-dir", dataDir],
    ])
      expect(await runNornicctl(["snapshot", ...args], environment)).toMatchObject({
        code: 0,
      });
    await cluster.stopAll();
    const restored = await startNornicd({ dataDir, environment });
    onTestFinished(async () => void (await restored.kill("SIGKILL")));
    await workload.check(restored.url);
  },
);
