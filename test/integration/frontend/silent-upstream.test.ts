/**
 * Every proxy configuration in front of a server that stops responding without closing its sockets.
 * Plain HTTP servers can hold a request in flight; `test/chaos/clients.test.ts` uses real nodes.
 */

import { readdirSync } from "node:fs";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { spawnCommand } from "../../../cmd/testing/launcher/server-process.ts";
import { type LabHost, NetworkLab } from "../../chaos/support/network-lab.ts";
import { ROOT } from "../../harness/nornicd.ts";
import { NODE_PORT, startLabProxy } from "../../harness/peers/lab-proxies.ts";
import { requires } from "../../harness/prerequisites.ts";
import { until } from "../../harness/until.ts";

const DEPLOYMENT = "docs/operations/deploy.md";
const SOURCES = [
  ...readdirSync(path.join(ROOT, "examples/proxies")).map((file) => `examples/proxies/${file}`),
  DEPLOYMENT,
];
const OPTIONS = { ...requires("nginx", "haproxy", "ip", "namespaces"), timeout: 300_000 };
/** The number of requests that `@libsql/client` sends at a time. */
const CONCURRENCY = 20;

/** The first server never responds to `/hold`. `/slow` makes a proxy open several connections. */
const SERVER = `
require("node:http").createServer({ keepAliveTimeout: 65_000 }, ({ url }, response) => {
  if (url === "/hold" && process.argv[1] === "0") console.log("held");
  else setTimeout(() => response.end(), url === "/slow" ? 200 : 0);
}).listen(${NODE_PORT}, () => console.log("listening"));`;

async function startServer({ wrapper }: LabHost, at: number) {
  const lines: string[] = [];
  const command = [...wrapper, process.execPath, "-e", SERVER, `${at}`];
  const server = spawnCommand(command, {}, (line) => lines.push(line));
  onTestFinished(async () => void (await server.kill("SIGKILL")));
  await until("the server listens", async () => lines.shift() === "listening");
  return { ...server, lines };
}

async function startAll(lab: NetworkLab) {
  const [failing] = await Promise.all(lab.hosts.slice(0, 3).map(startServer));
  const proxies = await Promise.all(
    SOURCES.map(async (source, at) => ({
      source,
      url: await startLabProxy(lab, source, 8080 + at),
    })),
  );
  return { failing, proxies };
}

/** Sends requests, `CONCURRENCY` at a time. @returns a list that receives their statuses */
function send(url: string, count: number): unknown[] {
  const statuses: unknown[] = [];
  let sent = 0;
  const work = async () => {
    while (sent++ < count)
      statuses.push(
        await fetch(url, { method: "POST", body: "x" }).then(({ status }) => status, String),
      );
  };
  for (let n = 0; n < CONCURRENCY; n += 1) void work();
  return statuses;
}

/** Waits for `count` responses. A proxy that fails this does not hide the results of the others. */
async function expectResponses(
  what: string,
  statuses: unknown[],
  count: number,
  expected = /^200$/,
) {
  await until(what, async () => statuses.length >= count).catch(() => {});
  expect.soft(statuses.length, what).toBeGreaterThanOrEqual(count);
  expect
    .soft(
      statuses.filter((status) => !expected.test(`${status}`)),
      what,
    )
    .toEqual([]);
}

it(
  "once a machine's packets are dropped, later requests succeed, and HAProxy ends those in flight",
  OPTIONS,
  async () => {
    await using lab = await NetworkLab.create(4);
    const { failing, proxies } = await startAll(lab);
    const inFlight = new Map<string, unknown[]>();
    for (const { source, url } of proxies.filter(({ source }) => !source.includes("nginx"))) {
      const statuses = send(`${url}/hold`, 6);
      await until(
        "each request is answered or held",
        async () => statuses.length + failing.lines.length === 6,
      );
      expect(failing.lines.splice(0)).not.toEqual([]);
      inFlight.set(source, statuses);
    }
    await Promise.all(
      proxies.map(({ source, url }) => expectResponses(source, send(`${url}/slow`, 12), 12)),
    );

    lab.cut(0, 3);
    await Promise.all([
      ...proxies.map(({ source, url }) => expectResponses(source, send(url, 12), 12)),
      // An application's request has no idempotency key, so its proxy must not repeat it.
      ...[...inFlight].map(([source, statuses]) =>
        expectResponses(
          `${source}, in flight`,
          statuses,
          6,
          source === DEPLOYMENT ? /200|502|fetch failed/ : /200/,
        ),
      ),
    ]);
  },
);

it(
  "a frozen process holds fewer than half of a client's concurrent requests",
  OPTIONS,
  async () => {
    await using lab = await NetworkLab.create(4);
    const { failing, proxies } = await startAll(lab);
    failing.process.kill("SIGSTOP");
    await Promise.all(
      proxies.map(({ source, url }) =>
        expectResponses(source, send(url, 60), 61 - CONCURRENCY / 2),
      ),
    );
  },
);
