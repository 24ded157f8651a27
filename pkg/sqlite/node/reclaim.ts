import { dirname } from "node:path";
import { ADMIN_COMMANDS } from "../../replication/admin/commands.js";
import type { AnyReplicator } from "../../replication/client/index.js";
import { spaceShortage } from "../../replication/ports/disk-space.js";
import { type ReclaimedSpace, StateMachineError } from "../../replication/ports/state-machine.js";
import { nodeFileSystem } from "../../runtime/node/file-system.js";
import { fileBytes, usedBytes } from "../../state-machine/sqlite-file/file-size.js";
import type { SqliteHandle } from "../api/types.js";
import { invalid } from "../errors.js";
import type { SqliteMachine } from "../replica/machine.js";
import { STABLE_ROWIDS_LEVEL, tablesWithUnstableRowids } from "../writer/rowid-guards.js";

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
    await checkRowidsAreKept(machine, replicator);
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

async function checkRowidsAreKept(
  machine: SqliteMachine,
  replicator: AnyReplicator,
): Promise<void> {
  const keepsRowids = (): boolean => machine.format().level >= STABLE_ROWIDS_LEVEL;
  // This node may not have applied the upgrade, or a new table, yet.
  if (!keepsRowids()) await replicator.read("LEADER");
  await machine.replacing;
  const tables = keepsRowids() ? [] : tablesWithUnstableRowids(machine.reader.connection);
  if (tables.length === 0) return;
  throw invalid(
    `no space was reclaimed, because below format level ${STABLE_ROWIDS_LEVEL} that would change the rowids of ${tables.join(", ")}: create an index on each such table, or upgrade every node and run nornicctl upgrade finish`,
  );
}
