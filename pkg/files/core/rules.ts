/** The decisions on which a file's survival depends. Simulations replace each with a bug. */

import type { PathView, StartView } from "./view.ts";

export const FILE_RULES = {
  /** FS-1: only the application's own change of a logged file makes that content obsolete. */
  isObsolete({ disk, recorded }: PathView): boolean {
    return recorded?.isInHistory === true && disk?.data === recorded.content?.data;
  },

  /** FS-2: whether the log still has the version that this member last wrote or published. */
  isLogUnchanged({ logged, recorded }: PathView): boolean {
    if (logged === undefined) return recorded?.content === undefined;
    return logged.version === recorded?.version;
  },

  /** FS-2, FS-3: a start restores a missing file, and attributes, which a mount may have changed. */
  mayPublishAtStart({ phase, logged, disk, isTrusted }: PathView): boolean {
    const isEdited = disk !== undefined && disk.data !== logged?.content?.data;
    return phase === "starting" && isEdited && isTrusted;
  },

  /** FS-1: no application has replaced the logged version. */
  keepsReplaced({ phase }: PathView): boolean {
    return phase !== "running";
  },

  /** FS-4: no path had an event during the last round, except the database that it followed last. */
  isOneMoment(changed: ReadonlySet<string>, followed: string): boolean {
    return changed.size === Number(changed.has(followed));
  },

  /** FS-4: only a suspension shows that a change is still an outside program's, and not the instance's. */
  isExcused(isExternallyModified: boolean, isSuspended: boolean): boolean {
    return isExternallyModified && isSuspended;
  },

  /** FS-4: an outside process, which no suspension stops, must not hold up a cut. */
  mayRepeat(suspensions: number, max: number): boolean {
    return suspensions < max;
  },

  /**
   * FS-11: the disk is then probably a later state of the log's files, as after a crash of one machine.
   * A volume can lose its cache without a reboot, so a disk that adds nothing is not trusted.
   */
  continuesOnDisk({ isRedundant, hasLastCut, isSameBoot, hasSameDirectories }: StartView): boolean {
    return !isRedundant && hasLastCut && isSameBoot && hasSameDirectories;
  },
};

export type FileRules = typeof FILE_RULES;
