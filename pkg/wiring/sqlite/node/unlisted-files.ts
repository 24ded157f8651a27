import type { FileSettings } from "../../../files/listed-paths.js";
import { UnlistedFiles } from "../../../files/node/unlisted.js";
import { REFUSAL_LEVEL, writePolicy } from "../../../files/unlisted/policy.js";
import type { WriteState } from "../../../files/unlisted/record.js";
import { reportStateProblems } from "../../../replication/client/state-problems.js";
import { reportUpgradeObstacle } from "../../../replication/client/upgrade-obstacles.js";
import type { Logger } from "../../../runtime/index.js";
import type { SqliteNode } from "../../../sqlite/node/sqlite-node.js";
import type { SqliteMachine } from "../../../sqlite/replica/machine.js";

export interface UnlistedDeps {
  readonly node: SqliteNode;
  readonly machine: SqliteMachine;
  readonly settings: FileSettings;
  readonly logger: Logger;
  /** Whether one instance runs, so that `NORNICDB_FILES` is possible. */
  readonly canList: boolean;
  usage?(): Omit<WriteState, "hasLevel"> | undefined;
}

/** Makes the application's unlisted writes a problem of the node, and an obstacle to an upgrade. */
export function reportUnlistedFiles(deps: UnlistedDeps): UnlistedFiles {
  const { node, machine, settings, logger, canList } = deps;
  const { replicator } = node;
  const stateOf = (): WriteState => {
    const { count = 0, bytes = 0 } = deps.usage?.() ?? {};
    return { hasLevel: machine.format().level >= REFUSAL_LEVEL, count, bytes };
  };
  const policy = writePolicy(settings, { canList, mode: replicator.mode(), hasLevel: false });
  const unlisted = new UnlistedFiles(policy, stateOf, logger);
  reportStateProblems(replicator, () => unlisted.problems());
  reportUpgradeObstacle(replicator, () => unlisted.upgradeObstacle());
  return unlisted;
}
