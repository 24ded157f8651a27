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
import { linkedProject, saveFiles } from "../harness/runbooks/project.js";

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

/** Each region bids while the other is stopped. The later bid is lower, and wins by default. */
const TWO_BIDS = `
import { setTimeout as sleep } from "node:timers/promises";
import { openReplicator } from "nornic-replication";
import { encodeOperations } from "nornic-replication/storage";
import { openAuction } from "./auction.mjs";
import { keepHighestBids } from "./bids.mjs";

const [how, ...ports] = process.argv.slice(2);
async function open(at) {
  const env = {
    NORNICDB_DATA_DIR: new URL("data" + at, import.meta.url).pathname,
    NORNICDB_CLUSTER_MODE: "multi_region",
    NORNICDB_CLUSTER_NODE_ID: "n" + at,
    NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "once",
    NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:" + ports[at],
    NORNICDB_CLUSTER_REGION_ID: "r" + at,
    NORNICDB_CLUSTER_REMOTE_REGIONS: "r" + (1 - at) + ":127.0.0.1:" + ports[1 - at],
  };
  const node = await (how === "resolver" ? openAuction(env) : openReplicator({ env }));
  await node.ready();
  return node;
}
const bid = ({ replicator }, bid) =>
  replicator.apply(encodeOperations([{ op: "put_node", id: "lot", properties: { bid } }]));

let first = await open(0);
await bid(first, 9);
await first.replicator.apply(encodeOperations([{ op: "put_node", id: "marker" }]));
await first.close();
const second = await open(1);
await bid(second, 5);
first = await open(0);
const read = async (id) => second.storage.getNode(id, await second.replicator.read("LEADER"));
while (!(await read("marker"))) await sleep(50);
if (how === "resolution") await keepHighestBids(second.replicator);
console.log((await read("lot")).properties.bid);
await Promise.all([first.close(), second.close()]);
`;

it.each(["resolution", "resolver"])("the page's %s keeps the highest bid", async (how) => {
  const cwd = linkedProject();
  saveFiles("docs/guides/replicator.md", cwd);
  const program = path.join(cwd, "main.mjs");
  writeFileSync(program, TWO_BIDS);
  const { code, out, err } = await runNode([program, how, ...(await freePorts(2)).map(String)]);
  expect([code, out], err).toEqual([0, "9\n"]);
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
  await vi.waitFor(async () => {
    const voters = (await replicator.members()).filter(({ role }) => role !== "learner");
    expect(voters.map(({ role }) => role).sort()).toEqual(["follower", "follower", "leader"]);
  }, wait);
  const receipt = await replicator.apply(command);
  await replicator.addVoter("d", address);
  await vi.waitFor(async () => {
    expect((await replicator.members()).at(-1)).toMatchObject({ id: "d", role: "follower" });
    const position = await nodes[3]!.replicator.read("ONE", { after: receipt });
    expect(await nodes[3]!.storage.getNode("a", position)).toMatchObject({ id: "a" });
  }, wait);
});
