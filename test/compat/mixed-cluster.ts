/** Clusters in which a release and this version run side by side. */

import { expect } from "vitest";
import { LEVEL_NEWEST } from "../../pkg/replication/ports/format-level.js";
import { httpRequest } from "../harness/http-request.js";
import type { RaftCluster } from "../harness/raft-cluster.js";
import { buildReleased } from "../harness/released.js";
import { RELEASE_LEVELS, RELEASES, type Release } from "../harness/released-files.js";
import { until } from "../harness/until.js";
import { repeated } from "../support/lane-sampling.js";

/** The newest release from which an upgrade raises the format level. It may be the previous one. */
export const LOWER_LEVEL_RELEASE = RELEASES.findLast(
  (release) => RELEASE_LEVELS[release] < LEVEL_NEWEST,
) as Release;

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

/** Founds a cluster at the format level of the release, which its member `released` runs. */
export async function startMixed(cluster: RaftCluster, release: Release): Promise<void> {
  const ids = cluster.ids();
  cluster.programs.set("released", await buildReleased(release));
  await Promise.all(ids.map((id) => cluster.start(id, ids)));
  await catchUp(cluster);
  const upgrade = `${cluster.node("released").url}/admin/upgrade`;
  // Before 0.5.0, a leader raises a new cluster's level only if nothing interrupts it.
  if ((await cluster.leader()) === "released")
    expect(await httpRequest(`${upgrade}/finish`, "POST", {})).toMatchObject({ status: 200 });
  const level = RELEASE_LEVELS[release];
  await until(
    `the level is ${level}`,
    async () => (await httpRequest(upgrade)).body.level === level,
  );
  await catchUp(cluster);
}
