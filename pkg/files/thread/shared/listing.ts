import path from "node:path";
import type { LoggedFiles } from "../../../sqlite/file/file-tables.ts";
import { type FileContent, nameOf } from "../../../sqlite/format/files.ts";
import { statOf } from "../../disk/read-disk.ts";
import { filesIn, type SetAside } from "../../disk/set-aside.ts";
import { visibleFiles } from "../../disk/visible-files.ts";

export interface ListedFile extends Pick<FileContent, "kind" | "size" | "mode" | "mtimeMs"> {
  readonly path: string;
}

export interface SetAsideEntry {
  readonly set: string;
  /** Where it was. */
  readonly path: string;
  /** Where it is. */
  readonly file: string;
  readonly size: number;
}

export function listLogged(files: LoggedFiles): ListedFile[] {
  return visibleFiles(files).flatMap(([at, { kind, size, mode, mtimeMs }]) =>
    kind === "directory" ? [] : { path: nameOf(at), kind, size, mode, mtimeMs },
  );
}

export function listSetAside(setAside: SetAside): SetAsideEntry[] {
  return setAside.sets().flatMap((set) =>
    filesIn(path.join(setAside.directory, set)).map((at) => {
      return { set, path: nameOf(at), file: at.file, size: statOf(at.file)?.size ?? 0 };
    }),
  );
}
