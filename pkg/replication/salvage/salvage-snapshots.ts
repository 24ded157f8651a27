import type { NodeId, Position } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import type { Clock, FileSystem, Timers } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { StateMachine } from "../ports/index.ts";
import { removeIncrementally, toSnapshotFile } from "../snapshot/index.ts";
import { writeReserved } from "../snapshot/write-reserved.ts";

const SUFFIX = ".snapshot";
const TEMP_SUFFIX = `${SUFFIX}.tmp`;

export interface SalvageSnapshotsDeps {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly stateMachine: StateMachine;
  readonly fileSystem: FileSystem;
  readonly directory: string;
  readonly clock: Clock;
  readonly timers: Timers;
}

/**
 * LW-4: preserves a former primary's unreplicated writes by saving a snapshot of its state. This is
 * needed when some of those writes are already compacted out of the log. Each file is named after
 * its log position and can be read by `nornicctl snapshot`.
 */
export class SalvageSnapshots {
  readonly #deps: SalvageSnapshotsDeps;
  #last: Promise<unknown> = Promise.resolve();

  constructor(deps: SalvageSnapshotsDeps) {
    this.#deps = deps;
  }

  /**
   * Saves a snapshot, unless one of the same position exists. Calls are serialized, because another
   * failover may request the same snapshot while it is being written.
   * @returns the name of the durable file; null if this node's data is already lost
   * @throws ReplicationError `STORAGE_FAILED` with a hint for the operator
   */
  keep(): Promise<string | null> {
    const saved = this.#last.then(() => this.#save());
    this.#last = saved.catch(() => {});
    return saved;
  }

  async #save(): Promise<string | null> {
    const { stateMachine, fileSystem, directory, timers } = this.#deps;
    if (stateMachine.lost !== undefined) return null;
    const known = nameOf(await stateMachine.getWALPosition());
    if (fileSystem.exists(`${directory}/${known}`)) return known;
    for (const left of fileSystem.list(directory).filter((name) => name.endsWith(TEMP_SUFFIX))) {
      await removeIncrementally(fileSystem, `${directory}/${left}`, timers);
    }
    try {
      return await this.#writeSnapshot();
    } catch (error) {
      const reason = messageOf(error);
      const text = `this node holds writes that no other node has, and could not copy them to ${directory}: ${reason}`;
      throw new ReplicationError("STORAGE_FAILED", text, {
        hint: "free disk space and restart the node; or, if the writes are not needed, run nornicctl rejoin --yes --ignore-space and discard the set-aside data",
      });
    }
  }

  async #writeSnapshot(): Promise<string> {
    const { stateMachine, fileSystem, directory, clusterId, nodeId, clock } = this.#deps;
    const reader = await stateMachine.snapshot();
    const name = nameOf(reader.position);
    try {
      const chunks = toSnapshotFile(reader, { clusterId, nodeId, createdAt: clock.wallMs() });
      const space = { task: "the copy", bytes: reader.sizeBytes };
      await writeReserved(fileSystem, `${directory}/${name}`, chunks, space);
    } finally {
      await reader.close();
    }
    return name;
  }
}

const nameOf = ({ index, term }: Position) => `state-${index}-${term}${SUFFIX}`;
