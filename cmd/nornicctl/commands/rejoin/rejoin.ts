import { existsSync, statSync } from "node:fs";
import { isNoSpace } from "../../../../pkg/base/index.ts";
import { sh } from "../../../../pkg/base/shell.ts";
import type { LoadedConfig } from "../../../../pkg/config/index.ts";
import { type DataDirectories, databaseFile, sqliteFile } from "../../../../pkg/data-dir/layout.ts";
import {
  cancelRejoin,
  holdsState,
  pendingRejoin,
  rejoin,
  requestRejoin,
} from "../../../../pkg/data-dir/rejoin.ts";
import { RestoreTarget } from "../../../../pkg/data-dir/restore-target.ts";
import { spaceShortage } from "../../../../pkg/replication/ports/disk-space.ts";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.ts";
import { nodeSystem } from "../../../../pkg/wiring/node-system.ts";
import { salvageSuperseded } from "../../../../pkg/wiring/salvage-superseded.ts";
import { EXIT } from "../../../exit-codes.ts";
import { Failure, usageError } from "../../failure.ts";
import type { CommandResult } from "../../output.ts";
import { nodeDirectories } from "../set-aside.ts";
import { choicesText, readSides, sidesText } from "./sides.ts";

export interface RejoinOptions {
  readonly yes?: boolean;
  readonly cancel?: boolean;
  readonly ignoreSpace?: boolean;
}

/** Shows both sides of a history conflict, and with `yes` gives up this node's side. */
export async function rejoinNode(
  loaded: LoadedConfig,
  { yes, cancel, ignoreSpace }: RejoinOptions,
): Promise<CommandResult> {
  const directories = nodeDirectories(loaded);
  const fileSystem = nodeFileSystem();
  const pending = pendingRejoin(directories, fileSystem);
  if (pending === "interrupted") {
    if (yes) return execute(directories);
    const cause = "an interrupted rejoin has moved part of this node's data";
    throw new Failure(EXIT.failed, "CONFLICT", cause, "complete it: nornicctl rejoin --yes");
  }
  if (cancel) {
    const cancelled = await cancelRejoin(directories, fileSystem);
    const effect = pending ? "the node keeps its data" : "an empty node may bootstrap again";
    const text = cancelled ? `cancelled: ${effect}\n` : "no rejoin is pending\n";
    return { exit: EXIT.ok, json: { cancelled }, text };
  }
  const sides = readSides(directories);
  const { node, conflicts, own } = sides;
  if (own?.last === 0 && pending === undefined) {
    const text = `nothing was changed: the log of ${node} is empty\n`;
    return { exit: EXIT.ok, json: { node, conflicts, own, state: "unchanged" }, text };
  }
  if (sides.isStandalone && loaded.config.mode === "standalone") {
    const cause = `nothing was changed: ${node} is standalone, so no other node has its data`;
    const next = "to replace its data: nornicctl snapshot restore --force FILE";
    throw usageError(cause, next);
  }
  if (yes && !ignoreSpace) checkSpace(directories, loaded.config.diskReserveBytes);
  const { json, text } = yes
    ? await execute(directories, () => salvage(loaded, ignoreSpace))
    : {
        json: { state: pending ?? "unchanged" },
        text: pending ? REQUESTED : `nothing was changed\n${choicesText(sides)}`,
      };
  return { exit: EXIT.ok, json: { node, conflicts, own, ...json }, text: sidesText(sides) + text };
}

/** The old data stays on the disk, and its size is the best estimate of the other side's. */
function checkSpace(directories: DataDirectories, reserveBytes: number): void {
  const file = [databaseFile(directories), sqliteFile(directories)].find((one) => existsSync(one));
  if (file === undefined) return;
  const request = { task: "the copy from the other nodes", directory: directories.dataDir };
  const shortage = spaceShortage(nodeFileSystem(), {
    ...request,
    bytes: statSync(file).size,
    reserveBytes,
  });
  if (shortage === undefined) return;
  const next =
    "free disk space; or add --ignore-space, and then move the set-aside data to another disk or discard it";
  throw new Failure(EXIT.failed, "STORAGE_FULL", `nothing was changed: ${shortage}`, next);
}

const REQUESTED =
  "the next start sets this node's data aside, including the writes until then\nnext: restart the node; to keep its data: nornicctl rejoin --cancel\n";

/** With `ignoreSpace`, a full disk leaves the writes in the set-aside data only. */
function salvage({ config }: LoadedConfig, ignoreSpace = false): Promise<string | undefined> {
  return salvageSuperseded(config, nodeSystem()).catch((error: unknown) => {
    if (!isNoSpace(error)) throw error;
    if (ignoreSpace) return undefined;
    const cause = "nothing was changed: the disk has no space for the salvage file";
    throw new Failure(EXIT.failed, "STORAGE_FULL", cause, "free disk space, or add --ignore-space");
  });
}

async function execute(
  directories: DataDirectories,
  writeSalvageFile?: () => Promise<string | undefined>,
): Promise<CommandResult> {
  const fileSystem = nodeFileSystem();
  const lock = await new RestoreTarget(directories, fileSystem).lock().catch((error: unknown) => {
    // A state machine that the application opens is already open when the replicator starts.
    const canDefer = holdsState(directories, fileSystem);
    if ((error as NodeJS.ErrnoException).code === "ELOCKED" && canDefer) return undefined;
    throw error;
  });
  if (lock === undefined) {
    await requestRejoin(directories, fileSystem);
    return { exit: EXIT.ok, json: { state: "requested" }, text: REQUESTED };
  }
  try {
    const file = await writeSalvageFile?.();
    const kept = await rejoin(directories, nodeSystem());
    const ownFiles = [kept, directories.dataDir].some((dataDir) =>
      holdsState({ ...directories, dataDir }, fileSystem),
    )
      ? ""
      : "if the application's state machine has its own files, move them there too; then ";
    const review = file
      ? `; then review the discarded writes: ${sh`nornicctl salvage show ${file}`}`
      : "";
    const text = `the old data is in ${kept}\nnext: ${ownFiles}start the node; it copies the data of the others${review}\n`;
    return { exit: EXIT.ok, json: { state: "set_aside", kept, salvage: file }, text };
  } finally {
    lock.release();
  }
}
