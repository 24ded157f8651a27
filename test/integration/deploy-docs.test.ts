import { copyFileSync, readFileSync } from "node:fs";
import path from "node:path";
import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import { freePorts } from "../../cmd/testing/launcher/index.ts";
import { untilArchived } from "../harness/backup-rounds.ts";
import { httpRequest } from "../harness/http-request.ts";
import { requires } from "../harness/prerequisites.ts";
import {
  exampleProject,
  readExample,
  startHaproxy,
  startMember,
  upload,
  workOnVolume,
} from "../harness/runbooks/example-application.ts";
import { Machines } from "../harness/runbooks/machines.ts";
import type { CodeBlock } from "../harness/runbooks/markdown.ts";
import { Runbook } from "../harness/runbooks/runbook.ts";
import { until } from "../harness/until.ts";
import { expectHealthy } from "../harness/verdicts.ts";

const IDS = ["n1", "n2", "n3"];
const SHOWN = { time: "2026-03-01T14:05:00Z", proxy: "127.0.0.1:8000" };
const UNIT = readExample("app.service");

const portOf = (machines: Machines, id: string, shown: number) =>
  machines.localize(id, `${id}.db.example:${shown}`).split(":")[1] as string;

/** Three machines that run the unit's command. The `url` of a node is its admin listener. */
async function openMachines(cwd: string): Promise<Machines> {
  const machines: Machines = await Machines.open(cwd, IDS, async (id) => {
    const unit = machines.localize(id, UNIT).replaceAll("/opt/app/node_modules/.bin/", "");
    const words = (key: string) => unit.match(new RegExp(`(?<=^${key}=).+`, "gm")).join(" ");
    const variables = words("Environment").split(" ");
    const env = Object.fromEntries(variables.map((pair) => pair.split("=")));
    const url = `http://127.0.0.1:${portOf(machines, id, 7474)}`;
    const PORT = portOf(machines, id, Number(env.PORT));
    const volume = workOnVolume(cwd, path.dirname(machines.localize(id, "/var/lib/app")));
    return startMember(volume, words("ExecStart").split(" "), { ...env, PORT }, url);
  });
  onTestFinished(() => machines.close());
  return machines;
}

function seatsIn(file: string): string {
  const db = new Database(file, { fileMustExist: true });
  onTestFinished(() => void db.close());
  return db.prepare("SELECT seat FROM seats").pluck().all().join();
}

/** Waits until every node votes and is healthy, and returns the leader's id. */
function untilAllVote(machines: Machines) {
  return until("all nodes vote", async () => {
    const reports = await Promise.all(
      IDS.map((id) => httpRequest(`${machines.node(id).url}/health`)),
    );
    const roles = reports.map(({ status, body }) => status === 200 && body.replication.role);
    return roles.toSorted().join() === "follower,follower,leader" && IDS[roles.indexOf("leader")];
  });
}

it("the page prints the shipped unit and HAProxy file", () => {
  const page = new Runbook("docs/operations/deploy.md", { cwd: "." });
  expect(`${page.of("ini")[0].text}\n`).toBe(UNIT);
  expect(`${page.of("haproxy")[0].text}\n`).toBe(readExample("haproxy.cfg"));
});

