import { expect, it, onTestFinished } from "vitest";
import { clusterEnvironments, type Environment } from "../harness/embedded-cluster.js";
import { httpRequest } from "../harness/http-request.js";
import { startNornicd } from "../harness/nornicd.js";
import { requires } from "../harness/prerequisites.js";
import { buildReleased } from "../harness/released.js";
import { WAIT } from "../harness/replicators.js";

async function start(environment: Environment, program?: string) {
  const dataDir = environment.NORNICDB_DATA_DIR as string;
  const node = await startNornicd({ dataDir, environment, program });
  onTestFinished(async () => void (await node.kill("SIGKILL")));
  return node;
}

it.for(["cd62eb7", "12f5ee3"] as const)(
  "write consistency ALL holds on a follower whose leader runs %s",
  requires("history"),
  async (release) => {
    const program = await buildReleased(release);
    const [a, b, c] = (await clusterEnvironments("raft")) as [
      Environment,
      Environment,
      Environment,
    ];
    const [current, ...old] = await Promise.all([
      start({
        ...a,
        NORNICDB_CLUSTER_WRITE_CONSISTENCY: "ALL",
        // Leaves the election to the other two.
        NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT: "1m",
      }),
      start(b, program),
      start(c, program),
    ]);
    const write = (id: string) => httpRequest(`${current.url}/nodes/${id}`, "PUT", {});
    await expect.poll(async () => (await write("first")).status, WAIT).toBeLessThan(300);

    const healths = await Promise.all(old.map(({ url }) => httpRequest(`${url}/health`)));
    const leads = healths.map(({ body }) => body.replication.is_leader);
    expect(leads).toContain(true);
    await old[leads.indexOf(false)]?.kill("SIGKILL");
    const { status, body } = await write("second");
    expect(status, JSON.stringify(body)).toBeGreaterThanOrEqual(503);
    await expect.poll(async () => (await write("third")).body.code, WAIT).toBe("NO_QUORUM");
  },
);
