import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import neo4j from "neo4j-driver";
import ts from "typescript";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { freePorts } from "../../cmd/testing/launcher/free-ports.ts";
import type { RaftReplicator } from "../../pkg/api/index.ts";
import { clusterEnvironments } from "../harness/embedded-cluster.ts";
import { openReplicator, storage } from "../harness/library.ts";
import { ROOT } from "../harness/nornicd.ts";
import { runNode } from "../harness/run-program.ts";
import { codeBlocks } from "../harness/runbooks/markdown.ts";
import { inTerminal, linkedProject } from "../harness/runbooks/project.ts";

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

/** Compiles the page's modules under `strict` against the source, and saves them as JavaScript. */
function compiledProject(): string {
  const cwd = linkedProject();
  const files = codeBlocks(read("docs/guides/replicator.md")).flatMap(({ text }) => {
    const name = /^\/\/ (\w+\.mts)\n/.exec(text)?.[1];
    if (name === undefined) return [];
    writeFileSync(path.join(cwd, name), text);
    return path.join(cwd, name);
  });
  const program = ts.createProgram(files, {
    strict: true,
    target: ts.ScriptTarget.ES2023,
    module: ts.ModuleKind.NodeNext,
    types: ["node"],
    typeRoots: [path.join(ROOT, "node_modules/@types")],
    paths: { "nornic-replication": [path.join(ROOT, "pkg/api/index.ts")] },
  });
  expect(files).toHaveLength(2);
  for (const source of files.map((file) => program.getSourceFile(file))) {
    const errors = [
      program.getSyntacticDiagnostics(source),
      program.getSemanticDiagnostics(source),
    ];
    expect(errors.flat().map(({ messageText }) => messageText)).toEqual([]);
    program.emit(source);
  }
  return cwd;
}

function regionEnvironments(ports: readonly number[]) {
  return [0, 1].map((at) => ({
    NORNICDB_DATA_DIR: `data${at}`,
    NORNICDB_CLUSTER_MODE: "multi_region",
    NORNICDB_CLUSTER_NODE_ID: `n${at}`,
    NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "once",
    NORNICDB_CLUSTER_BIND_ADDR: `127.0.0.1:${ports[at]}`,
    NORNICDB_CLUSTER_REGION_ID: `r${at}`,
    NORNICDB_CLUSTER_REMOTE_REGIONS: `r${1 - at}:127.0.0.1:${ports[1 - at]}`,
  }));
}

/** Each region bids while the other is stopped. The later bid is lower, and wins by default. */
const twoBids = (envs: readonly object[]) => `
import { setTimeout as sleep } from "node:timers/promises";
import { openReplicator } from "nornic-replication";
import { encodeOperations } from "nornic-replication/storage";
import { keepHighestBids } from "./bids.mjs";

async function open(at) {
  const node = await openReplicator({ env: ${JSON.stringify(envs)}[at] });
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
await keepHighestBids(second.replicator);
console.log("bid", (await read("lot")).properties.bid, "done");
await Promise.all([first.close(), second.close()]);
`;

describe("the page's modules", () => {
  let compiled: Record<string, string> | undefined;

  function project() {
    const cwd = compiled ? linkedProject() : compiledProject();
    compiled ??= Object.fromEntries(
      ["shop.mjs", "bids.mjs"].map((name) => [name, readFileSync(path.join(cwd, name), "utf8")]),
    );
    for (const [name, text] of Object.entries(compiled)) writeFileSync(path.join(cwd, name), text);
    const run = (env: object, program: string) => {
      const variables = Object.entries(env).map(([name, value]) => `${name}='${value}'`);
      return inTerminal(cwd, `${variables.join(" ")} ${process.execPath} ${program}`);
    };
    const start = async (env: object) => {
      const [PORT, bolt] = await freePorts(2);
      const shop = run({ ...env, PORT, BOLT: `127.0.0.1:${bolt}` }, "shop.mjs");
      const driver = neo4j.driver(`bolt://127.0.0.1:${bolt}`, undefined, {
        disableLosslessIntegers: true,
      });
      onTestFinished(() => driver.close());
      await shop.waitFor("ready");
      return {
        ...shop,
        cypher: async (text: string) =>
          (await driver.executeQuery(text)).records.map((record) => [...record.values()]),
        buy: async (order: string) =>
          (await fetch(`http://127.0.0.1:${PORT}/cup/${order}`, { method: "PUT" })).status,
      };
    };
    return { cwd, run, start };
  }

  it("sell each item once, also to a client that repeats its request", async () => {
    const { start } = project();
    const shop = await start({ NORNICDB_DATA_DIR: "data" });
    await shop.cypher("CREATE (:Item {sku: 'cup', stock: 3})");
    expect([await shop.buy("a"), await shop.buy("a")]).toEqual([201, 200]);
    const statuses = await Promise.all([..."bcdef"].map(shop.buy));
    expect(statuses.sort()).toEqual([201, 201, 409, 409, 409]);
    expect(await shop.buy("a")).toBe(200);
    expect(await shop.cypher("MATCH (i:Item) RETURN i.stock")).toEqual([[0]]);
    await shop.waitFor("created order:a");
  });

  it("report the last item that two regions sell, and merge their prices", async () => {
    const { start } = project();
    const [eu, us] = regionEnvironments(await freePorts(2));
    let [first, second] = await Promise.all([start(eu), start(us)]);
    await first.cypher("CREATE (:Item {sku: 'cup', stock: 1})");
    await second.waitFor("created");
    // Each region writes while the other is stopped. The later values would win by default.
    await second.kill("SIGKILL");
    expect(await first.buy("a")).toBe(201);
    await first.cypher("MATCH (i:Item) SET i.price = 5");
    await first.kill("SIGKILL");
    second = await start(us);
    expect(await second.buy("b")).toBe(201);
    await second.cypher("MATCH (i:Item) SET i.price = 9");
    first = await start(eu);
    for (const shop of [first, second]) {
      await shop.waitFor("conflict consumed:property:stock");
      await shop.waitFor("conflict property:price");
      expect(await shop.cypher("MATCH (i:Item) RETURN i.stock, i.price")).toEqual([[-1, 5]]);
    }
  });

  it("keep the highest bid", async () => {
    const { cwd, run } = project();
    writeFileSync(path.join(cwd, "main.mjs"), twoBids(regionEnvironments(await freePorts(2))));
    const program = run({}, "main.mjs");
    await program.waitFor("done");
    expect(program.output()).toContain("bid 9");
  });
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