it("a SQLite service is deployed behind a proxy, migrates, fails over, is restored and leaves", {
  ...requires("curl", "openssl", "haproxy"),
  timeout: 600_000,
}, async () => {
  const cwd = exampleProject();
  const machines = await openMachines(cwd);
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  let time = "";
  const shells = (step: CodeBlock) =>
    machines.shells(step).map(({ environment: { MACHINE }, substitutions }) => ({
      environment: { MACHINE },
      substitutions: [
        ...substitutions,
        ["/opt/app", path.dirname(new Map(substitutions).get("/etc/nornic") ?? cwd)],
        [SHOWN.proxy, address],
        [SHOWN.time, time || SHOWN.time],
      ],
    }));
  const options = { cwd, attemptsMax: 100, shells };
  const page = new Runbook("docs/operations/deploy.md", options);
  const followed = new Set<CodeBlock>();
  const follow = async (title: string, book = page) => {
    const steps = book.steps((step) => book.titleOf(step) === title);
    expect(steps).not.toEqual([]);
    for (const [, step] of steps) {
      await book.follow(step);
      followed.add(step);
    }
  };
  const followIn = (file: string, title: string) =>
    follow(title, new Runbook(`docs/operations/${file}`, { ...options, continues: page }));
  const seats = async () => {
    const { body } = await until("the proxy has a member", async () => {
      const response = await httpRequest(`http://${address}`);
      return response.status === 200 && response;
    });
    return body.map(({ seat }) => seat).join();
  };
  const sell = async (seat: string) => {
    await seats();
    expect((await fetch(`http://${address}/${seat}`, { method: "POST", body: "Ada" })).status).toBe(
      200,
    );
  };
  const untilBackedUp = async () => untilArchived(machines.node(await untilAllVote(machines)));

  await follow("Configure the nodes");
  for (const id of IDS) {
    machines.configure(id, page.of("yaml")[0].text.replace("files: [/var/lib/", "files: ["));
    for (const name of ["secret", "backup.key", "tokens"])
      copyFileSync(path.join(cwd, name), path.join(machines.settingsOf(id), name));
  }
  await follow("Start the cluster");
  await follow("The admin listener");
  const shown = readExample("haproxy.cfg")
    .replace(SHOWN.proxy, address)
    .replace(/(?<=server (\w+) .* port )7474/g, (_, id) => portOf(machines, id, 7474));
  startHaproxy(cwd, machines.localize("n1", shown));
  expect(await seats()).toBe("");
  const link = await upload(`http://${address}`, "A poster");
  const download = async () => (await fetch(`http://${address}${link}`)).text();
  for (const title of ["Add a proxy", "Run a migration", "Deploy a release"]) await follow(title);
  await untilAllVote(machines);
  await follow("Fail over");

  const leader = await untilAllVote(machines);
  const probes = IDS.map((id) => httpRequest(`${machines.node(id).url}/serving`));
  expect((await Promise.all(probes)).map(({ status }) => status)).toEqual(
    IDS.map((id) => (id === leader ? 200 : 503)),
  );
  await machines.stop(leader, "SIGKILL");
  await until("another member serves", async () => {
    const all = await Promise.all(
      machines.running().map(({ url }) => httpRequest(`${url}/serving`)),
    );
    return all.some(({ status }) => status === 200);
  });
  await sell("1B");
  expect(await download()).toBe("A poster");
  await machines.start(leader);
  await untilAllVote(machines);
  await followIn("raft.md", "Replace a disk");
  await untilBackedUp();
  const NORNICDB_TOKEN = readFileSync(path.join(cwd, "tokens"), "utf8").trim().split(" ")[2];
  await expectHealthy(
    IDS.map((id) => ({
      url: machines.node(id).url,
      env: { NORNICDB_CONFIG: machines.localize(id, "/etc/nornic/nornicd.yaml"), NORNICDB_TOKEN },
    })),
  );
  time = new Date().toISOString();
  await sell("1C");
  await untilBackedUp();

  await follow("Restore the backup");
  const restored = machines.localize("n1", "/var/backups/restored/app/app.db");
  expect(seatsIn(restored)).toBe("1A,1B,1C");
  await followIn("backup-restore.md", "Restore a cluster");
  await untilAllVote(machines);
  await sell("1D");
  expect(await seats()).toBe("1A,1B,1D");
  expect(await download()).toBe("A poster");

  const last = await untilAllVote(machines);
  for (const id of [...IDS.filter((one) => one !== last), last]) await machines.stop(id, "SIGTERM");
  expect(seatsIn(machines.localize(last, "/var/lib/app/app.db"))).toBe("1A,1B,1D");
  expect(page.of("sh").filter((step) => !followed.has(step))).toEqual([]);
});
