import { existsSync } from "node:fs";
import { join } from "node:path";
import { resolveIdentity } from "../../../../pkg/data-dir/identity.ts";
import { pendingRejoin } from "../../../../pkg/data-dir/rejoin.ts";
import { ReplicationError } from "../../../../pkg/replication/errors.ts";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.ts";
import type { LogView } from "../../../../pkg/wal/index.ts";
import { type Inventory, verifyBackup } from "../../../../pkg/wiring/copies/inventory.ts";
import { withBackupCopies } from "../../../../pkg/wiring/copies/open-backup-copies.ts";
import { toHaSetup } from "../../../../pkg/wiring/modes/ha-setup.ts";
import { checkModeChange } from "../../../../pkg/wiring/modes/mode-change.ts";
import { toNodeSetup } from "../../../../pkg/wiring/modes/node-setup.ts";
import { nodeSystem } from "../../../../pkg/wiring/node-system.ts";
import { setAsideDirectories } from "../../commands/rebuild/local-copies.ts";
import {
  storedMembership,
  takeInventory,
  withPeers,
  withSetAside,
} from "../../commands/rebuild/take-inventory.ts";
import { corruptIdentityFiles } from "../../commands/repair-identity.ts";
import { directoriesOf } from "../../settings.ts";
import type { Context } from "./context.ts";
import { planFailedEntry } from "./failed-entry.ts";
import { REJOIN } from "./fork.ts";
import { NOTHING, onFiles, type Plan, refusal, START } from "./plan.ts";
import { planCopies, planUnreadableBackup } from "./plan-copies.ts";
import { planStoppedFork } from "./stopped-fork.ts";

/** Plans from the files of a stopped node, from its backup, and from what its peers report. */
export async function planStopped(context: Context): Promise<Plan | undefined> {
  const { loaded, options, io } = context;
  const directories = directoriesOf(loaded);
  if (pendingRejoin(directories, nodeFileSystem()) !== undefined) {
    const problem = "a rejoin is pending";
    if (options.lost !== undefined)
      throw refusal(`--lost does not apply, because ${problem}`, "omit --lost");
    const loses = `${NOTHING} that the next start would not set aside`;
    return { problem, steps: [REJOIN], loses, next: START, isOptional: true };
  }
  if (loaded.config.witness) return undefined;
  return withBackupCopies(loaded.config, async (backup) => {
    io.progress("checking the stored data");
    const local = await takeInventory(loaded, options, backup);
    const refused = planIdentity(context, local) ?? planSettings(context, local);
    if (refused !== undefined) return refused;
    // A check before the first start must not connect to a cluster in the name of a member.
    const isNew =
      local.node.isEmpty && backup.copies.length === 0 && setAsideDirectories(loaded).size === 0;
    if (isNew && options.lost === undefined) return planUnreadableBackup(local);
    const inventory = await withPeers(local, loaded, options.lost ?? []);
    return (
      (options.lost ? undefined : planStoppedFork(inventory, directories, nodeFileSystem())) ??
      (local.node.defect === undefined && !options.lost
        ? planFailedEntry(directories)
        : undefined) ??
      (await planInventory(context, inventory)) ??
      planUnreadableBackup(inventory)
    );
  });
}

/** Set-aside data and the backup's objects are read only if a recovery may need them. */
async function planInventory(
  { loaded, options, io }: Context,
  listed: Inventory,
): Promise<Plan | undefined> {
  const { lost = [], stateKind } = options;
  const flags = { lost, stateFlags: stateKind === undefined ? [] : ["--state-kind", stateKind] };
  const first = planCopies({ ...listed, ...flags });
  const hasLeader = listed.peers.some(({ state }) => state === "leader");
  if (hasLeader ? first?.sides === undefined : first === undefined && !listed.node.isEmpty)
    return first;
  io.progress("verifying the other copies");
  const inventory = await withSetAside(listed, loaded, options);
  await verifyBackup(inventory);
  const plan = planCopies({ ...inventory, ...flags });
  // An empty region also fills itself, but from the other regions, which may lack its last writes.
  const fillsItself = loaded.config.backup.restoreIfEmpty === true;
  const isAlone = inventory.peers.every(({ state }) => state === "empty" || state === "silent");
  return plan && listed.node.isEmpty && fillsItself && isAlone
    ? { ...plan, isOptional: true }
    : plan;
}

/** Comes first, because every other plan depends on who the node is, and on its history. */
function planIdentity(
  { loaded, options: { stateKind } }: Context,
  { node }: Inventory,
): Plan | undefined {
  const files = node.log.state === "valid" ? corruptIdentityFiles(loaded) : [];
  if (files.length === 0) return undefined;
  return {
    problem: files.map((file) => `${file} is corrupt`).join("; "),
    steps: [
      onFiles("damage", "repair-identity", ...(stateKind ? ["--state-kind", stateKind] : [])),
    ],
    loses: `${NOTHING}: the store and the log are kept`,
    next: `run doctor again, and ${START}`,
  };
}

function planSettings(context: Context, { node, mode }: Inventory): Plan | undefined {
  const { loaded } = context;
  if (node.log.state === "valid")
    return planRefusedStart(context, node.log.fragments[0] as LogView);
  if (mode !== "standalone" || node.defect === undefined) return undefined;
  // Without its log, only these files tell that a node may have peers.
  const wasMember =
    storedMembership(loaded, node) !== undefined ||
    existsSync(join(directoriesOf(loaded).replicationDir, "failovers.jsonl"));
  const next =
    "pass the node's settings, because it has had peers; if it has none now: nornicctl snapshot save --offline FILE, then nornicctl rebuild FILE";
  return wasMember ? { problem: node.defect, next } : undefined;
}

/** Optional, because `doctor` may have been given the directory without the node's settings. */
function planRefusedStart(context: Context, log: LogView): Plan | undefined {
  const { config } = context.loaded;
  const fileSystem = nodeFileSystem();
  try {
    const wanted = { nodeId: config.nodeId, clusterId: config.cluster.clusterId };
    const identity = resolveIdentity(wanted, config.cluster.dataDir, nodeSystem());
    const setup = (config.mode === "ha_standby" ? toHaSetup : toNodeSetup)(config, identity);
    checkModeChange(setup, log, fileSystem);
    return undefined;
  } catch (error) {
    if (!(error instanceof ReplicationError)) throw error;
    const { field, hint } = error.details;
    return {
      problem: `the node does not start with these settings: ${error.message}`,
      next: field === undefined ? hint : `${field}: ${hint}`,
      isOptional: true,
    };
  }
}
