import { chooseHistory, planRecovery, Repository } from "../../../pkg/backup/index.ts";
import { STORED_DEFINED } from "../../../pkg/data-dir/stored-kinds.ts";
import type { SeededRandom } from "../../../pkg/simulation/index.ts";
// A start imports this module, and virtual time would not wait for the file to be read.
import "../../../pkg/wiring/restore/complete-restore.ts";
import { backupContent, stageApplication } from "../../../pkg/wiring/restore/stage-application.ts";
import { ReleaseCluster } from "../../support/release-cluster.ts";

/**
 * Stages a cluster's backup on a new standalone node, as `nornicctl restore` does.
 * @param toEnd - false selects a random position, which may lie between a command and its abort
 */
export async function stageRestore(
  { bucket }: ReleaseCluster,
  random: SeededRandom,
  toEnd: boolean,
): Promise<{ readonly restored: ReleaseCluster; readonly position: number }> {
  const repository = new Repository(bucket.connect(), undefined, random);
  const history = chooseHistory(await repository.catalog(), "", {});
  const { snapshots, end } = history;
  const position = toEnd ? end.index : random.between(snapshots.at(-1)?.index ?? 0, end.index);
  const restored = new ReleaseCluster("standalone");
  const { dataDir, cluster } = restored.host("a").config;
  const source = {
    ...(await backupContent(planRecovery(history, position), repository)),
    application: STORED_DEFINED,
    clusterId: cluster.clusterId,
    history: history.log,
  };
  const stage = { dataDir, replicationDir: cluster.dataDir };
  const options = { source, stage, wanted: "a", joins: false, bootstrap: undefined };
  await restored.run(stageApplication(options, restored.system("a")));
  return { restored, position };
}
