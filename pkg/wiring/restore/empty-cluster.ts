/** BK-20: decides whether an empty node restores the backup, or copies its peers. */

import { join } from "node:path";
import { once } from "../../base/index.ts";
import { formatHostPort } from "../../config/address.ts";
import { isOneRaftGroup } from "../../config/config.ts";
import type { Config } from "../../config/index.ts";
import { directoriesIn, FILES, walDirectory } from "../../data-dir/layout.ts";
import { removeFile } from "../../data-dir/move-files.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Transport } from "../../replication/ports/index.ts";
import { founderOf } from "../../replication/raft/membership/survey.ts";
import { replaceFile } from "../../runtime/files.ts";
import { delay, type FileSystem, type Logger } from "../../runtime/index.ts";
import { readLog } from "../../wal/index.ts";
import { withBackupCopies } from "../copies/open-backup-copies.ts";
import { peerCopies } from "../copies/peer-copies.ts";
import { selectChain } from "../copies/select-chain.ts";
import { remoteMembers } from "../modes/node-setup.ts";
import type { NodeSystem } from "../node-system.ts";
import {
  configuredPeers,
  type MemberReport,
  type MemberResponse,
  surveyMembers,
} from "../survey-members.ts";
import { listenAsFounder, waitsToRestore } from "./founder-listener.ts";
import type { ReplicationOptions } from "./stage-replication.ts";

const ROUND_MS = 500;
/** A member blocks a host that presents a wrong secret more often. */
const REFUSED_ROUND_MS = 5_000;
const WAIT_MS_MAX = 300_000;
/** How long a node waits to learn whether it is the founder. */
export const FOUNDER_WAIT_MS = 30_000;

/** The membership with which a restored Raft node starts. */
type Founding = Pick<ReplicationOptions, "voterAddress" | "learners">;

type Decision =
  | { readonly kind: "restore" | "join" }
  /** `defer`: a peer that does not respond may be the founder, and be waiting for this node. */
  | {
      readonly kind: "wait" | "defer";
      readonly reason: string;
      /** No response so far keeps this node from restoring a Raft cluster. */
      readonly mayFound: boolean;
    };

/**
 * Only the founder of an empty cluster restores, when every peer is empty too. It serves no
 * request meanwhile, so the others cannot bootstrap without it.
 * @returns undefined if this node does not restore
 * @throws ReplicationError `NO_LEADER` if the state of the peers stays unknown
 */
export async function awaitFounding(
  config: Config,
  system: NodeSystem,
  logger: Logger,
): Promise<Founding | undefined> {
  const { cluster } = config;
  const { clock, fileSystem } = system;
  if (!mayBootstrap(config)) return undefined;
  const marker = join(cluster.dataDir, FILES.restoreDeferred);
  const startMs = clock.monotonicMs();
  const hasBackup = once(() => mayHoldWrites(config));
  let reason = "";
  let listener: Transport | undefined;
  try {
    while (clock.monotonicMs() < startMs + WAIT_MS_MAX) {
      const reports = await surveyPeers(config, system);
      const decision = decide(config, reports);
      if (!("reason" in decision)) {
        if (fileSystem.exists(marker) && !(await hasBackup())) await removeFile(fileSystem, marker);
        return decision.kind === "restore" ? foundingOf(config, reports) : undefined;
      }
      if (decision.kind === "defer" && !(await hasBackup())) return undefined;
      const isLate = clock.monotonicMs() >= startMs + FOUNDER_WAIT_MS;
      if (decision.kind === "defer" && (isLate || !decision.mayFound)) {
        await fileSystem.makeDirectory(cluster.dataDir);
        await replaceFile(fileSystem, marker, []);
        return undefined;
      }
      if (decision.mayFound && (await hasBackup()))
        listener ??= await listenAsFounder(config, system);
      const text = "This node is empty, and restores the backup if all its peers are";
      if (decision.reason !== reason)
        logger.log("info", "cluster_awaited", text, { reason: decision.reason });
      reason = decision.reason;
      await delay(system.timers, pauseAfter(reports));
    }
  } finally {
    await listener?.close();
  }
  const message = `the node is empty and does not start, because its peers may have newer data than the backup: ${reason}`;
  throw new ReplicationError("NO_LEADER", message, { hint: "start all nodes together" });
}

type Role = { readonly retryMs: number } & (
  | { readonly kind: "founder" | "joiner" }
  /** A peer has a leader or data, so a cluster exists. */
  | { readonly kind: "member"; readonly hasWrites: boolean }
  /** The peers that respond are empty, but not all do. */
  | { readonly kind: "unknown"; readonly reason: string }
);

