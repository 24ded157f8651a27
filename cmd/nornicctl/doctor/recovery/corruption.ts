import { existsSync } from "node:fs";
import { join } from "node:path";
import { FILES } from "../../../../pkg/data-dir/layout.js";
import type { LogView } from "../../../../pkg/wal/index.js";
import type { MemberReport } from "../../../../pkg/wiring/survey-members.js";
import type { Json } from "../../client.js";
import { damageList } from "../../commands/damage.js";
import { Failure } from "../../failure.js";
import { object, show } from "../../response-fields.js";
import { directoriesOf } from "../../settings.js";
import type { Context } from "./context.js";
import { REJOIN } from "./fork.js";
import { findOwnBackup, restoreSteps, storedHistory } from "./from-backup.js";
import { NOTHING, onFiles, type Plan, type Remedy, START } from "./plan.js";

/** The reports of the peers that respond; undefined if the node has no peers. */
type Peers = readonly MemberReport[] | undefined;

const RESTORE = onFiles("restore", "--force");
const FROM_SNAPSHOT = "nornicctl snapshot restore --force FILE";

/** Holds the state while its log is replaced. */
export function interimSnapshot({ loaded }: Context): string {
  return join(directoriesOf(loaded).dataDir, FILES.doctorSnapshot);
}

/** @returns the result of `damage list`; undefined if only the application can read its state */
async function checkState({ loaded, options, io }: Context): Promise<Json | undefined> {
  io.progress("checking the stored data");
  try {
    return object((await damageList(loaded, options)).json);
  } catch (error) {
    if (error instanceof Failure && error.code === "NO_DATA") return undefined;
    throw error;
  }
}

function kindFlags({ options: { stateKind } }: Context): readonly string[] {
  return stateKind === undefined ? [] : ["--state-kind", stateKind];
}

/** A corrupt disk may hold the last copy, so it is set aside only while another node leads. */
function copyFromLeader(context: Context, peers: readonly MemberReport[]): Remedy {
  const leader = peers.find(({ isLeader }) => isLeader);
  if (leader === undefined)
    return { next: "no other node leads; start the others, run doctor there, then again here" };
  const { history, conflicts } = storedHistory(context);
  const ownId = history?.origin?.id;
  const isForeign = ownId !== undefined && ownId !== (leader.history?.id ?? ownId);
  if (isForeign || conflicts.length > 0)
    return {
      next: `${leader.nodeId} may lead a forked or foreign history; to copy it nonetheless: nornicctl rejoin --yes`,
    };
  const loses =
    leader.mode === "ha_standby"
      ? `the writes that ${leader.nodeId} never received, if any; this node's data is set aside`
      : `${NOTHING}: this node's data is set aside, and it copies that of ${leader.nodeId}`;
  return { steps: [REJOIN], loses, next: START };
}

export async function planCorruptLog(
  context: Context,
  fault: "corrupt" | "missing",
  peers: Peers,
): Promise<Plan | undefined> {
  const state = await checkState(context);
  // A first start that failed leaves an empty store without a log.
  if (fault === "missing" && !state?.index) return undefined;
  const problem = `the log is ${fault}`;
  if (peers !== undefined) return { problem, ...copyFromLeader(context, peers) };
  const { replicationDir } = directoriesOf(context.loaded);
  // Without its log, only the settings and these files tell that a node may have peers.
  const wasMember = ["members.json", "failovers.jsonl"].some((name) =>
    existsSync(join(replicationDir, name)),
  );
  if (wasMember || context.loaded.config.mode !== "standalone") {
    const next = `pass settings that name this node's peers; if it has none: nornicctl snapshot save --offline FILE, then ${FROM_SNAPSHOT}`;
    return { problem, next };
  }
  const backup = await findOwnBackup(context);
  const stateIndex = state?.sound ? Number(state.index) : -1;
  if (backup !== undefined && backup.index > stateIndex)
    return { problem, steps: [RESTORE], loses: backup.loses, next: START };
  if (stateIndex <= 0)
    return {
      problem,
      next: `${FROM_SNAPSHOT}; as a last resort, nornicctl wal verify shows where to cut the log`,
    };
  const file = interimSnapshot(context);
  return {
    problem,
    steps: [
      onFiles("snapshot", "save", "--offline", file, ...kindFlags(context)),
      onFiles("snapshot", "restore", "--force", file),
    ],
    loses: `the writes after entry ${stateIndex}, if any; the old data is set aside`,
    next: START,
  };
}

export async function planCorruptState(
  context: Context,
  log: LogView,
  survey: () => Promise<Peers>,
): Promise<Plan | undefined> {
  const state = await checkState(context);
  if (state === undefined || state.sound) return undefined;
  const isReadable = state.reason === undefined;
  const problem = `the stored data is corrupt: ${isReadable ? "nornicctl damage list shows where" : show(state.reason)}`;
  const repair = ["damage", "repair", ...kindFlags(context)];
  if (log.base.index === 0) {
    const loses = `${NOTHING}: the log is complete`;
    return { problem, steps: [onFiles(...repair)], loses, next: START };
  }
  const peers = await survey();
  if (peers !== undefined) return { problem, ...copyFromLeader(context, peers) };
  const backup = await findOwnBackup(context);
  if (backup !== undefined && (!isReadable || backup.index >= log.last.index))
    return { problem, steps: restoreSteps(context, RESTORE), loses: backup.loses, next: START };
  if (!isReadable) return { problem, next: FROM_SNAPSHOT };
  // Dropped records are not set aside, so that decision stays with the operator.
  const loses = `${NOTHING}: if a record cannot be repaired exactly, the step fails and names the choices`;
  return { problem, steps: [onFiles(...repair)], loses, next: START };
}
