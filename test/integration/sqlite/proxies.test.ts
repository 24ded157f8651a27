import { createClient } from "@libsql/client";
import { expect, it, onTestFinished } from "vitest";
import { freePorts, spawnServer } from "../../../cmd/testing/launcher/index.ts";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { NORNICD } from "../../harness/nornicd.ts";
import { PROXY_NAMES, startProxy } from "../../harness/peers/proxies.ts";
import { requires } from "../../harness/prerequisites.ts";
import { until } from "../../harness/until.ts";
import { repetition, scaled } from "../../support/lane-sampling.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";

const ROUNDS = scaled(1, 5);
const CLIENTS = 8;
const POLLS_MAX = 2_400;
/** The errors after which a client may repeat its transaction. */
const ROLLED_BACK = /STREAM_EXPIRED|SQLITE_ABORT|SQLITE_BUSY/;

async function startNodes() {
  const environments = await clusterEnvironments("raft");
  const ports = await freePorts(environments.length);
  return environments.map((env, at) => {
    const address = `127.0.0.1:${ports[at]}`;
    const spawn = () =>
      spawnServer({
        program: NORNICD,
        args: ["sqlite"],
        environment: { ...env, NORNICDB_HRANA_ADDR: address },
      });
    let server = spawn();
    onTestFinished(async () => void (await server.kill("SIGKILL")));
    const passes = async (probe: string) => (await fetch(`http://${address}${probe}`)).ok;
    const ready = () =>
      server.ready.then(() => until("the node is ready", () => passes("/health"), POLLS_MAX));
    const restart = async (signal: "SIGTERM" | "SIGKILL") => {
      await server.kill(signal);
      server = spawn();
      await ready();
    };
    return { url: `http://${address}`, passes, ready, restart };
  });
}

/** Inserts the number with a statement, a batch or a transaction. */
async function write(url: string, n: number): Promise<unknown> {
  const client = createClient({ url });
  const insert = `INSERT INTO t VALUES (${n})`;
  if (n % 3 === 0) return client.execute(insert);
  if (n % 3 === 1) return client.batch(["SELECT count(*) FROM t", insert]);
  const tx = await client.transaction("write");
  return tx
    .execute(insert)
    .then(() => tx.commit())
    .finally(() => tx.close());
}

// The guarantees of a balancer cover these behaviours without the proxies.
it("behind nginx and HAProxy, a rolling restart fails no request, and a kill loses and repeats none", {
  ...requires(...PROXY_NAMES),
  ...repetition(),
  timeout: 900_000,
}, async () => {
  const nodes = await startNodes();
  await Promise.all(nodes.map(({ ready }) => ready()));
  const proxies = await Promise.all(
    PROXY_NAMES.map((name) =>
      startProxy(
        name,
        scratchDirectory(),
        nodes.map(({ url }) => url),
        "sqlite-",
      ),
    ),
  );
  for (const { close } of proxies) onTestFinished(close);
  const client = createClient({ url: proxies[0].url });
  await client.execute("CREATE TABLE t (n)");

  const acknowledged: number[] = [];
  const failed = new Map<number, string>();
  let next = 0;
  let isWriting = true;
  const writers = Array.from({ length: CLIENTS }, async (_, at) => {
    while (isWriting) {
      const n = next++;
      await write(proxies[at % 2].url, n).then(
        () => acknowledged.push(n),
        (error) => failed.set(n, `${PROXY_NAMES[at % 2]}: ${error}`),
      );
    }
  });
  const progress = (count = acknowledged.length + 100) =>
    until("writes succeed", async () => acknowledged.length > count, POLLS_MAX);
  try {
    for (let round = 0; round < ROUNDS; round += 1)
      for (const node of nodes) await progress().then(() => node.restart("SIGTERM"));
    await progress();
    expect.soft([...failed]).toEqual([]);
    for (let round = 0; round < ROUNDS; round += 1) {
      const leads = await Promise.all(nodes.map(({ passes }) => passes("/leader")));
      await nodes[leads.indexOf(true)].restart("SIGKILL");
      await progress();
    }
  } finally {
    isWriting = false;
    await Promise.all(writers);
  }
  console.log(`${acknowledged.length} writes were acknowledged; failed:`, failed);
  const stored = (await client.execute("SELECT n FROM t ORDER BY n")).rows.map(({ n }) => n);
  const isInDoubt = (n) => failed.has(n) && !ROLLED_BACK.test(failed.get(n));
  expect(new Set(stored).size).toBe(stored.length);
  expect(stored.filter((n) => !isInDoubt(n))).toEqual(acknowledged.sort((a, b) => a - b));
});
