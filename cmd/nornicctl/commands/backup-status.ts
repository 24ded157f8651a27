import type { Client, Json } from "../client.ts";
import { Failure } from "../failure.ts";
import { timeText } from "../output.ts";
import { object, show } from "../response-fields.ts";

export interface BackupStatus {
  readonly text: string;
  readonly isFailing: boolean;
  readonly warnings: readonly string[];
}

/**
 * The state of the backup as its writer reports it, for `status` and `doctor`.
 * @param own - `replication.backup` from the health of the contacted node
 */
export async function backupStatus(client: Client, own: Json): Promise<BackupStatus> {
  const reports = own.state === "passive" ? await memberReports(client) : [];
  const backup = leadersBackup(reports) ?? own;
  const warnings = [own, backup].flatMap((one) =>
    Array.isArray(one.warnings) ? one.warnings : [],
  );
  const unconfigured = reports.find((one) => one.isLeader === true && one.backup === undefined);
  const state = unconfigured
    ? `not written, because the leader ${show(unconfigured.nodeId)} has no backup.url`
    : `${backup === own ? "" : `${BY_LEADER}, `}${progressText(backup)}`;
  return {
    text: `${show(backup.url)}: ${state}`,
    isFailing: unconfigured !== undefined || backup.state === "failing",
    warnings: [...new Set(warnings.map(show))],
  };
}

const BY_LEADER = "written by the leader";

async function memberReports(client: Client): Promise<readonly Json[]> {
  const members = await client.json("/admin/accounts").catch((error: unknown) => {
    if (error instanceof Failure) return {};
    throw error;
  });
  return Object.values(members).map((diagnostics) => object(object(diagnostics).health));
}

function leadersBackup(reports: readonly Json[]): Json | undefined {
  const found = reports
    .map(({ backup }) => object(backup))
    .find(({ state }) => state !== undefined && state !== "passive");
  if (found === undefined) return undefined;
  const { archivedIndex, ageMs, snapshotAtMs } = found;
  return { ...found, archived_index: archivedIndex, age_ms: ageMs, snapshot_at: snapshotAtMs };
}

function progressText({ state, error, archived_index, age_ms, snapshot_at }: Json): string {
  if (state === "passive") return BY_LEADER;
  const age = `${(Number(age_ms) / 1_000).toFixed(1)} s`;
  const progress =
    typeof snapshot_at === "number"
      ? `up to ${show(archived_index)}, ${age} old, last snapshot ${timeText(snapshot_at)}`
      : `nothing uploaded for ${age}`;
  return `${progress}${state === "failing" ? `; failing: ${show(error)}` : ""}`;
}
