import { sh } from "../../base/shell.ts";
import { problemIf } from "../../replication/catalogue.ts";
import type { HealthProblem } from "../../replication/problem.ts";
import { FILE_LIMITS } from "../limits.ts";
import type { FileSettings } from "../listed-paths.ts";
import type { Fault, MemberStatus } from "../protocol.ts";

/** The response of `GET /admin/files`. */
export interface FilesStatus extends MemberStatus {
  readonly state: "waiting" | "comparing" | "idle" | "publishing";
  readonly paths: readonly string[];
  readonly failure?: string;
  /** Why a cut has ended an instance within the last hour. */
  readonly interruption?: string;
}

const REPAIR = {
  text: "a member repairs its replica with another's snapshot; if this remains, run nornicctl verify. Restore a single node from its backup",
};

export function problemsOf(status: FilesStatus, { hasPlainBackup }: FileSettings): HealthProblem[] {
  const { failure, interruption, count, bytes, lagMs, pending, oldest, setAside } = status;
  const { filesMax, totalBytesMax, warnedShare } = FILE_LIMITS;
  const [firstSet] = setAside;
  const publish = {
    text: `compare them (nornicctl files list --set-aside), and then run ${sh`nornicctl files publish ${firstSet ?? "SET"}`}, or delete that set`,
  };
  return [
    ...problemIf("files_not_replicated", failure, { remedy: { text: "restart the node" } }),
    ...problemIf("files_not_replicated", describe(status, "skipped", "is not replicated")),
    ...problemIf("files_not_replicated", describe(status, "torn", "may be logged half written")),
    ...problemIf("files_unwritable", describe(status, "unwritable", "cannot be written"), {
      ...(status.faults.some(({ isCorrupt }) => isCorrupt) && { remedy: REPAIR }),
    }),
    ...problemIf("files_behind", describe(status, "unwatched", "is scanned for each cut"), {
      remedy: { text: "raise the limit, or list fewer directories" },
    }),
    ...problemIf("files_slow_database", describe(status, "slow", "is read whole for each cut")),
    ...problemIf("files_interrupted", interruption && `the application was ended: ${interruption}`),
    ...problemIf(
      "files_near_limit",
      Math.max(count / filesMax, bytes / totalBytesMax) >= warnedShare &&
        `the ${count} listed files have ${Math.round(bytes / 2 ** 20)} MiB, and the limits are ${filesMax} files and ${totalBytesMax / 2 ** 20} MiB`,
    ),
    ...problemIf(
      "files_behind",
      lagMs >= FILE_LIMITS.behindMs &&
        `${oldest} has waited for ${Math.floor(lagMs / 1_000)} s, as one of ${pending} changes`,
    ),
    ...problemIf(
      "files_set_aside",
      firstSet !== undefined &&
        `files that the log lacks were set aside, in ${setAside.length} set${setAside.length > 1 ? "s" : ""}`,
      { remedy: publish },
    ),
    ...problemIf(
      "files_unencrypted",
      hasPlainBackup && "the listed files enter an unencrypted backup, with any keys among them",
    ),
  ];
}

function describe(status: FilesStatus, kind: Fault["kind"], effect: string): string | undefined {
  const named = status.faults.filter((one) => one.kind === kind);
  const others = (status.faultCounts[kind] ?? 0) - named.length;
  if (named.length === 0) return undefined;
  const texts = named.map(({ path, cause }) => `${path} ${effect} (${cause})`);
  return texts.join(", ") + (others > 0 ? `, and ${others} more` : "");
}
