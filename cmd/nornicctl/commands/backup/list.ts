import { type History, segmentsBetween } from "../../../../pkg/backup/index.js";
import { EXIT } from "../../../exit-codes.js";
import type { Io } from "../../io.js";
import { bytesText, type CommandResult, table, timeText } from "../../output.js";
import { type BackupOptions, withBackup } from "./open-backup.js";

function describe(history: History, isCurrent: boolean) {
  const { id, snapshots, segments, end } = history;
  const point = ({ index, timeMs }: History["end"]) => ({
    position: index,
    time: timeText(timeMs),
  });
  const log = segmentsBetween(history, snapshots[0]?.index ?? end.index, end.index);
  const gap = "gap" in log ? `the entries ${log.gap.join(" to ")} are missing` : null;
  return {
    timeline: id,
    current: isCurrent,
    first: snapshots[0] === undefined ? null : point(snapshots[0]),
    last: point(end),
    bytes: [...snapshots, ...segments].reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    segments: segments.length,
    snapshots: snapshots.map((one) => ({ ...point(one), bytes: one.sizeBytes })),
    problem: snapshots.length === 0 ? "its snapshot is missing" : gap,
  };
}

/** Shows what can be restored, from the object names alone; exit 2 if objects are missing. */
export function backupList(options: BackupOptions, io: Io): Promise<CommandResult> {
  return withBackup(options, io, async ({ url, catalog }) => {
    const histories = catalog.histories.map((history, at) => describe(history, at === 0));
    const rows = histories.map(({ timeline, current, first, last, bytes, problem }) => [
      timeline,
      `${first?.position ?? "-"}..${last.position}`,
      first?.time ?? "-",
      last.time,
      bytesText(bytes),
      [current ? "current" : "superseded", ...(problem === null ? [] : [problem])].join("; "),
    ]);
    const snapshots = (histories[0]?.snapshots ?? []).map(({ position, time, bytes }) => [
      String(position),
      time,
      bytesText(bytes),
    ]);
    const isDamaged = histories[0]?.problem !== null;
    return {
      exit: isDamaged ? EXIT.problemFound : EXIT.ok,
      json: { url, histories },
      text: [
        table([["timeline", "positions", "from", "to", "size", "state"], ...rows]),
        table([["snapshot", "time", "size"], ...snapshots]),
        ...(isDamaged ? ["next: nornicctl backup verify\n"] : []),
      ].join("\n"),
    };
  });
}
