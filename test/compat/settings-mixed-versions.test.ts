import { expect, it, onTestFinished } from "vitest";
import { clusterEnvironments, type Environment } from "../harness/embedded-cluster.js";
import { httpRequest } from "../harness/http-request.js";
import { startNornicd } from "../harness/nornicd.js";
import { requires } from "../harness/prerequisites.js";
import { buildReleased } from "../harness/released.js";
import { LAYOUT_1_RELEASES } from "../harness/released-files.js";
import { WAIT } from "../harness/replicators.js";
import { repetition } from "../support/lane-sampling.js";
import { PLACEMENT } from "./mixed-cluster.js";

async function start(environment: Environment, program?: string) {
  const dataDir = environment.NORNICDB_DATA_DIR as string;
  const node = await startNornicd({ dataDir, environment, program });
  onTestFinished(async () => void (await node.kill("SIGKILL")));
  return node;
}

it.for(LAYOUT_1_RELEASES)(
  "write consistency ALL holds on a follower whose leader runs %s",
  { ...requires("history"), ...repetition() },
  async (release) => {
    const program = await buildReleased(release);
    const [a, b, c] = (await clusterEnvironments("raft", PLACEMENT)) as [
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
    for (const { url } of [current, ...old])
      await expect
        .poll(() => httpRequest(`${url}/counts?consistency=QUORUM`), WAIT)
        .toMatchObject({ status: 200 });
    expect(await write("first")).toMatchObject({ status: 201 });

    const healths = await Promise.all(old.map(({ url }) => httpRequest(`${url}/health`)));
    const leads = healths.map(({ body }) => body.replication.is_leader);
    expect(leads).toContain(true);
    await old[leads.indexOf(false)]?.kill("SIGKILL");
    // Writes time out until the member counts as lost, and are then refused before they are logged.
    for (let count = 0; ; count += 1) {
      const { status, text, body } = await write(`later${count}`);
      expect(status, text).toBeGreaterThanOrEqual(503);
      if (body.code === "NO_QUORUM") break;
      expect(body.code).toBe("COMMIT_UNKNOWN");
    }
  },
);
