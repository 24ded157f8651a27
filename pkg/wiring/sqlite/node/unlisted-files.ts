import type { FileSettings } from "../../../files/listed-paths.ts";
import { UnlistedFiles } from "../../../files/node/unlisted.ts";
import { writePolicy } from "../../../files/unlisted/policy.ts";
import type { WriteState } from "../../../files/unlisted/record.ts";
import { reportStateProblems } from "../../../replication/client/state-problems.ts";
import type { Logger } from "../../../runtime/index.ts";
import type { SqliteNode } from "../../../sqlite/node/sqlite-node.ts";

export interface UnlistedDeps {
  readonly node: SqliteNode;
  readonly settings: FileSettings;
  readonly logger: Logger;
  /** Whether one instance runs, so that `NORNICDB_FILES` is possible. */
  readonly canList: boolean;
  usage?(): WriteState | undefined;
}

/** Makes the application's unlisted writes a problem of the node. */
export function reportUnlistedFiles(deps: UnlistedDeps): UnlistedFiles {
  const { node, settings, logger, canList } = deps;
  const { replicator } = node;
  const stateOf = (): WriteState => {
    const { count = 0, bytes = 0 } = deps.usage?.() ?? {};
    return { count, bytes };
  };
  const policy = writePolicy(settings, { canList, mode: replicator.mode() });
  const unlisted = new UnlistedFiles(policy, stateOf, logger);
  reportStateProblems(replicator, () => unlisted.problems());
  return unlisted;
}
