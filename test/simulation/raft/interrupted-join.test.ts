import { expect, it } from "vitest";
import { decodeHistory } from "../../../pkg/replication/history/index.ts";
import { createMemoryStorage, encodeOperations } from "../../../pkg/storage/index.ts";
import { stageReplication } from "../../../pkg/wiring/restore/stage-replication.ts";
import { DIRECTORIES } from "../accidents/layout.ts";
import { bytesOf, streamOf } from "../accidents/stores.ts";
import { ConfiguredNodes, type Settings } from "./configured-nodes.ts";

const JOIN = { RAFT_JOIN: "a:7688" };

function put(nodes: ConfiguredNodes, host: string, id: string): Promise<unknown> {
  const properties = { text: "x".repeat(600_000) };
  const command = encodeOperations([{ op: "put_node", id, properties }]);
  return nodes.run(nodes.node(host).replicator.apply(command));
}

/** Lets `a` write three messages' worth of entries, and kills `b` when it has joined and has one. */
async function interruptJoin(nodes: ConfiguredNodes, join: () => Promise<void>): Promise<void> {
  for (const id of ["early", "middle", "late"]) await put(nodes, "a", id);
  nodes.network.setLink("a", "b", { bytesPerMs: 5_000 });
  await join();
  for (let step = 0; step < 1_000 && !(await nodes.has("b", "early")); step += 1)
    await nodes.time.advance(10);
  expect([await nodes.has("b", "early"), await nodes.has("b", "late")]).toEqual([true, false]);
  nodes.kill("b");
}

/** @returns a function that restarts `b`, which was restored from a snapshot of `a` */
async function restoredJoiner(
  nodes: ConfiguredNodes,
): Promise<(settings: Settings) => Promise<void>> {
  await nodes.found("a");
  await nodes.write("first");
  const reader = await nodes.node("a").storage.snapshot();
  const bytes = await bytesOf(reader);
  const identity = await nodes.run(nodes.node("a").replicator.order("history identity", {}));
  const source = { clusterId: "nornicdb", history: decodeHistory(identity) };
  const options = { source, stage: DIRECTORIES, wanted: "b", joins: true, bootstrap: undefined };
  const system = { fileSystem: nodes.disk("b"), clock: nodes.time, random: nodes.random };
  await nodes.run(stageReplication(options, reader.position, system));
  const start = async (settings: Settings): Promise<void> => {
    const storage = createMemoryStorage();
    await storage.restore(streamOf(bytes));
    await nodes.start(["b"], { ...settings, DATA_DIR: DIRECTORIES.replicationDir }, { storage });
  };
  await interruptJoin(nodes, () => start(JOIN));
  return start;
}

async function expectJoined(nodes: ConfiguredNodes): Promise<void> {
  await nodes.time.advance(8_000);
  expect(await nodes.voters()).toEqual(["a", "b"]);
  expect(await nodes.has("b", "late")).toBe(true);
}

it("WI-5 a restored node resumes an interrupted join", async () => {
  const nodes = new ConfiguredNodes();
  const start = await restoredJoiner(nodes);
  await start(JOIN);
  await expectJoined(nodes);
});

it("WI-5 a node that has since written standalone does not resume its join", async () => {
  const nodes = new ConfiguredNodes();
  const start = await restoredJoiner(nodes);
  await start({ MODE: "standalone" });
  await put(nodes, "b", "own");
  nodes.kill("b");
  await expect(start(JOIN)).rejects.toThrow(/joining a cluster would delete it/);
});
