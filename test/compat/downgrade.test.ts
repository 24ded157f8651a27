import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { httpRequest } from "../harness/http-request.js";
import { NORNICCTL, type Nornicd, startNornicd } from "../harness/nornicd.js";
import { requires } from "../harness/prerequisites.js";
import { RaftCluster } from "../harness/raft-cluster.js";
import { buildReleased } from "../harness/released.js";
import { LAYOUT_1_RELEASES, releasedFile, unpackReleased } from "../harness/released-files.js";
import { runNode } from "../harness/run-program.js";
import { until } from "../harness/until.js";
import { replicasConverge, writeEveryKind } from "../harness/workloads/upgrade-workload.js";
import { repeated, repetition } from "../support/lane-sampling.js";
import { PLACEMENT } from "./mixed-cluster.js";

const folder = mkdtempSync(path.join(tmpdir(), "downgrade-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

async function start(dataDir: string, program?: string): Promise<Nornicd> {
  const node = await startNornicd({ dataDir, program, environment: PLACEMENT });
  onTestFinished(async () => void (await node.kill("SIGKILL")));
  return node;
}

/** Its float list is stored in binary, and its change is long enough to be compressed. */
async function writeVector(url: string): Promise<void> {
  const properties = { vector: Array.from({ length: 8_000 }, (_, at) => Math.sin(at + 1)) };
  const { status } = await httpRequest(`${url}/nodes/a-vector`, "PUT", {
    labels: ["L"],
    properties,
  });
  expect(status).toBe(201);
}

async function contentOf({ url }: Nornicd): Promise<unknown> {
  const paths = [
    "nodes?limit=1000",
    "nodes?label=L",
    "nodes?label=Person&where.group=3",
    "nodes/a1/edges",
    "nodes/a-vector",
  ];
  const responses = await Promise.all(paths.map((one) => httpRequest(`${url}/${one}`)));
  expect(responses.map(({ status }) => status)).toEqual(paths.map(() => 200));
  return responses.map(({ body }) => body.items ?? body.properties);
}

it.for(repeated(LAYOUT_1_RELEASES.slice(-1), [...LAYOUT_1_RELEASES]))(
  "ST-82 %s refuses a converted store, and opens it after upgrade revert",
  requires("history"),
  async (release) => {
    const program = await buildReleased(release);
    const dataDir = unpackReleased(release, "standalone", path.join(folder, `data-${release}`));
    const revert = () => runNode([NORNICCTL, "upgrade", "revert", "--data-dir", dataDir]);
    const current = await start(dataDir);
    await writeEveryKind(current.url, 1);
    await writeVector(current.url);
    const content = await contentOf(current);
    expect((await revert()).code, "while the node runs").not.toBe(0);
    await current.kill("SIGTERM");
    await expect(start(dataDir, program)).rejects.toThrow(/the state has format 20[12],/);

    expect(await revert()).toMatchObject({ code: 0, out: expect.stringContaining("reverted") });
    const old = await start(dataDir, program);
    expect(await contentOf(old)).toEqual(content);
    await writeEveryKind(old.url, 2);
    await old.kill("SIGTERM");
    // The first release has no integrity check.
    const checker =
      release === "cd62eb7" ? NORNICCTL : program.replace(/nornicd(?=.main)/, "nornicctl");
    expect(await runNode([checker, "damage", "list", "--data-dir", dataDir])).toMatchObject({
      code: 0,
    });
    await start(dataDir, program);
  },
);

it("ST-82 an empty 12f5ee3 member catches up from a leader of this version", {
  ...requires("history"),
  ...repetition(),
}, async () => {
  const cluster = await RaftCluster.make(path.join(folder, "cluster"), ["n1", "n2"], PLACEMENT);
  onTestFinished(() => cluster.close());
  // After a restore the log is empty, so a new member needs a snapshot.
  const snapshot = path.join(folder, "backup");
  writeFileSync(snapshot, releasedFile("12f5ee3", "standalone.snapshot"));
  const env = cluster.environment("n1", ["n1"]);
  const nornicctl = (...args: string[]) => runNode([NORNICCTL, ...args], env);
  for (const args of [
    ["snapshot", "restore", snapshot],
    ["recover", "--yes"],
  ])
    expect(await nornicctl(...args)).toMatchObject({ code: 0 });
  const leader = await cluster.start("n1", ["n1"]);
  await cluster.leader();
  await writeEveryKind(leader.url, 1);
  await writeVector(leader.url);

  cluster.programs.set("n2", await buildReleased("12f5ee3"));
  const member = await cluster.start("n2", []);
  const address = cluster.environment("n2", []).NORNICDB_CLUSTER_BIND_ADDR as string;
  const added = await nornicctl("--endpoint", leader.url, "member", "add", "n2", address);
  expect(added).toMatchObject({ code: 0 });
  await until("the member has the snapshot", async () => {
    return (await httpRequest(`${member.url}/nodes/a-vector?consistency=ONE`)).status === 200;
  });
  await writeEveryKind(member.url, 2);
  await replicasConverge([leader.url, member.url], leader.url);
  expect((await httpRequest(`${leader.url}/admin/upgrade`)).body.level).toBe(2);
});
