import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { deserialize } from "node:v8";
import { describe, expect, it, onTestFinished } from "vitest";
import type { LocalCluster } from "../../../cmd/testing/launcher/index.ts";
import { keyValue } from "../../../examples/key-value/key-value.ts";
import { ConsoleBrowser, sees } from "../../harness/browser.ts";
import { clusterEnvironments, recordingLogger } from "../../harness/embedded-cluster.ts";
import { HaPair } from "../../harness/ha-pair.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { takeDiskImage } from "../../harness/in-process.ts";
import { loadConfig, openStateMachine } from "../../harness/library.ts";
import { startNornicd } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { untilServing, untilWritable } from "../../harness/readiness.ts";
import { repeatUntil } from "../../harness/until.ts";
import { run } from "../../support/nornicctl.ts";

const IDS = ["n1", "n2", "n3"];
const WAIT = { timeout: 60_000, interval: 100 };

function temporary(): string {
  const folder = mkdtempSync(path.join(tmpdir(), "rejoin-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

async function namesAt(url: string): Promise<string[]> {
  const statement = "MATCH (n) RETURN n.name ORDER BY n.name";
  return (
    await httpRequest(`${url}/query?consistency=ONE`, "POST", { statement })
  ).body.rows.flat();
}

function operate<Cluster extends LocalCluster>(cluster: Cluster) {
  onTestFinished(() => cluster.close());
  const url = (id: string) => cluster.node(id).url;
  return {
    cluster,
    url,
    start: (...ids: string[]) => Promise.all(ids.map((id) => cluster.launch(id))),
    stop: (...ids: string[]) => Promise.all(ids.map((id) => cluster.kill(id, "SIGTERM"))),
    local: (id: string, ...args: string[]) => run(args, cluster.environmentOf(id)),
    remote: (id: string, ...args: string[]) => run([...args, "--endpoint", url(id)]),
    async write(id: string, name: string) {
      await untilWritable(cluster, id);
      const { status, text } = await httpRequest(`${url(id)}/nodes/${name}`, "PUT", {
        properties: { name },
      });
      expect(status, text).toBeLessThan(300);
    },
    async expectAll(ids: readonly string[], names: readonly string[]) {
      for (const id of ids) await expect.poll(() => namesAt(url(id)), WAIT).toEqual(names);
      for (const id of ids)
        await expect.poll(() => this.remote(id, "status"), WAIT).toMatchObject({ exit: 0 });
    },
    async expectConflict(id: string, text: string) {
      const conflict = { exit: 2, out: expect.stringContaining(text) };
      await expect.poll(() => this.remote(id, "status"), WAIT).toMatchObject(conflict);
    },
    async items(id: string): Promise<{ name: string; kind: string; paths: string[] }[]> {
      return JSON.parse((await this.local(id, "set-aside", "list", "--json")).out).items;
    },
  };
}

/** Opens set-aside data as the manual describes. */
async function namesIn(kept = ""): Promise<string[]> {
  const folder = temporary();
  const file = kept.endsWith(".snapshot") ? kept : path.join(folder, "kept.snapshot");
  if (file !== kept)
    expect(await run(["snapshot", "save", "--offline", "--data-dir", kept, file])).toMatchObject({
      exit: 0,
    });
  const dataDir = path.join(folder, "data");
  expect(await run(["snapshot", "restore", file, "--data-dir", dataDir])).toMatchObject({
    exit: 0,
  });
  const node = await startNornicd({ dataDir });
  return namesAt(node.url).finally(() => node.kill("SIGKILL"));
}

/** n3 has the node `old`. n1 and n2 are of a second cluster with the same names, and have `new`. */
async function foreignCluster() {
  const nodes = operate(await RaftCluster.make(temporary(), IDS));
  await nodes.start(...IDS);
  await nodes.write("n1", "old");
  await nodes.expectAll(IDS, ["old"]);
  await nodes.stop(...IDS);
  await nodes.cluster.bootstrapAgainWithout("n3", () => nodes.write("n1", "new"));
  await nodes.start("n3");
  for (const id of ["n1", "n2"]) await nodes.expectConflict("n3", `${id} and n3 have foreign`);
  return nodes;
}

describe("a Raft member with a foreign history", () => {
  it("is reported on both sides, and rejoins at its next start", async () => {
    const nodes = await foreignCluster();
    for (const id of ["n1", "n2"]) await nodes.expectConflict(id, "n3 have foreign histories");
    expect((await nodes.remote("n1", "member", "list")).out).toContain("nornicctl rejoin");
    expect((await httpRequest(`${nodes.url("n3")}/metrics`)).text).toContain(
      "nornicdb_history_conflicts 2",
    );
    expect((await nodes.local("n3", "doctor")).out).toMatch(/fail +history +n\d holds a foreign/);
    expect((await nodes.local("n3", "rejoin")).out).toMatch(
      /only on n3 +entries 1\.\.\d+: 1 write, 20/,
    );
    const remotely = await nodes.local("n3", "rejoin", "--yes", "--endpoint", nodes.url("n1"));
    expect(remotely.exit).toBe(64);

    await nodes.local("n3", "rejoin", "--yes");
    await nodes.local("n3", "rejoin", "--cancel");
    await nodes.stop("n3");
    await nodes.start("n3");
    await expect.poll(() => namesAt(nodes.url("n3")), WAIT).toEqual(["old"]);

    expect((await nodes.local("n3", "rejoin", "--yes")).out).toContain("restart the node");
    await nodes.expectConflict("n3", "the next start sets this node's data aside");
    await nodes.cluster.kill("n3");
    await nodes.start("n3");
    await nodes.expectAll(IDS, ["new"]);
    expect((await nodes.remote("n3", "status")).out).toMatch(/set aside +1 item/);
    const [item] = await nodes.items("n3");
    expect(await namesIn(item?.paths[0])).toEqual(["old"]);
    for (const [wrong, exit] of Object.entries({ "..": 1, "graph.db": 1, "": 64 }))
      expect((await nodes.local("n3", "set-aside", "discard", item!.name, wrong)).exit).toBe(exit);
    expect((await nodes.local("n3", "set-aside", "discard", item!.name)).exit).toBe(0);
    expect(await nodes.items("n3")).toEqual([]);
  });

  it("keeps its side when the majority rejoins, which does not bootstrap again", async () => {
    const nodes = await foreignCluster();
    await expect
      .poll(async () => (await nodes.local("n3", "rejoin")).out, WAIT)
      .toMatch(/on n1, n2: nornicctl rejoin --yes\n.*\n {2}stop n3, run nornicctl recover --yes/);
    await nodes.stop(...IDS);
    for (const id of ["n1", "n2"])
      expect((await run(["rejoin", "--yes", "--data-dir", nodes.cluster.folder(id)])).exit).toBe(0);
    await nodes.start("n1", "n2");
    expect((await httpRequest(`${nodes.url("n1")}/nodes/third`, "PUT", {})).status).toBe(503);
    expect((await nodes.local("n3", "recover", "--yes")).exit).toBe(0);
    await nodes.start("n3");
    await nodes.write("n1", "later");
    await nodes.expectAll(IDS, ["later", "old"]);
    expect(await namesIn((await nodes.items("n1"))[0]?.paths[0])).toEqual(["new"]);
  });

  it("is shown in the console of both sides", requires("chromium"), async () => {
    const nodes = await foreignCluster();
    const browser = await ConsoleBrowser.launch();
    onTestFinished(() => browser.close());
    for (const id of ["n1", "n3"]) {
      const page = await browser.open(nodes.url(id));
      await page.getByRole("link", { name: "Cluster", exact: true }).click();
      await sees(page, /History conflict: n\d holds a foreign history/);
    }
    expect(browser.incidents).toEqual([]);
  });
});

it.each([
  { loser: "a", winner: "b", kept: "old", lost: "new" },
  { loser: "b", winner: "a", kept: "new", lost: "old" },
])(
  "a pair whose primary wrote on an old disk image keeps the side of $winner",
  async ({ loser, winner, kept, lost }) => {
    const pair = await HaPair.make(temporary(), { witness: true, named: true });
    const nodes = operate(pair);
    await pair.startBoth();
    await nodes.write("a", "both");
    await nodes.expectAll(["a", "b"], ["both"]);
    const image = temporary();
    takeDiskImage(pair.node("a"), pair.folder("a"), image);
    await nodes.write("a", "old");
    await nodes.expectAll(["a", "b"], ["both", "old"]);
    await nodes.stop("b");
    await nodes.stop("a");
    pair.wipe("a");
    cpSync(image, pair.folder("a"), { recursive: true });
    await nodes.start("a");
    await nodes.write("a", "new");
    await nodes.start("b");
    for (const id of ["a", "b"]) await nodes.expectConflict(id, "a and b forked after entry");
    await expect
      .poll(async () => (await nodes.local(winner, "rejoin")).out, WAIT)
      .toMatch(/forked after entry \d+\n.*: 1 write, [\s\S]*promote --force/);

    await nodes.local(loser, "rejoin", "--yes");
    await nodes.stop(loser);
    await nodes.start(loser);
    if (winner === "b")
      await repeatUntil("b is promoted", async () => {
        const { exit, err } = await nodes.remote("b", "promote", "--force");
        // The lease of a may still be held, and both nodes may be seeking promotion by themselves.
        if (exit !== 0)
          expect(err).toMatch(/a does not answer|is primary|(knows|seeks|holds) epoch/);
        return exit === 0;
      });
    await nodes.write(loser, "later");
    await nodes.expectAll(["a", "b"], ["both", "later", kept]);
    expect(await namesIn((await nodes.items(loser))[0]?.paths[0])).toEqual(["both", lost]);
  },
);

it("VF-20 a standby keeps its replaced state, and its repair waits at the bound", async () => {
  const environment = { NORNICDB_SET_ASIDE_MAX_BYTES: "1", NORNICDB_CLUSTER_VERIFY_INTERVAL: "1s" };
  const pair = await HaPair.make(temporary(), { named: true, environment });
  const nodes = operate(pair);
  await pair.startBoth();
  await nodes.write("a", "old");
  expect(await nodes.items("b")).toEqual([]);
  expect(await nodes.remote("a", "reseed", "b")).toMatchObject({ exit: 0 });
  await nodes.write("a", "new");
  // A reseed can also fail before it reaches the bound, and then asks to be run again.
  await repeatUntil("a reseed reaches the bound", async () => {
    expect(await nodes.remote("a", "reseed", "b")).toMatchObject({ exit: 1 });
    return (await nodes.remote("b", "status")).out.includes("NORNICDB_SET_ASIDE_MAX_BYTES");
  });
  await nodes.expectConflict("b", "NORNICDB_SET_ASIDE_MAX_BYTES");
  expect((await httpRequest(`${nodes.url("b")}/metrics`)).text).toContain(
    "nornicdb_repair_blocked 1",
  );
  const [item] = await nodes.items("b");
  expect(await namesIn(item?.paths[0])).toEqual(["old"]);
  await nodes.local("b", "set-aside", "discard", item!.name);
  await nodes.expectAll(["a", "b"], ["new", "old"]);
});

it("a standalone node keeps every corrupt store up to the bound, and cannot rejoin", async () => {
  const dataDir = temporary();
  const environment = { NORNICDB_SET_ASIDE_MAX_BYTES: "8192" };
  for (const text of ["1", "2", "3"]) {
    const node = await startNornicd({ dataDir, environment });
    await httpRequest(`${node.url}/nodes/${text}`, "PUT", {});
    await node.kill("SIGTERM");
    writeFileSync(path.join(dataDir, "graph.db"), text.repeat(4096));
  }
  await expect(startNornicd({ dataDir, environment })).rejects.toThrow("set-aside discard");
  const listed = await run(["set-aside", "list", "--json", "--data-dir", dataDir], environment);
  const items: { paths: string[] }[] = JSON.parse(listed.out).items;
  expect(items.map(({ paths }) => readFileSync(paths[0]!, "utf8")[0])).toEqual(["1", "2"]);
  expect(listed.exit).toBe(2);
  expect((await run(["rejoin", "--yes", "--data-dir", dataDir])).err).toContain("is standalone");
});

it("an application's state machine keeps its repaired state, and rejoins", async () => {
  const environments = await clusterEnvironments("raft");
  const open = async (env: (typeof environments)[number]) => {
    const logger = recordingLogger([]);
    const node = await openStateMachine(keyValue, loadConfig({ env }).config, { logger });
    onTestFinished(() => node.close());
    return node;
  };
  const nodes = await Promise.all(environments.map(open));
  const put = { op: "put", key: "a", value: "1" } as const;
  await untilServing(nodes);
  await nodes[0]?.apply(put);
  const at = nodes.findIndex(({ replicator }) => !replicator.isLeader());
  const follower = nodes[at]!;
  const ctl = (...args: string[]) => run(args, environments[at] as Record<string, string>);
  const items = async () => JSON.parse((await ctl("set-aside", "list", "--json")).out).items;
  const verify = () => follower.replicator.order("verify", {}, { timeoutMs: 30_000 });
  // The write needed only two nodes, but a repair needs both others as a majority.
  for (const { replicator } of nodes)
    await expect
      .poll(async () => (await replicator.health()).role, WAIT)
      .toMatch(/leader|follower/);
  await expect.poll(verify, WAIT).toMatchObject({ result: "equal" });
  await follower.read(({ items }) => items.set("stray", items.get("a")!), { level: "QUORUM" });
  expect(await verify()).toMatchObject({ result: "equal" });
  const file = path.join(temporary(), "state");
  await ctl("set-aside", "extract", (await items())[0].name, file);
  expect([...new Map(deserialize(readFileSync(file)).items).keys()]).toEqual(["a", "stray"]);

  await follower.close();
  expect(await ctl("rejoin", "--yes")).toMatchObject({ exit: 0 });
  const again = await open(environments[at]!);
  await expect.poll(() => again.read(({ items }) => [...items.keys()]), WAIT).toEqual(["a"]);
  expect(await items()).toMatchObject([{ kind: "rejoin" }, { kind: "repair" }]);
});
