import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { expect, it, onTestFinished, vi } from "vitest";
import { freePorts } from "../../cmd/testing/launcher/free-ports.js";
import type { RaftReplicator } from "../../pkg/api/index.js";
import { clusterEnvironments } from "../harness/embedded-cluster.js";
import { openReplicator, storage } from "../harness/library.js";
import { ROOT } from "../harness/nornicd.js";
import { runNode } from "../harness/run-program.js";
import { codeBlocks } from "../harness/runbooks/markdown.js";

const read = (file: string) => readFileSync(path.join(ROOT, file), "utf8");
const example = (page: string, call: string) =>
  codeBlocks(read(`docs/guides/${page}`)).find(({ text }) => text.includes(call))?.text ??
  "missing";

it("the page shows the front end that CI runs", () => {
  const program = read("examples/front-end/server.mjs").replace(/^\/\/.*\n/, "");
  expect(`${example("replicator.md", "createServer(")}\n`).toBe(program);
});

it("the page's contract test passes", async () => {
  // Inside the package, so that the program can import it by name.
  const folder = mkdtempSync(path.join(ROOT, "dist/page-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const network = pathToFileURL(path.join(ROOT, "examples/front-end/unix-network.mjs")).href;
  const program = path.join(folder, "network.mjs");
  writeFileSync(
    program,
    example("storage-and-transport.md", "networkContract(").replace("./unix-network.mjs", network),
  );
  const { code, out } = await runNode([program]);
  expect([code, out]).toEqual([0, expect.stringMatching(/pass [1-9]/)]);
});

it("an embedded cluster adds a member as the page says", async () => {
  const founders = await clusterEnvironments("raft");
  const [first = {}] = founders;
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const joiner = {
    ...first,
    NORNICDB_DATA_DIR: `${first.NORNICDB_DATA_DIR}-d`,
    NORNICDB_CLUSTER_DATA_DIR: `${first.NORNICDB_CLUSTER_DATA_DIR}-d`,
    NORNICDB_CLUSTER_NODE_ID: "d",
    NORNICDB_CLUSTER_BIND_ADDR: address,
    NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false",
  };
  const nodes = await Promise.all([...founders, joiner].map((env) => openReplicator({ env })));
  onTestFinished(async () => void (await Promise.all(nodes.map((node) => node.close()))));
  const replicator = nodes[0]?.replicator as RaftReplicator;
  const wait = { timeout: 120_000 };
  const command = storage.encodeOperations([{ op: "put_node", id: "a" }]);
  const receipt = await vi.waitFor(() => replicator.apply(command), wait);
  await vi.waitFor(() => replicator.addVoter("d", address), wait);
  await vi.waitFor(async () => {
    expect((await replicator.members()).at(-1)).toMatchObject({ id: "d", role: "follower" });
    const position = await nodes[3]!.replicator.read("ONE", { after: receipt });
    expect(await nodes[3]!.storage.getNode("a", position)).toMatchObject({ id: "a" });
  }, wait);
});
