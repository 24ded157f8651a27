import { firstGapOf, type History } from "../../../../pkg/backup/catalog.ts";
import { leftBehindText, writesLeftBehind } from "../../../../pkg/backup/left-behind.ts";
import { isContested } from "../../../../pkg/backup/ownership/contest.ts";
import { EXIT } from "../../../exit-codes.ts";
import type { Io } from "../../io.ts";
import { bytesText, type CommandResult, table, timeText } from "../../output.ts";
import { type BackupOptions, withBackup } from "./open-backup.ts";

const FORKED =
  "forked: two copies of the database ran at the same time; a restore needs --timeline\nnext: nornicctl status on each copy shows which one is backed up\n";

function describe(history: History, isCurrent: boolean) {
  const { id, snapshots, segments, end } = history;
  const point = ({ index, timeMs }: History["end"]) => ({
    position: index,
    time: timeText(timeMs),
  });
  const missing = firstGapOf(history);
  const gap = missing ? `the entries ${missing.join(" to ")} are missing` : null;
  return {
    timeline: id,
    history: history.log.origin?.id ?? null,
    current: isCurrent,
    first: snapshots[0] === undefined ? null : point(snapshots[0]),
    last: point(end),
    bytes: [...snapshots, ...segments].reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    segments: segments.length,
    snapshots: snapshots.map((one) => ({ ...point(one), bytes: one.sizeBytes })),
    problem: snapshots.length === 0 ? "its snapshot is missing" : gap,
  };
}

/** Shows what can be restored, without the key; exit 2 if objects are missing or it has forked. */
export function backupList(options: BackupOptions, io: Io): Promise<CommandResult> {
  return withBackup(options, io, async ({ url, catalog }) => {
    const histories = catalog.histories.map((history, at) => describe(history, at === 0));
    const rows = histories.map(({ timeline, history, current, first, last, bytes, problem }) => [
      timeline,
      `${first?.position ?? "-"}..${last.position}`,
      first?.time ?? "-",
      last.time,
      bytesText(bytes),
      [current ? "current" : "superseded", ...(problem === null ? [] : [problem])].join("; "),
      history ?? "unknown",
    ]);
    const snapshots = (histories[0]?.snapshots ?? []).map(({ position, time, bytes }) => [
      String(position),
      time,
      bytesText(bytes),
    ]);
    const isDamaged = histories[0]?.problem !== null;
    const forked = isContested(catalog);
    const leftBehind = writesLeftBehind(catalog);
    return {
      exit: isDamaged || forked ? EXIT.problemFound : EXIT.ok,
      json: { url, histories, forked, left_behind: leftBehind },
      text: [
        table([["timeline", "positions", "from", "to", "size", "state", "history"], ...rows]),
        table([["snapshot", "time", "size"], ...snapshots]),
        ...leftBehind.map((one) => `${leftBehindText(one)}\n`),
        ...(forked ? [FORKED] : []),
        ...(isDamaged ? ["next: nornicctl backup verify\n"] : []),
      ].join("\n"),
    };
  });
}
