import { spawn } from "node:child_process";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { freePorts, spawnServer } from "../../cmd/testing/launcher/index.js";
import { untilArchived } from "../harness/backup-rounds.js";
import { httpRequest } from "../harness/http-request.js";
import { bundleUrl } from "../harness/nornicd.js";
import { requires } from "../harness/prerequisites.js";
import { Machines } from "../harness/runbooks/machines.js";
import type { CodeBlock } from "../harness/runbooks/markdown.js";
import { linkedProject, saveFiles } from "../harness/runbooks/project.js";
import { Runbook } from "../harness/runbooks/runbook.js";
import { until } from "../harness/until.js";
import { expectHealthy } from "../harness/verdicts.js";

const IDS = ["n1", "n2", "n3"];
const SHOWN_TIME = "2026-03-01T14:05:00Z";

const portOf = (machines: Machines, id: string, shown: number) =>
  machines.localize(id, `${id}.db.example:${shown}`).split(":")[1] as string;

/** Three machines that run the tutorial's program. The `url` of a node is its admin listener. */
async function openMachines(cwd: string): Promise<Machines> {
  saveFiles("docs/tutorial.md", cwd);
  // The program starts ten times, so it imports the build that starts fastest.
  const program = path.join(cwd, "seats.mjs");
  writeFileSync(
    program,
    readFileSync(program, "utf8").replace("nornic-replication", bundleUrl("index")),
  );
  const machines: Machines = await Machines.open(cwd, IDS, (id) => {
    const http = `http://127.0.0.1:${portOf(machines, id, 7474)}`;
    return spawnServer({
      program,
      environment: {
        NORNICDB_CONFIG: machines.localize(id, "/etc/nornic/nornicd.yaml"),
        NORNICDB_HTTP_ADDR: undefined,
        NORNICDB_BOLT_ENABLED: undefined,
        PORT: portOf(machines, id, 8080),
      },
      parseListening: () => ({ event: "listening", http }),
    }).ready;
  });
  onTestFinished(() => machines.close());
  return machines;
}

/** @returns the URL of an HAProxy with the page's configuration */
async function startProxy(cwd: string, machines: Machines, shown: string): Promise<string> {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const text = shown
    .replace("127.0.0.1:8000", address)
    .replace(/(?<=server (\w+) .* port )7474/g, (_, id) => portOf(machines, id, 7474));
  writeFileSync(path.join(cwd, "haproxy.cfg"), `${machines.localize("n1", text)}\n`);
  const proxy = spawn("haproxy", ["-n", "100", "-f", "haproxy.cfg"], { cwd, stdio: "ignore" });
  onTestFinished(() => void proxy.kill("SIGKILL"));
  return `http://${address}`;
}

/** Waits until every node votes, and returns the leader. */
function untilAllVote(machines: Machines) {
  return until("all nodes vote", async () => {
    const nodes = machines.running();
    const reports = await Promise.all(nodes.map(({ url }) => httpRequest(`${url}/health`)));
    const roles = reports.map(({ status, body }) => status === 200 && body.replication.role);
    return roles.toSorted().join() === "follower,follower,leader" && nodes[roles.indexOf("leader")];
  });
}

it("the tutorial's program is deployed behind a proxy, replaces a disk and restores its backup", {
  ...requires("curl", "openssl", "haproxy"),
  timeout: 600_000,
}, async () => {
  const cwd = linkedProject();
  const machines = await openMachines(cwd);
  const options = { cwd, attemptsMax: 100, shells: (step: CodeBlock) => machines.shells(step) };
  const page = new Runbook("docs/operations/deploy.md", options);
  const follow = async (file: string, title: string, time = "") => {
    const sections = (one: string) => one === title;
    const shells = (step: CodeBlock) =>
      machines.shells(step).map(({ environment, substitutions = [] }) => ({
        environment,
        substitutions: [...substitutions, ...(time ? [[SHOWN_TIME, time] as const] : [])],
      }));
    const other = new Runbook(`docs/operations/${file}`, {
      ...options,
      shells,
      sections,
      continues: page,
    });
    expect(other.of("sh")).not.toEqual([]);
    for (const step of other.of("sh")) await other.follow(step);
  };

  const [credentials, start, status, ...release] = page.of("sh");
  await page.follow(credentials);
  for (const id of IDS) {
    machines.configure(id, page.of("yaml")[0].text.replace(/(?<=(addr|node_id): )n1/g, id));
    for (const name of ["secret", "tokens"])
      copyFileSync(path.join(cwd, name), path.join(machines.settingsOf(id), name));
  }
  await page.follow(start);
  await page.follow(status);
  const proxy = await startProxy(cwd, machines, page.of("haproxy")[0].text);
  const sell = async (seat: string) => {
    await untilAllVote(machines);
    await until("the proxy has a node", async () => (await httpRequest(proxy)).status === 200);
    return (await fetch(`${proxy}/${seat}`, { method: "POST", body: "Ada" })).json();
  };
  expect(await sell("1A")).toEqual({ sold: 1 });

  for (const step of release) await page.follow(step);
  await follow("raft.md", "Replace a disk");
  expect(await sell("1B")).toEqual({ sold: 2 });
  await untilArchived(await untilAllVote(machines));
  const NORNICDB_TOKEN = readFileSync(path.join(cwd, "tokens"), "utf8").trim().split(" ")[2];
  await expectHealthy(
    IDS.map((id) => ({
      url: machines.node(id).url,
      env: { NORNICDB_CONFIG: machines.localize(id, "/etc/nornic/nornicd.yaml"), NORNICDB_TOKEN },
    })),
  );
  const time = new Date().toISOString();
  expect(await sell("1C")).toEqual({ sold: 3 });
  await untilArchived(await untilAllVote(machines));

  await follow("backup-restore.md", "Restore a cluster", time);
  expect(await sell("1D")).toEqual({ sold: 3 });
  for (const id of IDS) {
    const seats = await (await fetch(`http://127.0.0.1:${portOf(machines, id, 8080)}`)).json();
    expect(seats).toEqual({ "1A": "Ada", "1B": "Ada", "1D": "Ada" });
  }
});
