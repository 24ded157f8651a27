import type { NodeId } from "../../../../pkg/base/index.ts";
import type { LoadedConfig } from "../../../../pkg/config/index.ts";
import { peekIdentity } from "../../../../pkg/data-dir/identity.ts";
import { walDirectory } from "../../../../pkg/data-dir/layout.ts";
import {
  type HistoryLocation,
  NO_HISTORY_FILE,
  readHistoryFile,
} from "../../../../pkg/replication/history/history-file.ts";
import { HISTORY_RULES } from "../../../../pkg/replication/history/index.ts";
import { allMembers, type Membership } from "../../../../pkg/replication/raft/core/membership.ts";
import { newestInLog } from "../../../../pkg/replication/raft/force-recovery.ts";
import { MembersFile } from "../../../../pkg/replication/raft/membership/members-file.ts";
import type { Seed } from "../../../../pkg/replication/raft/membership/survey.ts";
import type { FileSystem } from "../../../../pkg/runtime/index.ts";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.ts";
import { readFragments } from "../../../../pkg/wal/read-fragments.ts";
import type { Copies } from "../../../../pkg/wiring/copies/copy.ts";
import type { DirectoryCopies } from "../../../../pkg/wiring/copies/directory-copies.ts";
import type { Inventory } from "../../../../pkg/wiring/copies/inventory.ts";
import { type PeerCopies, peerCopies } from "../../../../pkg/wiring/copies/peer-copies.ts";
import { pendingRecoveryOf } from "../../../../pkg/wiring/copies/pending-recovery.ts";
import { copyUpTo } from "../../../../pkg/wiring/copies/reconcile.ts";
import { surveyAfterLoss } from "../../../../pkg/wiring/copies/survey-after-loss.ts";
import { type NodeSystem, nodeSystem } from "../../../../pkg/wiring/node-system.ts";
import { readRestoredFrom } from "../../../../pkg/wiring/restore/restored-from.ts";
import {
  configuredPeers,
  surveyMembers,
  surveyorOf,
} from "../../../../pkg/wiring/survey-members.ts";
import { directoriesOf } from "../../settings.ts";
import type { StateOptions } from "../stopped-state.ts";
import { localCopies, setAsideCopies, setAsideDirectories } from "./local-copies.ts";
import { wasSoleMember } from "./sole-member.ts";

const locationOf = (
  loaded: LoadedConfig,
  fileSystem: FileSystem = nodeFileSystem(),
): HistoryLocation => ({
  fileSystem,
  directory: directoriesOf(loaded).replicationDir,
});

/** The inventory of a stopped node and its backup, still without peers and set-aside data. */
export async function takeInventory(
  loaded: LoadedConfig,
  options: StateOptions,
  backup: Copies,
): Promise<Inventory> {
  const location = locationOf(loaded);
  const { fileSystem, directory } = location;
  const self = peekIdentity(fileSystem, directory).nodeId ?? loaded.config.nodeId ?? "node";
  const node = await localCopies(loaded, options, { place: "node", holder: self });
  const restoredAt = readRestoredFrom(fileSystem, directory)?.history.last ?? -1;
  const { own, followed } = readHistoryFile(location) ?? NO_HISTORY_FILE;
  const hasRun = followed !== null || own.timelines.some(({ first }) => first > restoredAt);
  const isRestored =
    restoredAt >= 0 && !hasRun && node.copies.every(({ lastWrite }) => lastWrite <= restoredAt);
  return {
    self,
    mode: loaded.config.mode,
    node,
    backup,
    isRestored,
    peers: [],
    quorums: [],
    setAside: [],
  };
}

/** What a restore has left behind was given up, so it counts only up to the restored position. */
export async function withSetAside(
  inventory: Inventory,
  loaded: LoadedConfig,
  options: StateOptions,
): Promise<Inventory> {
  const { fileSystem, directory } = locationOf(loaded);
  const end = readRestoredFrom(fileSystem, directory)?.history.last ?? Number.POSITIVE_INFINITY;
  const setAside = (await setAsideCopies(loaded, options)).map(({ copies, unknown }) => ({
    copies: copies.map((copy) => copyUpTo(copy, end)),
    unknown,
  }));
  return { ...inventory, setAside };
}

