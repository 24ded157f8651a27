import { existsSync } from "node:fs";
import { join } from "node:path";
import { IDENTITY_FILE, readIdentity, resolveIdentity } from "../../../../pkg/data-dir/identity.js";
import { walDirectory } from "../../../../pkg/data-dir/layout.js";
import { holdsState, pendingRejoin } from "../../../../pkg/data-dir/rejoin.js";
import { ReplicationError } from "../../../../pkg/replication/errors.js";
import {
  type RecoveryInfo,
  readRecoveryInfo,
} from "../../../../pkg/replication/raft/force-recovery.js";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.js";
import { type LogView, readLog, verifyLog } from "../../../../pkg/wal/index.js";
import { toHaSetup } from "../../../../pkg/wiring/modes/ha-setup.js";
import { checkModeChange } from "../../../../pkg/wiring/modes/mode-change.js";
import { toNodeSetup } from "../../../../pkg/wiring/modes/node-setup.js";
import { nodeSystem } from "../../../../pkg/wiring/node-system.js";
import {
  configuredPeers,
  type MemberReport,
  surveyMembers,
} from "../../../../pkg/wiring/survey-members.js";
import { readSides } from "../../commands/rejoin/sides.js";
import { directoriesOf } from "../../settings.js";
import type { Context } from "./context.js";
import { planCorruptLog, planCorruptState } from "./corruption.js";
import { planFailedEntry } from "./failed-entry.js";
import { planFork, REJOIN } from "./fork.js";
import { planEmpty, planOtherBackup } from "./from-backup.js";
import { planQuorumLoss } from "./lost.js";
import { NOTHING, type Plan, refusal, START } from "./plan.js";

/** Plans from the files of a stopped node, and from what its peers report. */
export async function planStopped(context: Context): Promise<Plan | undefined> {
  const { lost } = context.options;
  const directories = directoriesOf(context.loaded);
  const fileSystem = nodeFileSystem();
  const wal = { directory: walDirectory(directories), fileSystem };
  const withoutLost = (state: string, next = "omit --lost"): void => {
    if (lost !== undefined) throw refusal(`--lost does not apply, because ${state}`, next);
  };
  if (pendingRejoin(directories, fileSystem) !== undefined) {
    const problem = "a rejoin is pending";
    withoutLost(problem);
    const loses = `${NOTHING} that the next start would not set aside`;
    return { problem, steps: [REJOIN], loses, next: START, isOptional: true };
  }
  if (!existsSync(wal.directory)) {
    withoutLost("this node has no log", "run it on a node that has data");
    if (!holdsState(directories, fileSystem)) return planEmpty(context);
    return planCorruptLog(context, "missing", await survey(context));
  }
  if (verifyLog(wal).state === "damaged") {
    withoutLost("this node's log is corrupt");
    return planCorruptLog(context, "corrupt", await survey(context));
  }
  const log = readLog(wal);
  const info = (): RecoveryInfo =>
    readRecoveryInfo({ log, fileSystem, directory: directories.replicationDir });
  const refused = planRefusedStart(context, log);
  if (refused !== undefined) return refused;
  const sides = readSides(directories);
  if (sides.voters === null)
    withoutLost(
      "this stopped node is no Raft member",
      `in a pair, ${START} and repeat the command`,
    );
  if (lost !== undefined)
    return planQuorumLoss(sides.node, info(), (await survey(context, info())) ?? [], lost);
  if (sides.conflicts.length > 0) {
    const conflictingPeers = sides.conflicts.map(({ peer }) => peer);
    const reports = (await survey(context, info())) ?? [];
    return planFork(
      sides,
      reports.some(({ nodeId, isLeader }) => isLeader && conflictingPeers.includes(nodeId)),
    );
  }
  return (
    (await planCorruptState(context, log, () => survey(context, info()))) ??
    planFailedEntry(directories) ??
    planOtherBackup(context, log, sides.node)
  );
}

function identityOf({ loaded }: Context): ReturnType<typeof readIdentity> {
  return readIdentity(nodeFileSystem(), join(directoriesOf(loaded).replicationDir, IDENTITY_FILE));
}

/** @returns undefined if the node has no peers */
async function survey(
  context: Context,
  info?: RecoveryInfo,
): Promise<readonly MemberReport[] | undefined> {
  const { config } = context.loaded;
  const identity = identityOf(context);
  const { voters = [], outgoing = [], learners = [] } = info?.members?.membership ?? {};
  const listed = [...voters, ...outgoing, ...learners].filter(({ id }) => id !== identity.nodeId);
  const addresses = info?.members ? listed.map(({ address }) => address) : configuredPeers(config);
  if (addresses.length === 0) return undefined;
  context.io.progress("asking the other members");
  return surveyMembers(nodeSystem(), config, identity, addresses);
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
