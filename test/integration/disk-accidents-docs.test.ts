import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, expect, it } from "vitest";
import { freePorts } from "../../cmd/testing/launcher/free-ports.js";
import { readCities } from "../../examples/world/data.js";
import { httpRequest } from "../harness/http-request.js";
import { LAUNCHER, ROOT } from "../harness/nornicd.js";
import { installPrograms, Runbook } from "../harness/runbooks/runbook.js";
import { until } from "../harness/until.js";
import { scaled } from "../support/lane-sampling.js";

const ALL_CITIES = 171_075;
const CITIES = scaled(3_075, ALL_CITIES);
const POLLS_MAX = 6_000;
const TIMEOUT_MS = 1_200_000;
/** `npm run --silent SCRIPT -- ARGS` without the installation and the build, which are done. */
const NPM = `script=$3; shift 4
[ "$script" = nornicctl ] && exec nornicctl "$@"
exec "${process.execPath}" "${ROOT}/dist/examples/\${script#example:}/main.js" --cities ${CITIES} "$@"`;

const cwd = mkdtempSync(path.join(tmpdir(), "disk-accidents-"));
const ports = await freePorts(8);
const httpPorts = ports.slice(0, 4);
const clusterPorts = ports.slice(4);
const urls = httpPorts.map((port) => `http://127.0.0.1:${port}`);
const terminals: (() => Promise<unknown>)[] = [];

const pressCtrlC = () => Promise.all(terminals.splice(0).map((stop) => stop()));

afterAll(async () => {
  await pressCtrlC();
  rmSync(cwd, { recursive: true });
});

/** Runs an `npm run cluster` line on free ports, and returns the URLs of all nodes. */
async function runCluster(line: string): Promise<string[]> {
  const given = line.split(" -- ")[1]?.split(" ") ?? [];
  const count = Number(given[1] ?? 3);
  const args = [
    ...given,
    ...["--bolt-port", "0", "--http-port", httpPorts.slice(0, count).join()],
    ...["--cluster-port", clusterPorts.slice(0, count).join()],
  ];
  const child = spawn(process.execPath, [LAUNCHER, "cluster", ...args], {
    cwd,
    // Four nodes share the machine with other tests, and the example does not retry a timeout.
    env: {
      ...process.env,
      NORNICDB_CLUSTER_RAFT_COMMIT_TIMEOUT: "60s",
      NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "3s",
    },
    stdio: ["ignore", "ignore", "inherit"],
  });
  const exited = once(child, "exit");
  terminals.push(() => {
    child.kill("SIGINT");
    return exited;
  });
  return urls.slice(0, count);
}

async function isHealthy(url: string): Promise<boolean> {
  const { healthy, role, lag_entries } = (await httpRequest(`${url}/health`)).body.replication;
  return healthy && ["leader", "follower"].includes(role) && lag_entries === 0;
}

async function hasStarted(url: string): Promise<boolean> {
  return (await httpRequest(`${url}/health`)).body.replication.state !== "starting";
}

it("docs/operations/disk-accidents.md brings every city back", {
  timeout: TIMEOUT_MS,
}, async () => {
  installPrograms(path.join(cwd, "bin"), { npm: NPM });
  const substitutions = [
    ...httpPorts.map((port, at) => [`:${7474 + at}`, `:${port}`] as const),
    ...clusterPorts.map((port, at) => [`:${7688 + at}`, `:${port}`] as const),
    // The page's counts of cities, nodes and edges.
    ...[0, 250, 325].map((more) => [`${ALL_CITIES + more}`, `${CITIES + more}`] as const),
  ];
  const page = new Runbook("docs/operations/disk-accidents.md", {
    cwd,
    shells: () => [{ substitutions }],
  });
  const waitFor = async (nodes: readonly string[], probe: typeof isHealthy) => {
    for (const url of nodes) await until(`${url} ${probe.name}`, () => probe(url), POLLS_MAX);
  };
  let previous = "";
  for (const step of page.of("sh")) {
    const { text } = step;
    // The page supposes that n3 is the most up-to-date survivor.
    if (text.includes("data/unmounted")) await waitFor(urls, isHealthy);
    if (text.startsWith("# after Ctrl-C")) await pressCtrlC();
    if (text.startsWith("npm run cluster"))
      await waitFor(
        await runCluster(text),
        previous.includes("data/unmounted") ? hasStarted : isHealthy,
      );
    else await page.follow(step);
    previous = text;
  }

  const expected = new Map<string, string[]>();
  for (const { country, name } of readCities().slice(0, CITIES)) {
    if (!expected.has(country)) expected.set(country, []);
    expected.get(country)?.push(name);
  }
  const sorted = (lists: string[][]) => lists.map((names) => names.sort().join("\n")).sort();
  const statement = "MATCH (c:City)-[:IN]->(k:Country) RETURN collect(c.name), elementId(k)";
  for (const url of urls) {
    const { rows } = (await httpRequest(`${url}/query?consistency=ONE`, "POST", { statement }))
      .body;
    expect(sorted(rows.map(([names]: [string[]]) => names))).toEqual(
      sorted([...expected.values()]),
    );
  }
  expect((await httpRequest(`${urls[0]}/nodes/after`, "PUT", {})).status).toBe(201);
});
