/**
 * FS-13: a patch verifies only the blocks that it changes, so the files that were patched since the
 * last start are read whole before an instance can use them.
 */

import { hasCode } from "../../../runtime/node/system-error.ts";
import { type FileContent, nameOf } from "../../../sqlite/format/files.ts";
import { FileImage } from "../../disk/file-image.ts";
import { ChangedMeanwhile, type Pause, stampOf } from "../../disk/read-disk.ts";
import type { MemberDeps } from "../shared/deps.ts";
import { type Place, statPlace } from "../shared/directories.ts";
import { reportMismatch } from "./reconciler.ts";

/** In the record: the index of the log's files at the last check. */
const CHECKED = "checked";

/**
 * @param readsDisk - false if the disk is the next cut, and so may be ahead of the log
 * @returns the files to write again
 * @throws CorruptFiles
 */
export function checkPatchedFiles(
  deps: MemberDeps,
  readsDisk: boolean,
  pause: Pause,
): Promise<Place[]> {
  const { directories, record, replica } = deps;
  return replica.inSnapshot(async () => {
    const { index } = replica.files.totals();
    const last = Number(record.state(CHECKED) ?? 0);
    const corrupt: Place[] = [];
    // A restore can take the log back to before the last check.
    const since = last > index ? 0 : last;
    for (const row of replica.files.patchedSince(0)) {
      const at = directories.placeOf(row);
      const { content, index: version = 0 } = replica.files.get(row) ?? {};
      if (at === undefined || content === undefined) continue;
      // A patch that is computed against a corrupt block would have a wrong digest on every member.
      // Nothing else checks such a block before that patch, however old it is.
      if (replica.files.hasUncheckedBlocks(content))
        for (const _ of replica.files.verify(nameOf(at), content)) {
          await pause();
          replica.throwIfClosed();
        }
      const isNew = readsDisk && version > since;
      if (isNew && (await forgetIfCorrupt(deps, at, pause))) corrupt.push(at);
    }
    record.atOnce(() => record.setState(CHECKED, String(index)));
    return corrupt;
  });
}

/** A file with another stamp may have been edited, and is read by the comparison with the log. */
async function forgetIfCorrupt(deps: MemberDeps, at: Place, pause: Pause): Promise<boolean> {
  const recorded = deps.record.versionAt(at);
  if (recorded?.content?.digest === undefined) return false;
  const hasStamp = (): boolean => stampOf(at.file, statPlace(at)).text === recorded.stamp;
  try {
    if (!hasStamp() || (await hasContent(at, recorded.content, pause)) || !hasStamp()) return false;
  } catch (error) {
    // The comparison reports a file that is inaccessible. One with a bad sector is replaced.
    if (!(error instanceof ChangedMeanwhile || Object(error).syscall)) throw error;
    if (!hasCode(error, "EIO")) return false;
  }
  reportMismatch(deps, at);
  deps.record.markCorrupt(at, recorded);
  return true;
}

function hasContent({ file }: Place, content: FileContent, pause: Pause): Promise<boolean> {
  return FileImage.use(
    file,
    async (image) => image.size === content.size && image.beginsWith(content, pause),
  );
}
