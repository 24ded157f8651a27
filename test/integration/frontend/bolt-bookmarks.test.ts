import { join } from "node:path";
import neo4j, { type Driver } from "neo4j-driver";
import { describe, expect, it, onTestFinished } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import type { Graph } from "../../../pkg/api/index.ts";
import {
  clusterEnvironments,
  type Environment,
  type LogLine,
  recordingLogger,
  regionEnvironments,
} from "../../harness/embedded-cluster.ts";
import { openGraph } from "../../harness/library.ts";
import { untilPeersFollow, untilServing } from "../../harness/readiness.ts";
import { until } from "../../harness/until.ts";
import { runNornicctl } from "../../support/nornicctl.ts";

const INVALID = "Neo.ClientError.Transaction.InvalidBookmark";
const IGNORED = "Neo.ClientNotification.Transaction.BookmarkIgnored";
const SINGLE = { NORNICDB_CLUSTER_THREADS: "single" };
const COUNT = "MATCH (n:Item) RETURN count(n)";

async function open(env: Environment, port: number, lines: LogLine[] = []): Promise<Graph> {
  const bolt = { NORNICDB_BOLT_ENABLED: "true", NORNICDB_BOLT_ADDR: `127.0.0.1:${port}` };
  const graph = await openGraph({ env: { ...env, ...bolt }, logger: recordingLogger(lines) });
  onTestFinished(() => graph.close());
  return graph;
}

/** The driver uses the first of these nodes that responds. */
function connect(ports: readonly number[], scheme = "neo4j"): Driver {
  const addresses = ports.map((port) => `127.0.0.1:${port}`);
  const driver = neo4j.driver(`${scheme}://${addresses[0]}`, undefined, {
    disableLosslessIntegers: true,
    resolver: () => addresses,
  });
  onTestFinished(() => driver.close());
  return driver;
}

/** The value of a call followed by its notifications, or its error code. */
function call(driver: Driver, text: string, config = {}): Promise<unknown> {
  return driver.executeQuery(text, {}, config).then(
    ({ records, summary }) => [
      records[0]?.get(0),
      ...summary.notifications.map(({ code }) => code),
    ],
    ({ code }) => code,
  );
}

async function expectRecovery(driver: Driver, items: number): Promise<void> {
  expect(await call(driver, "CREATE (:Item)")).toBe(INVALID);
  expect(await call(driver, COUNT)).toEqual([items, IGNORED]);
  expect(await call(driver, "CREATE (:Item) RETURN 1")).toEqual([1]);
  expect(await call(driver, COUNT)).toEqual([items + 1]);
}

describe("HI-11 a driver that holds a bookmark of another history fails once", () => {
  it("after a restore, also with several bookmarks and concurrent calls", async () => {
    const [env = {}] = await clusterEnvironments("standalone", SINGLE);
    const [port = 0] = await freePorts(1);
    const dataDir = env.NORNICDB_DATA_DIR as string;
    const snapshot = (...args: string[]) =>
      runNornicctl(["snapshot", ...args, join(dataDir, "../s.snap"), "--data-dir", dataDir]);
    const [driver, busy] = [connect([port]), connect([port])];
    let graph = await open(env, port);
    await driver.executeQuery("CREATE (:Item)");
    await graph.close();
    expect(await snapshot("save", "--offline")).toMatchObject({ code: 0 });
    graph = await open(env, port);
    await driver.executeQuery("CREATE (:Item)");
    const bookmarks: string[] = [];
    for (const _ of [1, 2, 3]) {
      const session = busy.session();
      await session.run("CREATE (:Item)");
      bookmarks.push(...session.lastBookmarks());
      await session.close();
    }
    await graph.close();
    expect(await snapshot("restore", "--force")).toMatchObject({ code: 0 });
    const lines: LogLine[] = [];
    graph = await open(env, port, lines);

    await expectRecovery(driver, 1);
    const bookmarkManager = neo4j.bookmarkManager({ initialBookmarks: bookmarks });
    const outcomes = await Promise.all(
      Array.from({ length: 8 }, () => call(busy, COUNT, { bookmarkManager })),
    );
    expect(outcomes.filter((one) => !Array.isArray(one))).toEqual([INVALID]);
    expect(await call(busy, COUNT, { bookmarkManager })).toEqual([2]);
    expect(lines.filter(({ event }) => event === "bolt_bookmark_lost")).toHaveLength(2);
    // Other callers hold the bookmark themselves, and are refused every time.
    await expect(graph.query(COUNT, {}, { after: bookmarks[0] })).rejects.toThrow(/history/);
  });

  it.each([
    ["an equal term", 0],
    ["a later term", 2],
  ])("after the loss of a region with %s and a longer log", async (_, restarts) => {
    const [inEu = {}, inUs = {}] = await regionEnvironments(["eu", "us"], SINGLE);
    const ports = (await freePorts(2)) as [number, number];
    let [eu, us] = await Promise.all([open(inEu, ports[0]), open(inUs, ports[1])]);
    await untilServing([eu, us]);
    for (let round = 0; round < restarts; round += 1) {
      await eu.close();
      eu = await open(inEu, ports[0]);
      await untilServing([eu]);
    }
    const driver = connect(ports);
    // A refused write lengthens only the log of its own region.
    for (let round = 0; round < 30; round += 1)
      await expect(eu.patch("none", {})).rejects.toMatchObject({ code: "NOT_FOUND" });
    await driver.executeQuery("CREATE (:Item)");
    await until(
      "us has the item",
      async () => (await us.query("MATCH (n) RETURN n")).records.length > 0,
    );
    await eu.close();
    await expectRecovery(driver, 1);
  });

  it("after an asynchronous failover that has lost its last write", async () => {
    const settings = { ...SINGLE, NORNICDB_CLUSTER_HA_SYNC_MODE: "async" };
    const [ofA = {}, ofB = {}] = await clusterEnvironments("ha_standby", settings);
    const ports = (await freePorts(2)) as [number, number];
    let [a, b] = await Promise.all([open(ofA, ports[0]), open(ofB, ports[1])]);
    await untilServing([a, b]);
    await untilPeersFollow(async () => {
      const { peers } = await a.replicator.health();
      return { peers: peers.map(({ healthy }) => ({ healthy, role: "follower" })) };
    });
    const driver = connect(ports);
    await a.put("kept", { labels: ["Item"] }, { durability: "persisted" });
    await b.close();
    await driver.executeQuery("CREATE (:Item)");
    await a.close();
    b = await open(ofB, ports[1]);
    await b.replicator.promote({ force: true, othersStopped: true });
    await untilServing([b]);
    await expectRecovery(driver, 1);
  });
});

it("a bookmark that the node can still reach times out in every call", async () => {
  const [env = {}] = await clusterEnvironments("standalone", SINGLE);
  const [port = 0] = await freePorts(1);
  await open(env, port);
  const driver = connect([port], "bolt");
  const first = driver.session();
  await first.run("CREATE (:Item)");
  const bookmarks = first.lastBookmarks().map((one) => one.replace(/:\w+:/, ":zzz:"));
  for (const _ of [1, 2]) {
    await expect(driver.session({ bookmarks }).run(COUNT)).rejects.toMatchObject({
      code: "Neo.TransientError.Transaction.BookmarkTimeout",
    });
  }
});
