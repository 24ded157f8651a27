import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { beforeEach, expect, it, onTestFinished } from "vitest";
import {
  loadConfig,
  openGraph,
  openReplicator,
  openStateMachine,
  storage,
} from "../../harness/library.js";

let dataDir: string;
beforeEach(() => {
  dataDir = mkdtempSync(path.join(tmpdir(), "entry-points-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
});

const counter = {
  initial: () => ({ sum: 0 }),
  apply: (state: { sum: number }, amount: number) => (state.sum += amount),
};
const put = (id: string) => storage.encodeOperations([{ op: "put_node", id }]);

async function closing<Node extends { close(): Promise<void> }>(opening: Promise<Node>) {
  const node = await opening;
  onTestFinished(() => node.close());
  return node;
}

it.each([
  ["a path", () => dataDir],
  ["datadir", () => ({ datadir: dataDir })],
])("openGraph keeps its data in the directory given as %s", async (_, source) => {
  await (await openGraph(source())).close();
  expect(existsSync(path.join(dataDir, "graph.db"))).toBe(true);
});

it("replicator.apply applies a retry once if the request id is an option", async () => {
  const { replicator } = await closing(openReplicator({ dataDir }));
  await replicator.apply(put("a"), { requestId: "r" });
  expect(await replicator.apply(put("a"), { requestId: "r" })).toMatchObject({ replayed: true });
});

it("a state machine applies a retry with requestID once", async () => {
  const node = await closing(openStateMachine(counter, { dataDir }));
  await node.apply(1, { requestID: "r" });
  expect(await node.apply(1, { requestID: "r" })).toMatchObject({ result: 1, replayed: true });
});

it("loadConfig reads the file that NORNICDB_CONFIG names, unless it is given one", () => {
  const env = { NORNICDB_CONFIG: path.join(dataDir, "node.yaml") };
  expect(() => loadConfig({ env })).toThrow(/NORNICDB_CONFIG: .* cannot be read/);
  writeFileSync(env.NORNICDB_CONFIG, "cluster:\n  mode: raft\n  bind_addr: 127.0.0.1:7701\n");
  expect(loadConfig({ env }).config.mode).toBe("raft");
  const file = { path: "given.yaml", text: "data_dir: given" };
  expect(loadConfig({ env, file }).config).toMatchObject({ mode: "standalone", dataDir: "given" });
});
