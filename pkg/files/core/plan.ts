/**
 * Decides what a member does about one path, from the log's version, its own record of what it last
 * wrote or published, and its disk. The steps are ordered so that a crash between any two loses nothing.
 */

import { FILE_RULES, type FileRules } from "./rules.ts";
import type { Content, PathView, StartView } from "./view.ts";

/**
 * - `keep logged`: copies the log's content to the set-aside directory.
 * - `publish`: logs the disk's content or its absence, unless the log's version has changed.
 * - `set aside`: moves the file to the set-aside directory.
 * - `write`: gives the disk the log's content, or removes the file.
 * - `record`: records that the disk has the log's version.
 */
export type Step = "keep logged" | "publish" | "set aside" | "write" | "record";

export function planPath(view: PathView, rules: FileRules = FILE_RULES): readonly Step[] {
  const { phase, logged, disk } = view;
  if (isEqual(disk, logged?.content)) return ["record"];
  if (phase === "seeding") {
    const isLacking = logged === undefined || (!logged.content && !rules.isObsolete(view));
    return disk && isLacking ? ["publish", "record"] : [];
  }
  if (publishes(view, rules)) {
    const replaces = logged?.content !== undefined && logged.content.data !== disk?.data;
    return replaces && rules.keepsReplaced(view)
      ? ["keep logged", "publish", "record"]
      : ["publish", "record"];
  }
  const isLocal =
    disk !== undefined && disk.data !== logged?.content?.data && !rules.isObsolete(view);
  return isLocal ? ["set aside", "write", "record"] : ["write", "record"];
}

/**
 * - `each path`: after a clean stop, `planPath` may publish an edit.
 * - `disk`: the disk is the next cut.
 * - `log`: the log wins on every path, and what differs is set aside.
 */
export function planStart(
  view: StartView,
  rules: FileRules = FILE_RULES,
): "each path" | "disk" | "log" {
  if (!view.isUnclean) return "each path";
  return rules.continuesOnDisk(view) ? "disk" : "log";
}

function publishes(view: PathView, rules: FileRules): boolean {
  // The record of an own version can fail, as on a full disk.
  if (view.phase === "running") return view.logged?.isOwn === true || rules.isLogUnchanged(view);
  return rules.isLogUnchanged(view) && rules.mayPublishAtStart(view);
}

function isEqual(a: Content | undefined, b: Content | undefined): boolean {
  return a?.data === b?.data && a?.attributes === b?.attributes;
}
