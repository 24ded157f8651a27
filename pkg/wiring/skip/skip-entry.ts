import { toLogIndex } from "../../base/index.ts";
import type { Config } from "../../config/index.ts";
import { IDENTITY_FILE, readIdentity } from "../../data-dir/identity.ts";
import { BoundFiles } from "../../replication/abort/bound-files.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { decodeLevel } from "../../replication/ports/format-level.ts";
import type { Entry } from "../../replication/ports/index.ts";
import {
  alreadyApplied,
  decideSkip,
  type SkipOptions,
} from "../../replication/skip/decide-skip.ts";
import { APPLY_DIRECTORY, skipOf } from "../../replication/skip/skip-list.ts";
import { SkipMember } from "../../replication/skip/skip-member.ts";
import { readLog } from "../../wal/index.ts";
import { toHaSetup } from "../modes/ha-setup.ts";
import { hasRunInPair } from "../modes/mode-change.ts";
import { toNodeSetup, toPort } from "../modes/node-setup.ts";
import type { NodeSystem } from "../node-system.ts";
import { withMembers } from "./with-members.ts";

export interface SkippedEntry {
  readonly entry: Entry;
  /** The members that did not confirm the decision. They learn it from the others. */
  readonly unconfirmed: readonly string[];
  /** True if the nodes abort the entry themselves, with the later ones that throw. */
  readonly isWaived?: true;
}

/**
 * Makes the cluster of the configured node skip an entry. The node may be running or stopped.
 * @throws ReplicationError if nothing was skipped
 */
export async function skipEntry(
  system: NodeSystem,
  config: Config,
  index: number,
  options: SkipOptions,
): Promise<SkippedEntry> {
  const { fileSystem } = system;
  const directory = config.cluster.dataDir;
  const identity = readIdentity(fileSystem, `${directory}/${IDENTITY_FILE}`);
  if (!fileSystem.exists(`${directory}/${APPLY_DIRECTORY}`)) {
    throw refusal(
      `no application's state machine has run in ${directory} with this release`,
      "start the application once; the built-in graph skips nothing, because its entries run no application code",
    );
  }
  const setup = (config.mode === "ha_standby" ? toHaSetup : toNodeSetup)(config, identity);
  const log = readLog({ directory: setup.logDirectory, fileSystem });
  if (setup.ha === undefined && setup.raft === undefined && hasRunInPair(log) && !options.force) {
    throw refusal(
      "the node has run in a pair, but the settings name no peer",
      "run the command with the node's environment or --config FILE; if it has no peer now, add --force",
    );
  }
  const [entry] = log.read(toLogIndex(index), toLogIndex(index), 1);
  if (entry === undefined || !runsApplicationCode(entry)) {
    throw refusal(
      `the log of ${identity.nodeId} has no command or migration at index ${index}`,
      "run the command on a node that failed, with the index of its event node_failed or apply_stalled",
    );
  }
  if (await waive(new BoundFiles(fileSystem, directory), index, options))
    return { entry, unconfirmed: [], isWaived: true };
  const local = new SkipMember(fileSystem, directory);
  const skip = skipOf(entry);
  // Checked before connecting, which would displace the connections of a healthy node.
  if (local.report(index).state === "applied") {
    if (local.skips.has(skip)) return { entry, unconfirmed: [] };
    throw alreadyApplied(index, identity.nodeId);
  }
  const deps = { setup, system, log, local, port: toPort(config) };
  return {
    entry,
    unconfirmed: await withMembers(deps, (members) => decideSkip(members, skip, options)),
  };
}

/**
 * Declares that no former leader has acknowledged an undecided command, or any later entry.
 * @returns false if the node has not waited at that entry
 */
async function waive(files: BoundFiles, index: number, { force }: SkipOptions): Promise<boolean> {
  const { index: undecided, absent = [], bounds } = files.read("undecided") ?? {};
  if (undecided !== index) return false;
  if (absent.length > 0 && !force) {
    const message = `nothing was skipped: ${absent.join(", ")} may have applied entry ${index}`;
    const hint = "start those members; to accept the loss of the command, add --force";
    throw new ReplicationError("NO_QUORUM", message, { hint });
  }
  await files.write("waived", { bounds: { ...files.read("waived")?.bounds, ...bounds } });
  return true;
}

function runsApplicationCode({ kind, payload }: Entry): boolean {
  const raised = kind === "level" ? decodeLevel(payload) : undefined;
  return kind === "command" || (raised?.command ?? raised?.version) !== undefined;
}

function refusal(cause: string, hint: string): ReplicationError {
  return new ReplicationError("INVALID", `nothing was skipped: ${cause}`, { hint });
}
