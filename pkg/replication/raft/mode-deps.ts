import type { NodeId } from "../../base/index.ts";
import type { PeerDeps, PeerSettings, PeerTiming } from "../peers/peer-deps.ts";
import type { PromiseFile } from "../peers/promise-file.ts";
import type { ConfigEntry } from "./core/membership.ts";
import type { RaftCore } from "./core/step.ts";
import type { DiscoverySettings } from "./membership/discovery.ts";
import type { MembersFile } from "./membership/members-file.ts";
import type { KeysOf } from "./requests/blocked-keys.ts";
import type { WireSender } from "./wire/index.ts";

/** Operator settings. Times are in milliseconds. */
export interface RaftSettings extends PeerSettings {
  /**
   * A node without a membership asks the other initial voters, and joins their cluster. It founds one
   * if all of them are empty.
   */
  readonly bootstrap: boolean;
  /** A node without a membership joins the cluster of its peers, and keeps them from founding one. */
  readonly isRejoining?: boolean | undefined;
  /** The cluster must begin with the data of its backup, so this node founds no empty one. */
  readonly awaitsRestore?: boolean | undefined;
  /** Addresses of members, which a node without a membership asks to add it. */
  readonly join?: readonly string[] | undefined;
  /**
   * The voters at bootstrap, including this node. After bootstrap, these addresses are tried when a
   * member is unreachable at the address in the log.
   */
  readonly initialVoters: readonly { readonly id: NodeId; readonly address: string }[];
  /** This node's advertised address. */
  readonly address: string;
  readonly electionTimeoutMs: number;
  readonly leaderLeaseMs: number;
  /** RA-48: whether a leader that refuses connections is replaced as soon as its lease has ended. */
  readonly earlyElection?: boolean | undefined;
  readonly inflightMessagesMax: number;
  /** Maximum entries per append request. By default only the byte limit applies. */
  readonly appendEntriesMax?: number | undefined;
  /** If true, this node asks the leader to demote it to learner whenever it is a voter. */
  readonly learner?: boolean | undefined;
  /** This node's region. Set only in a cluster with a primary region. */
  readonly region?: string | undefined;
  /** The nodes of the other regions, through which this node can join. All must be empty for a bootstrap. */
  readonly remotes?: readonly { readonly region: string; readonly address: string }[] | undefined;
}

export interface OpenRaftDeps extends PeerDeps<RaftSettings> {
  /** Whether the leader compares a new member's kind of state before it adds the member. */
  readonly probesMembers?: boolean | undefined;
  /**
   * Durably replaces the disk id and returns the new one. Without it, a node that lost acknowledged
   * entries stays excluded.
   */
  readonly renewDiskId?: (() => Promise<string>) | undefined;
  /**
   * Extracts the keys that a command writes, so that reads and writes can be checked against
   * uncommitted writes of the same key. If undefined, those checks are skipped.
   */
  readonly keysOf?: KeysOf | undefined;
}

export interface RaftModeDeps extends OpenRaftDeps {
  readonly core: RaftCore;
  readonly own: WireSender;
  readonly discovery: DiscoverySettings;
  readonly members: MembersFile;
  readonly storedConfigs: readonly ConfigEntry[];
  readonly promises: PromiseFile;
  readonly timing: RaftTiming;
}

export interface RaftTiming extends PeerTiming {
  readonly electionMs: number;
  /**
   * After this long without quorum contact, the leader refuses writes to keys that already have an
   * uncommitted write.
   */
  readonly outageMs: number;
}
