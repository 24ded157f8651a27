/** Machines in network namespaces, which have the same configuration file and /etc/hosts. */

import { expect, it, onTestFinished } from "vitest";
import { NetworkLab } from "../../chaos/support/network-lab.ts";
import { NORNICCTL, NORNICD } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { Runbook } from "../../harness/runbooks/runbook.ts";
import { checkLedger, LEDGER, Machine, nextWriter } from "../../harness/supervised.ts";

/** The file of the deployment page, with relative paths, a named database and no backup. */
const CONFIGURATION = new Runbook("docs/operations/deploy.md", { cwd: "." })
  .of("yaml")[0]
  .text.replace(/^backup:.*\n/m, "")
  .replace(/^files:.*/m, "sqlite_file: ./app.db")
  .replace(/\/etc\/nornic|\/var\/lib/g, ".");
const WITH_HOSTS = [
  "unshare",
  "--mount",
  "sh",
  "-c",
  'mount --bind hosts /etc/hosts && exec "$@"',
  "sh",
];

it("CF-31 three machines with one file form a cluster, and a fourth is refused", {
  ...requires("ip", "namespaces"),
  timeout: 120_000,
}, async () => {
  const lab = await NetworkLab.create(4);
  onTestFinished(() => lab[Symbol.asyncDispose]());
  const files = {
    "nornicd.yaml": CONFIGURATION,
    hosts: lab.hosts.map(({ address }, at) => `${address} n${at + 1}.db.example\n`).join(""),
    secret: "the secret of all nodes",
    tokens: `admin ops ${"0123456789abcdef".repeat(2)}\n`,
  };
  const settings = { NORNICDB_CONFIG: "nornicd.yaml" };
  const machines = lab.hosts.map(
    ({ wrapper }) => new Machine(settings, files, [...wrapper, ...WITH_HOSTS]),
  );
  for (const machine of machines) machine.run(LEDGER);

  const fourth = machines.pop();
  const stranger = fourth.current;
  // The units are not restarted after 78, and a machine may boot before its name server.
  expect([await stranger.exited, await fourth.node([NORNICD]).exited]).toEqual([1, 1]);
  expect(stranger.err).toContain(
    `no entry of NORNICDB_CLUSTER_RAFT_PEERS is this machine: n1 (n1.db.example) is ${lab.hosts[0].address}, n2`,
  );

  const leader = await nextWriter(machines);
  const list = machines[1].node([NORNICCTL, "member", "list"]);
  expect(await list.exited, list.err).toBe(0);
  expect(list.lines.slice(1).map((line) => line.split(/ +/, 2).join(" "))).toEqual(
    ["n1", "n2", "n3"].map((id) => `${id} ${id}.db.example:7688`),
  );
  await checkLedger(machines, leader);
});
