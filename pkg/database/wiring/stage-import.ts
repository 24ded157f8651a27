import { type Position, toLogIndex, toTerm } from "../../base/index.ts";
import type { History } from "../../replication/history/index.ts";
import { nodeSystem } from "../../wiring/node-system.ts";
import {
  type ReplicationOptions,
  type StagedNode,
  stageReplication,
} from "../../wiring/restore/stage-replication.ts";

/**
 * The position of a store that was imported offline. The log begins after it, so other members
 * need a snapshot. It is not 1, because a cluster's bootstrap entry has that index and no timeline
 * id, and would be taken for the imported data.
 */
export const IMPORT_POSITION: Position = { index: toLogIndex(2), term: toTerm(1) };

/**
 * HI-12: builds the replication directory for a store at `IMPORT_POSITION`. Each import draws its
 * own origin, because all imports have the same position.
 */
export function stageImport(
  options: Pick<ReplicationOptions, "stage" | "wanted">,
  clusterId: string,
): Promise<StagedNode> {
  const system = nodeSystem();
  const newId = () => Buffer.from(system.random.bytes(8)).toString("hex");
  const { index, term } = IMPORT_POSITION;
  const history: History = {
    origin: { id: newId(), first: 1, isFinal: true },
    timelines: [{ first: 1, term, id: newId(), writer: null, cause: "start" }],
    last: index,
  };
  const source = { clusterId, history, isImport: true };
  return stageReplication(
    { ...options, source, joins: false, bootstrap: undefined },
    IMPORT_POSITION,
    system,
  );
}
