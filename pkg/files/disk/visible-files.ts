/** The logged files that a disk can have. */

import type { LoggedFile, LoggedFiles } from "../../sqlite/file/file-tables.ts";
import { type FileContent, type FilePath, nameOf, pathBelow } from "../../sqlite/format/files.ts";
import { unitOf } from "../core/cut.ts";

/**
 * A union, or a crash below level 14, can leave a path below a file in the log. No disk can have
 * both. Nor may a WAL file that has outlived its database appear beside a content of kind `database`.
 */
export function visibleFile(files: LoggedFiles, at: FilePath): LoggedFile | undefined {
  const logged = files.get(at);
  if (logged?.content === undefined || at.path === "") return logged;
  const kindAt = (path: string): string | undefined =>
    files.get({ root: at.root, path })?.content?.kind;
  const names = at.path.split("/");
  const isHidden =
    names.some(
      (_, count) => (kindAt(names.slice(0, count).join("/")) ?? "directory") !== "directory",
    ) ||
    (unitOf(at.path) !== at.path && kindAt(unitOf(at.path)) === "database");
  return isHidden ? { ...logged, content: undefined } : logged;
}

/** In the order of their names, each below the outermost path that was ever listed for it. */
export function visibleFiles(files: LoggedFiles): (readonly [FilePath, FileContent])[] {
  const roots = files.totals().roots.map((root) => ({ root, name: nameOf({ root, path: "" }) }));
  roots.sort((a, b) => a.name.length - b.name.length);
  const withRoot = ({ path: name }: FilePath): FilePath => {
    const root = roots.find((one) => pathBelow(one.root, name) !== undefined)?.root ?? name;
    return { root, path: pathBelow(root, name) ?? "" };
  };
  const all = files.changedSince(0).flatMap((row) => {
    const at = row.root === "" ? withRoot(row) : row;
    const content = visibleFile(files, at)?.content;
    return content === undefined ? [] : [{ name: nameOf(at), at, content }];
  });
  return all.sort((a, b) => (a.name < b.name ? -1 : 1)).map(({ at, content }) => [at, content]);
}
