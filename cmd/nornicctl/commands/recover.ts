import type { LoadedConfig } from "../../../pkg/config/index.ts";
import { type StoredIdentity, writeIdentity } from "../../../pkg/data-dir/identity.ts";
import { walDirectory } from "../../../pkg/data-dir/layout.ts";
import {
  type Declaration,
  forceSingleVoter,
  type RecoveryInfo,
  supersedeMembers,
} from "../../../pkg/replication/raft/force-recovery.ts";
import { type NodeSystem, nodeSystem } from "../../../pkg/wiring/node-system.ts";
import { EXIT } from "../../exit-codes.ts";
import { Failure, usageError } from "../failure.ts";
import type { Io } from "../io.ts";
import { type CommandResult, rangeText, table } from "../output.ts";
import { directoriesOf } from "../settings.ts";
import { catchUp, type RecoverOptions } from "./rebuild/catch-up.ts";
import { membershipBeforeRebuild } from "./rebuild/take-inventory.ts";
import { declareLost, type LossOptions } from "./recover/declare-lost.ts";
import { withStoppedMember } from "./recover/stopped-member.ts";
import { requireLog } from "./wal.ts";

/**
 * Recovers from permanent quorum loss by making the stopped node the only voter, with its whole
 * log and any later entries of its backup. Without `yes` this is a dry run.
 * @throws Failure, LogError `LOG_DAMAGED`, or an error with code `ELOCKED` while the node is
 * running
 */
export async function recover(
  loaded: LoadedConfig,
  options: RecoverOptions & Partial<LossOptions>,
  io: Io,
): Promise<CommandResult> {
  const { mode } = loaded.config;
  const { lost, from } = options;
  if (mode !== "raft" && mode !== "multi_region") throw notRaft(mode);
  if (from !== undefined && lost === undefined)
    throw usageError(
      "nothing was changed: --from requires --lost",
      "nornicctl doctor --lost ID,ID",
    );
  requireLog(walDirectory(directoriesOf(loaded)));
  // The dry run checks the settings and the lock before anything is replaced.
  const before = await forceVoter(loaded, false);
  const former = lost && before.info.members === null ? membershipBeforeRebuild(loaded) : undefined;
  const declared = lost && (await declareLost(loaded, { ...options, lost, former }, nodeSystem()));
  const rows = await catchUp(loaded, options, io);
  const after = options.yes ? await forceVoter(loaded, true, declared) : before;
  return toResult(
    { ...after, info: { ...after.info, members: before.info.members } },
    rows,
    declared,
  );
}

interface Outcome {
  readonly identity: StoredIdentity;
  readonly address: string;
  readonly info: RecoveryInfo;
  readonly written: Written;
}

/** The change of membership alone, without a look at other copies. */
export function forceVoter(
  loaded: LoadedConfig,
  yes: boolean,
  declared?: Declaration,
  system: NodeSystem = nodeSystem(),
): Promise<Outcome> {
  return withStoppedMember(loaded, system, async (member) => {
    const { identity, self, log, info } = member;
    const outcome = { identity, address: self.address, info };
    if (!yes) return { ...outcome, written: null };
    const newest = member.history.current().timelines.at(-1);
    const isPending = newest?.lost !== undefined && newest.writer === self.id;
    if (isPending && declared === undefined) throw pendingRecovery();
    if (member.isRenamed)
      await writeIdentity(system.fileSystem, directoriesOf(loaded).replicationDir, identity);
    const nowMs = system.clock.wallMs();
    const written = await (declared === undefined
      ? forceSingleVoter(log, self, nowMs)
      : supersedeMembers(member, declared, nowMs));
    return { ...outcome, written };
  });
}

/** Without its learners the node could not check the pending recovery, which would still fence them. */
function pendingRecovery(): Failure {
  return new Failure(
    EXIT.failed,
    "CONFLICT",
    "nothing was changed: an earlier recover --lost has not yet taken effect",
    "start the node; if it refuses, run nornicctl doctor",
  );
}

type Written = Awaited<ReturnType<typeof forceSingleVoter>> | null;

function toResult(
  { identity, address, info, written }: Outcome,
  copies: Readonly<Record<string, string>>,
  declared: Declaration | undefined,
): CommandResult {
  const { nodeId, clusterId } = identity;
  const { last, term, commit, members } = info;
  const voters = members?.membership.voters.map(({ id }) => id) ?? [];
  const lost = declared?.lost ?? voters.filter((id) => id !== nodeId);
  const undecided =
    last.index > commit ? `${rangeText(commit + 1, last.index)}; they will be committed` : "none";
  const mayBeLost =
    lost.length === 0
      ? "nothing known"
      : `writes after index ${last.index} that ${lost.join(", ")} acknowledged without this node`;
  const rows = [
    ["node", `${nodeId} at ${address}`],
    ["cluster", clusterId],
    ["voters", voters.join(", ") || "none: it was not in a cluster"],
    ["last entry", `index ${last.index} of term ${last.term}`],
    ["term", String(term)],
    ["committed", `up to index ${commit}, as far as this node knows`],
    ["undecided", undecided],
    ...Object.entries(copies),
    ["may be lost", mayBeLost],
  ];
  const next = declared === undefined ? rejoinText(lost) : FOLLOWING_TEXT;
  return {
    exit: EXIT.ok,
    json: { nodeId, clusterId, address, last, term, commit, members, lost, written, copies },
    text: table(rows) + (written === null ? dryRunText(nodeId) : done(nodeId, written, next)),
  };
}

function dryRunText(nodeId: string): string {
  return `nothing was changed; ${nodeId} would become the only voter\nnext: run nornicctl wal info on every readable disk and compare "last term", then "entries";\non the most up-to-date one: nornicctl recover --yes\n`;
}

function done(nodeId: string, { index, term }: NonNullable<Written>, others: string): string {
  return `${nodeId} is the only voter as of index ${index}, term ${term}\nnext: start ${nodeId}; ${others}`;
}

const FOLLOWING_TEXT =
  "it first checks that all survivors respond and have no later writes; they then follow it, and a lost member stops serving at its first contact with them\n";

function rejoinText(lost: readonly string[]): string {
  const steps = lost.map(
    (id) =>
      `  ${id}: if it has data, run nornicctl rejoin --yes there; it joins through its peers or join setting\n`,
  );
  return `never start another member on its old data\n${steps.join("")}`;
}

function notRaft(mode: string): Failure {
  return usageError(
    `recover requires mode raft or multi_region; the configured mode is ${mode}`,
    "pass the node's own settings: --config FILE, or its environment with NORNICDB_CLUSTER_MODE=raft",
  );
}