/** One round of `awaitFounding`: whether this empty node is the one that would start a new cluster. */
export async function surveyRole(config: Config, system: NodeSystem): Promise<Role> {
  const reports = await surveyPeers(config, system);
  const retryMs = pauseAfter(reports);
  const responses = reports.filter((one) => "health" in one);
  const inCluster = responses.filter((one) => one.health.mode === config.mode && hasData(one));
  if (inCluster.length > 0) {
    const hasWrites = inCluster.some(({ log }) => log?.lastWrite !== 0);
    return { kind: "member", hasWrites, retryMs };
  }
  const decision = decide(config, reports);
  if (decision.kind === "restore") return { kind: "founder", retryMs };
  if (decision.kind !== "wait" || obstaclesOf(config, responses).length > 0)
    return { kind: "joiner", retryMs };
  return { kind: "unknown", reason: decision.reason, retryMs };
}

function hasData({ health, report }: MemberResponse): boolean {
  if (health.mode === "ha_standby") return health.lastIndex > 0;
  return health.leaderId !== null || report?.state === "data";
}

export function mayBootstrap({ mode, raft, ha }: Config): boolean {
  return mode === "standalone" || (mode === "ha_standby" ? ha.role === "primary" : raft.bootstrap);
}

function surveyPeers(config: Config, system: NodeSystem): Promise<readonly MemberReport[]> {
  const peers = configuredPeers({ ...config, raft: { ...config.raft, join: [] } });
  const seeds = [...peers, ...remoteMembers(config.region)];
  return surveyMembers(system, config, config.nodeId ?? "restoring", seeds);
}

function pauseAfter(reports: readonly MemberReport[]): number {
  return reports.some((one) => "error" in one && one.isRefusal) ? REFUSED_ROUND_MS : ROUND_MS;
}

/** Whether the node has started empty beside its backup, and has received no entry since. */
export function isRestoreDeferred(config: Config, fileSystem: FileSystem): boolean {
  if (!fileSystem.exists(join(config.cluster.dataDir, FILES.restoreDeferred))) return false;
  return readLog({ fileSystem, directory: walDirectory(directoriesIn(config)) }).last.index === 0;
}

function mayHoldWrites(config: Config): Promise<boolean> {
  return withBackupCopies(
    config,
    ({ copies, unknown }) => unknown.length > 0 || selectChain(copies).target.last > 0,
  );
}

function decide(config: Config, reports: readonly MemberReport[]): Decision {
  const self = config.nodeId ?? "";
  const responses = reports.filter((one) => "health" in one);
  const members = responses.filter(({ health }) => health.mode === config.mode);
  if (members.some((one) => isSource(one, self)) || founderOf(self, members) !== self)
    return { kind: "join" };
  const failures = reports.filter((one) => "error" in one);
  const obstacles = obstaclesOf(config, responses);
  const reason = [...failures.map(({ error }) => error), ...obstacles].join("; ");
  if (reason === "") return { kind: "restore" };
  if (config.mode === "ha_standby") return { kind: "wait", reason, mayFound: false };
  const lower = failures.filter(({ seed }) => (seed.id ?? self) < self);
  const mayFound = obstacles.length === 0 && !lower.some(waitsToRestore);
  return { kind: lower.length > 0 ? "defer" : "wait", reason, mayFound };
}

/** Whether this node gets its data, or its membership, through that peer. */
function isSource({ health, report }: MemberResponse, self: string): boolean {
  if (health.mode === "ha_standby") return health.lastIndex > 0;
  if (health.leaderId !== null) return health.leaderId !== self;
  // A bootstrap was interrupted, or this node is not among the initial members.
  return report?.firstMembership != null || report?.initialVoters?.includes(self) === false;
}

function obstaclesOf(
  { mode, nodeId, raft }: Config,
  responses: readonly MemberResponse[],
): string[] {
  const obstacles = responses.flatMap(({ seed, health, report }) => {
    if (health.mode !== mode) return `${seed.address} runs in mode ${health.mode}`;
    return mode !== "ha_standby" && !report
      ? `${seed.address} does not report whether it is empty`
      : [];
  });
  const withData = responses.filter(({ report }) => report?.state === "data");
  const { chain } = selectChain(withData.flatMap((one) => peerCopies(one).copies));
  const unlisted = responses
    .flatMap(({ report }) => report?.survivors ?? [])
    .find((id) => id !== nodeId && raft.peers.every((peer) => peer.id !== id));
  const survivor = chain[0]?.holder ?? withData[0]?.health.nodeId ?? unlisted;
  if (survivor === undefined) return obstacles;
  return [
    ...obstacles,
    `${survivor} has data but no leader; if a majority has lost its data, stop ${survivor}, run nornicctl recover --yes there, and start it`,
  ];
}

/** An initial member that does not bootstrap may know no peer through which to join. */
function foundingOf({ mode, cluster, region }: Config, reports: readonly MemberReport[]): Founding {
  if (!isOneRaftGroup({ mode, region })) return {};
  const learners = reports.flatMap((one) =>
    "health" in one && one.seed.region === undefined && one.report?.initialVoters === null
      ? { id: one.health.nodeId, address: one.seed.address, disk: one.report.disk, promote: true }
      : [],
  );
  return { voterAddress: formatHostPort(cluster.advertise), learners };
}
