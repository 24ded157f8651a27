import { httpRequest } from "../harness/http-request.ts";
import type { RaftCluster } from "../harness/raft-cluster.ts";
import { buildReleased } from "../harness/released.ts";
import { PREVIOUS_RELEASE, RELEASE_LEVELS } from "../harness/released-files.ts";
import { until } from "../harness/until.ts";
import { repeated } from "../support/lane-sampling.ts";

/** Formats and messages do not depend on the thread placement, and one thread starts faster. */
export const PLACEMENT: Readonly<Record<string, string>> = repeated<Record<string, string>>(
  { NORNICDB_CLUSTER_THREADS: "single" },
  {},
);

/** Waits until every member has a leader and has applied all committed entries. */
export async function catchUp(cluster: RaftCluster): Promise<void> {
  for (const id of cluster.ids())
    await until(`${id} has caught up`, () => cluster.isOk(id, "/counts?consistency=QUORUM"));
}

/** Founds a cluster at the format level of the previous release, which its member `released` runs. */
export async function startMixed(cluster: RaftCluster): Promise<void> {
  const ids = cluster.ids();
  cluster.programs.set("released", await buildReleased());
  await Promise.all(ids.map((id) => cluster.start(id, ids)));
  await catchUp(cluster);
  const upgrade = `${cluster.node("released").url}/admin/upgrade`;
  const level = RELEASE_LEVELS[PREVIOUS_RELEASE];
  await until(
    `the level is ${level}`,
    async () => (await httpRequest(upgrade)).body.level === level,
  );
  await catchUp(cluster);
}
