import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterEach, expect, it } from "vitest";
import type { Environment } from "../../../cmd/testing/launcher/index.ts";
import { type Authority, issueCertificate, makeAuthority } from "../../harness/certificates.ts";
import { getJson, httpRequest } from "../../harness/http-request.ts";
import { requires } from "../../harness/prerequisites.ts";
import { RaftCluster } from "../../harness/raft-cluster.ts";
import { buildReleased } from "../../harness/released.ts";
import { until } from "../../harness/until.ts";
import { repetition } from "../../support/lane-sampling.ts";
import { runNornicctl } from "../../support/nornicctl.ts";

const INITIAL = ["n1", "n2"];
const ONCE = { NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "once" };
let cluster: RaftCluster;

afterEach(() => cluster.destroy());

async function open(environment: Environment = {}): Promise<void> {
  const folder = mkdtempSync(path.join(tmpdir(), "raft-join-"));
  cluster = await RaftCluster.make(folder, [...INITIAL, "n3"], environment);
}

/** Writes a graph node. @returns the setting that joins through a follower */
async function write(): Promise<Environment> {
  const { url } = cluster.node(await cluster.leader());
  expect((await httpRequest(`${url}/nodes/kept`, "PUT", {})).status).toBe(201);
  return { NORNICDB_CLUSTER_RAFT_JOIN: cluster.address(await cluster.follower()) };
}

async function untilVoter(id: string): Promise<void> {
  await until(`${id} votes and has the data`, async () => {
    const body = await getJson(`${cluster.node(await cluster.leader()).url}/cluster/status`);
    const role = body.members.find((one: { id: string }) => one.id === id)?.role;
    return ["follower", "leader"].includes(role) && cluster.isOk(id, "/nodes/kept?consistency=ONE");
  });
}

async function untilStatus(id: string, pattern: RegExp): Promise<void> {
  const args = ["--endpoint", cluster.node(id).url, "status"];
  await until(`${id} reports ${pattern}`, async () => pattern.test((await runNornicctl(args)).out));
}

async function tlsOf(id: string, authority: Authority): Promise<Environment> {
  const { certificate, key } = await issueCertificate(authority, id);
  const files = Object.entries({ CERT: certificate, KEY: key, CA: authority.cert }).map(
    ([name, text]) => {
      const file = path.join(cluster.directory, `${id}-${name}.pem`);
      writeFileSync(file, text);
      return [`NORNICDB_CLUSTER_TLS_${name}_FILE`, file];
    },
  );
  return { NORNICDB_CLUSTER_TLS_ENABLED: "true", ...Object.fromEntries(files) };
}

it("RA-45 joins over TLS, but not with a certificate of another authority", async () => {
  await open();
  const authority = await makeAuthority("cluster");
  for (const id of INITIAL)
    await cluster.start(id, INITIAL, { ...ONCE, ...(await tlsOf(id, authority)) });
  const join = await write();
  await cluster.start("n3", [], { ...join, ...(await tlsOf("n3", await makeAuthority("other"))) });
  await untilStatus("n3", /cannot join: .*certificate/);
  await cluster.kill("n3");
  await cluster.start("n3", [], { ...join, ...(await tlsOf("n3", authority)) });
  await untilVoter("n3");
});

it("RA-45 joins its own region only", async () => {
  await open({ NORNICDB_CLUSTER_MODE: "multi_region", NORNICDB_CLUSTER_REGION_ID: "eu" });
  await Promise.all(INITIAL.map((id) => cluster.start(id, INITIAL, ONCE)));
  const join = await write();
  await cluster.start("n3", [], { ...join, NORNICDB_CLUSTER_REGION_ID: "us" });
  await untilStatus("n3", /runs in region eu, this node in region us/);
  await cluster.kill("n3");
  await cluster.start("n3", [], join);
  await untilVoter("n3");
});

it("RA-45 joins a cluster of the previous release, and returns to it on an empty disk", {
  ...requires("history"),
  ...repetition(),
}, async () => {
  await open();
  const released = await buildReleased();
  for (const id of INITIAL) cluster.programs.set(id, released);
  await Promise.all(INITIAL.map((id) => cluster.start(id, INITIAL)));
  await cluster.start("n3", [], await write());
  await untilVoter("n3");
  await cluster.kill("n3");
  cluster.wipe("n3");
  await cluster.start("n3", cluster.ids(), ONCE);
  await untilVoter("n3");
});
