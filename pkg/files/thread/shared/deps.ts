import type { SetAside } from "../../disk/set-aside.ts";
import type { FilesHost, Progress } from "../../protocol.ts";
import type { Directories } from "./directories.ts";
import type { PathStates } from "./path-states.ts";
import type { PowerLoss } from "./power-loss.ts";
import type { FileRecord } from "./record.ts";
import type { ReplicaAccess } from "./replica-access.ts";

/** The processes that may write the listed files. */
export interface WriterProcesses {
  pids(): number[];
  /** Differs from the last one if a process may have mapped a file since. It takes microseconds. */
  mappingsSignature(): string;
  /**
   * Stops those that run, and waits for their threads.
   * @param stopped - receives what was signalled, and must get SIGCONT
   * @param isThorough - also waits for a thread that is blocked in the kernel, whose write may not have ended
   */
  suspend(stopped: Set<number>, isThorough: boolean): void;
}

/** What outlasts the phases of a member. */
export interface MemberDeps {
  readonly host: FilesHost;
  readonly directories: Directories;
  readonly replica: ReplicaAccess;
  readonly record: FileRecord;
  readonly powerLoss: PowerLoss;
  readonly setAside: SetAside;
  readonly writers: WriterProcesses;
  readonly paths: PathStates;
  readonly progress: Progress;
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
