import type { NodeId } from "../../../pkg/base/index.ts";
import { Violation } from "../cores/violation.ts";
import type { RaftImage, SimNode } from "./sim-node.ts";

/**
 * RA-21: a follower that had the leader's last compacted entry on disk when the leader was elected
 * can catch up from the log, so it must not be sent a snapshot.
 */
export class SnapshotNeed {
  /** For each leader, the durable log of every disk at the time of its election. */
  readonly #logs = new Map<NodeId, ReadonlyMap<string, RaftImage>>();

  onElected(leader: SimNode, nodes: Iterable<SimNode>): void {
    this.#logs.set(leader.id, new Map([...nodes].map((node) => [node.disk, node.durable.copy()])));
  }

  onSnapshot(leader: SimNode, follower: SimNode): void {
    const { log, lead } = leader.state;
    const disk = lead?.peers.get(follower.id)?.disk;
    if (disk !== follower.disk) return;
    const image = this.#logs.get(leader.id)?.get(disk);
    // RA-46: an uncommitted bootstrap entry cannot be compared with a compacted one.
    if (log.base.index === 1 && image?.hard.commit === 0) return;
    if (image?.covers(log.base.index, log.base.term)) {
      throw new Violation(`${follower.id} is sent a snapshot, but the log has all that it lacks`);
    }
  }
}
