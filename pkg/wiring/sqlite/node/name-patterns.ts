/**
 * Up to 0.10.0, a local pattern without a slash also applied inside the listed directories. What it
 * has kept on one machine, such as a key, must not be published or set aside without a decision.
 */

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { sh } from "../../../base/shell.ts";
import { replicatedFilesDirectory } from "../../../data-dir/layout.ts";
import { ListedPaths } from "../../../files/listed-paths.ts";
import { type FileSettings, isNamePattern } from "../../../files/path-rules.ts";
import { attempt } from "../../../files/unlisted/record.ts";
import { invalid } from "../../../sqlite/errors.ts";
import type { FilePath } from "../../../sqlite/format/files.ts";

/**
 * Checks each pair of lists once, because a later crash can leave any listed file unlogged.
 * @throws ReplicationError `INVALID` if such a pattern matches a listed file that the log lacks
 */
export function checkNamePatterns(
  settings: FileSettings,
  isLogged: (at: FilePath) => boolean,
): void {
  const patterns = settings.local.filter((one) => isNamePattern(one) && one !== "*");
  const record = path.join(replicatedFilesDirectory(settings), "patterns.json");
  const checked = JSON.stringify([settings.listed, patterns]);
  if (patterns.length === 0 || attempt(() => readFileSync(record, "utf8")) === checked) return;
  const paths = new ListedPaths(settings);
  for (const { name: root, absolute } of paths.roots) {
    const options = { recursive: true, withFileTypes: true } as const;
    for (const entry of attempt(() => readdirSync(absolute, options)) ?? []) {
      const file = path.join(entry.parentPath, entry.name);
      const below = path.relative(absolute, file);
      const pattern = patterns.find((one) => matchesName(one, below));
      if (!pattern || entry.isDirectory() || paths.isLeftOut(file)) continue;
      if (isLogged({ root, path: below })) continue;
      const deep = pattern.startsWith("*") ? [] : [`${root}/*/${pattern}`];
      const inside = [pattern, `${root}/${pattern}`, ...deep].join();
      throw invalid(
        `NORNICDB_LOCAL_FILES has ${sh`${pattern}`}, which matches ${sh`${path.join(root, below)}`}, but does not apply inside a listed directory. To keep such files local, write ${sh`${inside}`}; to replicate them, write ${sh`${`./${pattern}`}`}`,
      );
    }
  }
  // A member must start on a full disk.
  attempt(() => {
    mkdirSync(path.dirname(record), { recursive: true, mode: 0o700 });
    writeFileSync(record, checked, { mode: 0o600 });
  });
}

function matchesName(pattern: string, file: string): boolean {
  const name = new RegExp(`^${pattern.split("*").map(RegExp.escape).join(".*")}$`, "s");
  return file.split(path.sep).some((one) => name.test(one));
}
