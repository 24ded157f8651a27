import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { Document } from "@langchain/core/documents";
import { Embeddings } from "@langchain/core/embeddings";
import { GraphDocument, Neo4jGraph, Neo4jVectorStore, Node, Relationship } from "@langchain/neo4j";
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { until } from "../../harness/until.ts";

const IDS = ["n1", "n2", "n3"];
const folder = mkdtempSync(path.join(tmpdir(), "langchain-"));
let cluster: RaftCluster;

beforeAll(async () => {
  cluster = await RaftCluster.make(folder, IDS, {
    NORNICDB_BOLT_ENABLED: "true",
    NORNICDB_BOLT_ADDR: "127.0.0.1:0",
    // The store does not retry, so a slow machine must not cause a second election.
    NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "4s",
    NORNICDB_CLUSTER_RAFT_LEADER_LEASE_TIMEOUT: "4s",
  });
  await Promise.all(IDS.map((id) => cluster.start(id, IDS)));
});
afterAll(async () => {
  await cluster.close();
  rmSync(folder, { recursive: true });
});

const TOPICS = ["leader", "log", "graph", "fruit"];

/** Counts topic words. The last component keeps the vector from being zero. */
const vectorOf = (text: string): number[] => [
  ...TOPICS.map((topic) => text.split(" ").filter((word) => word === topic).length),
  0.25,
];

class TopicEmbeddings extends Embeddings {
  async embedQuery(text: string): Promise<number[]> {
    return vectorOf(text);
  }

  async embedDocuments(texts: string[]): Promise<number[][]> {
    return texts.map(vectorOf);
  }
}

const documentOf = (pageContent: string, year: number) =>
  new Document({ pageContent, metadata: { year } });

const BEFORE = [
  documentOf("the leader appends to the log", 2014),
  documentOf("a leader replaces a failed leader", 2020),
  documentOf("a graph has nodes", 2021),
  documentOf("the quince is a fruit fruit", 2022),
];
const AFTER = [documentOf("the log of a graph leader graph", 2024)];

/** The brute-force result of a similarity search. */
function nearest(documents: readonly Document[], query: string, count: number) {
  const dot = (a: number[], b: number[]) => a.reduce((sum, x, at) => sum + x * b[at]!, 0);
  const wanted = vectorOf(query);
  return documents
    .map(({ pageContent, metadata }) => {
      const own = vectorOf(pageContent);
      const cosine = dot(own, wanted) / Math.sqrt(dot(own, own) * dot(wanted, wanted));
      return { pageContent, metadata, score: (1 + cosine) / 2 };
    })
    .sort((a, b) => b.score - a.score)
    .slice(0, count)
    .map(({ score, ...document }) => [document, expect.closeTo(score, 5)]);
}

async function connectionTo(id: string, scheme: "neo4j" | "bolt") {
  const address = await until("Bolt is listening", async () =>
    /Bolt at bolt(:\/\/127\.0\.0\.1:\d+)/.exec(cluster.node(id).log())?.at(1),
  );
  return { url: scheme + address, username: "neo4j", password: "unused" };
}

function closing<T extends { close(): Promise<void> }>(client: T): T {
  onTestFinished(() => client.close());
  return client;
}

async function expectSearches(
  { plain, hybrid }: Readonly<Record<"plain" | "hybrid", Neo4jVectorStore>>,
  documents: readonly Document[],
): Promise<void> {
  const query = "leader log";
  expect(await plain.similaritySearchWithScore(query, 3)).toMatchObject(
    nearest(documents, query, 3),
  );
  const recent = documents.filter(({ metadata }) => metadata.year >= 2020);
  const filtered = await plain.similaritySearchWithScore(query, 2, {
    filter: { year: { $gte: 2020 } },
  });
  expect(filtered).toMatchObject(nearest(recent, query, 2));
  // Only the vector index finds the first text, and only the full-text index the second.
  const found = await hybrid.similaritySearchVectorWithScore(vectorOf("graph"), 2, "quince");
  expect(found.map(([{ pageContent }, score]) => [pageContent, score]).sort()).toEqual([
    ["a graph has nodes", 1],
    ["the quince is a fruit fruit", 1],
  ]);
}

function employment(name: string, age: number, since: number): GraphDocument {
  const person = new Node({ id: name, type: "Person", properties: { age } });
  const company = new Node({ id: "Acme", type: "Company" });
  return new GraphDocument({
    nodes: [person, company],
    relationships: [
      new Relationship({
        source: person,
        target: company,
        type: "works at",
        properties: { since },
      }),
    ],
    source: new Document({ pageContent: `${name} works at Acme` }),
  });
}

it("LangChain's vector store and graph work on three nodes, across a leader kill", async () => {
  const embeddings = new TopicEmbeddings({});
  const leader = await cluster.leader();
  const routed = await connectionTo(await cluster.follower(), "neo4j");
  const hybridConfig = { ...routed, searchType: "hybrid" as const };
  const hybrid = closing(await Neo4jVectorStore.fromDocuments(BEFORE, embeddings, hybridConfig));
  const plain = closing(await Neo4jVectorStore.fromExistingIndex(embeddings, routed));
  const graph = closing(await Neo4jGraph.initialize({ ...routed, enhancedSchema: true }));
  await graph.addGraphDocuments([employment("Ann", 41, 2019)]);
  await expectSearches({ plain, hybrid }, BEFORE);

  await cluster.kill(leader);
  // The graph uses managed transactions, which the driver retries.
  await graph.addGraphDocuments([employment("Bo", 29, 2023)]);
  // The store uses autocommit, so its first request fails and makes the driver find the new leader.
  for (const store of [plain, hybrid])
    await vi.waitFor(() => store.query("RETURN 1"), { timeout: 120_000, interval: 250 });
  await plain.addDocuments(AFTER);
  await expectSearches({ plain, hybrid }, [...BEFORE, ...AFTER]);

  await graph.refreshSchema();
  expect(graph.getStructuredSchema()).toMatchObject({
    nodeProps: {
      Person: [
        { property: "age", type: "FLOAT", min: "29.0", max: "41.0" },
        { property: "id", type: "STRING", distinct_count: "2" },
      ],
    },
    relProps: { WORKS_AT: [{ property: "since", min: "2019.0", max: "2023.0" }] },
    relationships: [{ start: "Person", type: "WORKS_AT", end: "Company" }],
  });
  expect(graph.getSchema()).toContain("`embedding`: LIST Min Size: 5, Max Size: 5");

  await cluster.start(leader, IDS);
  for (const id of IDS) {
    const direct = await connectionTo(id, "bolt");
    const open = async (searchType: "vector" | "hybrid") =>
      closing(await Neo4jVectorStore.fromExistingIndex(embeddings, { ...direct, searchType }));
    await until(`${id} is ready`, async () => (await cluster.isOk(id, "/readyz")) || undefined);
    const stores = { plain: await open("vector"), hybrid: await open("hybrid") };
    await vi.waitFor(() => expectSearches(stores, [...BEFORE, ...AFTER]), { timeout: 120_000 });
  }
});
