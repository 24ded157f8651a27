import { dirname } from "node:path";
import type { AnyReplicator } from "../../replication/client/index.ts";
import { spaceShortage } from "../../replication/ports/disk-space.ts";
import { type ReclaimedSpace, StateMachineError } from "../../replication/ports/state-machine.ts";
import { ADMIN_COMMANDS } from "../../replication/requests.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { fileBytes, usedBytes } from "../../state-machine/sqlite-file/file-size.ts";
import type { SqliteHandle } from "../api/types.ts";
import type { SqliteMachine } from "../replica/machine.ts";

/** The topic and the response are a peer format. */
const TOPIC = "sqlite vacuum space";
const RESPONSE_MS_MAX = 5_000;

/**
 * Implements `reclaimSpace` as a replicated VACUUM. A member cannot skip that entry, so each one
 * that is running must first confirm that it has the space.
 */
export function serveReclaim(
  node: Pick<SqliteHandle, "execute">,
  machine: SqliteMachine,
  replicator: AnyReplicator,
): void {
  const measure = async (size: typeof fileBytes): Promise<number> => {
    await machine.replacing;
    return size(machine.reader.connection);
  };
  const shortage = async (): Promise<string | undefined> =>
    spaceShortage(nodeFileSystem(), {
      task: `reclaiming space on ${replicator.nodeId()}`,
      directory: dirname(machine.file),
      bytes: 2 * (await measure(usedBytes)),
    });
  replicator.memberCalls.serve(TOPIC, shortage);
  machine.reclaimSpace = async (): Promise<ReclaimedSpace> => {
    const others =
      replicator.mode() === "standalone"
        ? []
        : await replicator.memberCalls.call<string | null>(null, TOPIC, {}, RESPONSE_MS_MAX);
    const problem = [await shortage(), ...others.map((one) => "value" in one && one.value)].find(
      Boolean,
    );
    if (problem) throw new StateMachineError("STORAGE_FULL", `${problem}; the data is unchanged`);
    const beforeBytes = await measure(fileBytes);
    const { timeoutMs } = ADMIN_COMMANDS["reclaim space"];
    const { index, term } = await node.execute("VACUUM", [], { timeoutMs });
    await replicator.read("ONE", {
      after: { index, term },
      maxLagEntries: Number.MAX_SAFE_INTEGER,
      timeoutMs,
    });
    return { beforeBytes, afterBytes: await measure(fileBytes) };
  };
}
