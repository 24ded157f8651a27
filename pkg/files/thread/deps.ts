import type { SetAside } from "../disk/set-aside.ts";
import type { Fault, FilesHost, Transfer } from "../protocol.ts";
import type { Directories } from "./directories.ts";
import type { PowerLoss } from "./power-loss.ts";
import type { FileRecord } from "./record.ts";
import type { ReplicaAccess } from "./replica-access.ts";
import type { Writers } from "./writers.ts";

/** What outlasts the phases of a member. */
export interface MemberDeps {
  readonly host: FilesHost;
  readonly directories: Directories;
  readonly replica: ReplicaAccess;
  readonly record: FileRecord;
  readonly powerLoss: PowerLoss;
  readonly setAside: SetAside;
  readonly writers: Pick<Writers, "pids" | "suspend">;
  /** By the path on the disk. */
  readonly faults: Map<string, Fault>;
  readonly progress: { transfer: Transfer | null; longestSuspensionMs: number };
  /** The node's own, on the volume of the log. */
  readonly directory: string;
  /** The free disk space below which the node refuses writes. */
  readonly reserveBytes: number;
}

/** One stay in a phase. */
export interface Stay {
  /** The sender of its entries. */
  readonly source: string;
  /** Only this node, as the leader of that term, may append them. */
  readonly term: number | undefined;
  readonly signal: AbortSignal;
}
