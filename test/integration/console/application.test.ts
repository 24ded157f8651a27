import { randomUUID } from "node:crypto";
import { pathToFileURL } from "node:url";
import { expect, it, onTestFinished } from "vitest";
import { testDirectory } from "../../harness/access.ts";
import { ConsoleBrowser, region, sees, signIn } from "../../harness/browser.ts";
import { clusterEnvironments, recordingLogger } from "../../harness/embedded-cluster.ts";
import { openStateMachine } from "../../harness/library.ts";
import { requires } from "../../harness/prerequisites.ts";
import { untilServing } from "../../harness/readiness.ts";
import { run } from "../../support/nornicctl.ts";

const WAIT = { timeout: 60_000, interval: 200 };
const drawing = {
  initial: () => [] as string[],
  apply: (state: string[]) => state.push(randomUUID()),
};

it("shows an application's diverged cluster, keeps one replica and backs it up", {
  ...requires("chromium"),
  timeout: 240_000,
}, async () => {
  const browser = await ConsoleBrowser.launch();
  onTestFinished(() => browser.close());
  const backup = { NORNICDB_BACKUP_URL: pathToFileURL(testDirectory()).href };
  const environments = await clusterEnvironments("raft", {
    ...backup,
    NORNICDB_CLUSTER_THREADS: "single",
    NORNICDB_ADMIN_ADDR: "127.0.0.1:0",
    NORNICDB_AUTH: "ops:a long password",
  });
  const open = async (env: Record<string, string>) => {
    const node = await openStateMachine(drawing, { env }, { logger: recordingLogger([]) });
    onTestFinished(() => node.close());
    return node;
  };
  const nodes = await Promise.all(environments.map(open));
  await untilServing(nodes);
  await nodes[0]!.apply(null, { requestId: "r" });
  const kept = nodes.find(({ replicator }) => !replicator.isLeader())!;
  const url = kept.replicator.adminUrl()!;
  const ctl = (...args: string[]) =>
    run([...args, "--endpoint", url, "--token", "ops:a long password"]);
  await expect
    .poll(() => ctl("verify"), WAIT)
    .toMatchObject({ exit: 2, out: expect.stringContaining("--keep ID") });
  const value = await kept.read(String);

  const page = await browser.open(url, { viewport: { width: 1280, height: 1100 } });
  await signIn(page, "ops", "a long password");
  await sees(page, "Replicas diverged: the replicas have diverged (a, b, c)");
  await sees(region(page, "Verification"), "different");
  expect(await page.getByRole("navigation").getByRole("link").allTextContents()).toEqual([
    "Cluster",
  ]);
  await sees(page, "0 of 3 healthy");
  expect(browser.incidents).toEqual([]);
  await browser.closePages();

  expect(await ctl("verify", "--keep", kept.replicator.nodeId())).toMatchObject({
    exit: 0,
    err: "",
  });
  for (const node of nodes) expect(await node.read(String)).toBe(value);
  const restore = async () => {
    const env = { NORNICDB_DATA_DIR: testDirectory(), NORNICDB_CLUSTER_THREADS: "single" };
    await run(["restore"], { ...env, ...backup });
    const node = await open(env);
    return node.read(String).finally(() => node.close());
  };
  await expect.poll(restore, { ...WAIT, interval: 1_000 }).toBe(value);
});
