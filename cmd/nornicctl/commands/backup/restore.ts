import {
  chooseHistory,
  originOf,
  planRecovery,
  replay,
  resolvePosition,
} from "../../../../pkg/backup/index.js";
import { backupContent } from "../../../../pkg/wiring/restore/stage-application.js";
import { EXIT } from "../../../exit-codes.js";
import { Failure } from "../../failure.js";
import type { Io } from "../../io.js";
import { type CommandResult, timeText } from "../../output.js";
import { restoreNode } from "../snapshot/restore.js";
import { type BackupOptions, isGraphModel, withBackup } from "./open-backup.js";

export interface RestoreOptions extends BackupOptions {
  readonly at?: number | undefined;
  readonly position?: number | undefined;
  readonly before?: number | undefined;
  readonly ignoreDigests?: boolean | undefined;
  readonly force?: boolean | undefined;
  readonly newCluster?: string | undefined;
}

/** Restores the continuous backup into the data directory of a stopped node. */
export function restore(options: RestoreOptions, io: Io): Promise<CommandResult> {
  const { at: atMs, before, timeline, force = false, newCluster } = options;
  const target = { timeline, atMs, position: before === undefined ? options.position : before - 1 };
  return withBackup(options, io, async ({ url, loaded, repository, catalog }) => {
    const history = chooseHistory(catalog, url, target);
    const plan = planRecovery(history, await resolvePosition(history, target, repository));
    const { clusterId, model } = await originOf(plan, repository);
    const isEnd = plan.position === history.end.index;
    const timeMs = atMs ?? (isEnd ? history.end.timeMs : undefined);
    const others = catalog.histories.length - 1;
    const source = {
      clusterId,
      history: history.log,
      details: {
        from: url,
        timeline: history.id,
        ...(timeMs && { time: timeText(timeMs) }),
        ...(others > 0 && { others: `${others}; nornicctl backup list shows these histories` }),
      },
    };
    const { ignoreDigests } = options;
    if (!isGraphModel(model)) {
      const content = await backupContent(plan, repository, {
        ignoreDigests,
        onProgress: io.progress,
      });
      return restoreNode({
        source: { ...source, ...content, application: model },
        loaded,
        force,
        newCluster,
      });
    }
    if (ignoreDigests)
      throw new Failure(
        EXIT.usage,
        "USAGE",
        "--ignore-digests does not apply to a graph",
        "omit it",
      );
    const load = (storage: Parameters<typeof replay>[2]) =>
      replay(plan, repository, storage, { onProgress: io.progress });
    return restoreNode({ source: { ...source, model, load }, loaded, force, newCluster });
  });
}
