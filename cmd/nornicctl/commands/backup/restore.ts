import { planRecovery } from "../../../../pkg/backup/recovery/plan.ts";
import { originOf, replay } from "../../../../pkg/backup/recovery/replay.ts";
import { chooseHistory, resolvePosition } from "../../../../pkg/backup/recovery/target.ts";
import { storedKind } from "../../../../pkg/data-dir/stored-kinds.ts";
import type { Entry } from "../../../../pkg/replication/ports/index.ts";
import { backupContent } from "../../../../pkg/wiring/restore/stage-application.ts";
import { usageError } from "../../failure.ts";
import type { Io } from "../../io.ts";
import type { CommandResult } from "../../output.ts";
import { restoreNode } from "../snapshot/restore.ts";
import { type BackupOptions, isGraphModel, withBackup } from "./open-backup.ts";
import { describeExtent } from "./restore-report.ts";

export interface RestoreOptions extends BackupOptions {
  readonly at?: number | undefined;
  readonly position?: number | undefined;
  readonly before?: number | undefined;
  readonly ignoreDigests?: boolean | undefined;
  readonly sqliteFile?: string | undefined;
  readonly files?: string | undefined;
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
    const { clusterId, model, sizeBytes } = await originOf(plan, repository);
    const others = catalog.histories.length - 1;
    const source = {
      clusterId,
      sizeBytes,
      history: history.log,
      details: {
        from: url,
        timeline: history.id,
        ...(others > 0 && { others: `${others}; nornicctl backup list shows these histories` }),
      },
    };
    // This reads the backup, which must not fail after the target has been replaced.
    const addExtent = async (lastIndex: number, lastApplied?: Entry) => {
      const restored = { history, plan, repository, atMs, lastIndex, lastApplied };
      Object.assign(source.details, await describeExtent(restored));
    };
    const { ignoreDigests, sqliteFile, files } = options;
    const isPlain = (sqliteFile ?? files) !== undefined;
    if (isPlain || !isGraphModel(model)) {
      await addExtent(plan.position);
      const content = await backupContent(plan, repository, {
        ignoreDigests,
        onProgress: io.progress,
      });
      if (isPlain) {
        const { restoreToFile } = await import("./restore-sqlite-file.ts");
        return restoreToFile({ ...source, ...content, model }, { sqliteFile, files }, io);
      }
      return restoreNode({
        source: { ...source, ...content, application: storedKind(model) },
        loaded,
        force,
        newCluster,
      });
    }
    if (ignoreDigests) throw usageError("--ignore-digests does not apply to a graph", "omit it");
    const load = async (storage: Parameters<typeof replay>[2]) => {
      let lastApplied: Entry | undefined;
      const onApplied = (entry: Entry) => {
        lastApplied = entry;
      };
      const position = await replay(plan, repository, storage, {
        onProgress: io.progress,
        onApplied,
      });
      await addExtent(plan.snapshot.index, lastApplied);
      return position;
    };
    return restoreNode({ source: { ...source, model, load }, loaded, force, newCluster });
  });
}