/** Asks the members that the node has stored, or else those that its settings name. */
export async function withPeers(
  inventory: Inventory,
  loaded: LoadedConfig,
  lost: readonly string[],
  system: NodeSystem = nodeSystem(),
): Promise<Inventory> {
  const { self, mode, node } = inventory;
  if (mode === "standalone") return inventory;
  const stored = storedMembership(loaded, node, system.fileSystem);
  const history = node.copies.at(-1)?.history;
  const members = stored && allMembers(stored);
  let seeds: readonly Seed[] = members
    ? members.filter(({ id }) => id !== self)
    : configuredPeers(loaded.config);
  if (mode === "ha_standby" && loaded.config.ha.peer) {
    // `peer_addr` gives no name, but there is only one other node.
    const writers = history?.timelines.map(({ writer }) => writer) ?? [];
    const id = [...writers, ...lost].findLast((name) => name !== null && name !== self);
    seeds = seeds.map((seed) => (id ? { ...seed, id: id as NodeId } : seed));
  }
  const file = readHistoryFile(locationOf(loaded, system.fileSystem)) ?? NO_HISTORY_FILE;
  const log = node.copies.findLast(({ kind }) => kind === "entries");
  const pendingRecovery = log && pendingRecoveryOf(log, file);
  const { config } = loaded;
  const isRecovery = lost.length > 0 || pendingRecovery !== undefined;
  const peers =
    isRecovery && mode !== "ha_standby" && seeds.length > 0
      ? await surveyAfterLoss(system, {
          ...surveyorOf(config, self),
          seeds,
          electionTimeoutMs: config.raft.electionTimeoutMs,
        })
      : (await surveyMembers(system, config, self, seeds)).map(peerCopies);
  const isUnlocated = stored === undefined && seeds.length === 0 && node.log.state !== "valid";
  if (isUnlocated && (lost.length > 0 || !(await wasSoleMember(inventory, loaded.config))))
    peers.push(...(lost.length > 0 ? lost : ["others"]).map(unlocatedPeer));
  const sets = stored
    ? [stored.voters, stored.outgoing].map((set) => set.map(({ id }) => id))
    : [[self, ...peers.map(({ id }) => id)]];
  const { fence } = file;
  return {
    ...inventory,
    peers,
    pendingRecovery,
    members: mode === "ha_standby" ? undefined : members,
    isFenced: (history && fence && HISTORY_RULES.supersededSide(history, fence)) === "own",
    quorums: mode === "ha_standby" ? [] : sets.filter((set) => set.length > 0),
  };
}

export function storedMembership(
  loaded: LoadedConfig,
  { log }: Pick<DirectoryCopies, "log">,
  fileSystem: FileSystem = nodeFileSystem(),
): Membership | undefined {
  const { directory } = locationOf(loaded);
  const { configs } = new MembersFile(fileSystem, directory).read();
  const logged = log.fragments.flatMap((fragment) => newestInLog(fragment) ?? []);
  return [...configs, ...logged].sort((a, b) => a.index - b.index).at(-1)?.membership;
}

/** The membership in the data that the last rebuild has set aside. */
export function membershipBeforeRebuild(loaded: LoadedConfig): Membership | undefined {
  const items = setAsideDirectories(loaded);
  const names = [...items.keys()].filter((name) => name.startsWith("before-restore-"));
  const former = items.get(names.sort().at(-1) ?? "");
  if (former === undefined) return undefined;
  const directory = walDirectory(directoriesOf(former));
  return storedMembership(former, {
    log: readFragments({ fileSystem: nodeFileSystem(), directory }),
  });
}

function unlocatedPeer(id: string): PeerCopies {
  const reason = "neither the settings nor the node's files give the members' addresses";
  const remedy = "pass settings that name this node's peers";
  return {
    id,
    state: "silent",
    copies: [],
    unknown: [{ name: id, place: "peer", reason, remedy }],
  };
}
