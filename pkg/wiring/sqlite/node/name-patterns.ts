/**
 * Up to 0.10.0, a local pattern also applied inside the listed directories without being spelled with
 * them. What it has kept on one machine, such as a key, must not be published or set aside without a
 * decision.
 */

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { sh } from "../../../base/shell.ts";
import { replicatedFilesDirectory } from "../../../data-dir/layout.ts";
import { ListedPaths } from "../../../files/listed-paths.ts";
import { type FileSettings, isNamePattern } from "../../../files/path-rules.ts";
import { attempt } from "../../../files/unlisted/record.ts";
import { canonicalPath } from "../../../runtime/node/canonical-path.ts";
import { invalid } from "../../../sqlite/errors.ts";
import type { FilePath } from "../../../sqlite/format/files.ts";

interface ListedFile extends FilePath {
  readonly absolute: string;
}

/**
 * Checks each pair of lists once, because a later crash can leave any listed file unlogged.
 * @throws ReplicationError `INVALID` if such a pattern matches a listed file that the log lacks
 */
export function checkNamePatterns(
  settings: FileSettings,
  isLogged: (at: FilePath) => boolean,
): void {
  const patterns = settings.local.filter((one) => one.includes("*") && one !== "*");
  const record = path.join(replicatedFilesDirectory(settings), "patterns.json");
  const checked = JSON.stringify([settings.listed, patterns]);
  const before = attempt(() => readFileSync(record, "utf8"));
  if (before === checked) return;
  const files = patterns.length > 0 ? listedFiles(settings) : [];
  const unlogged = files.filter((one) => !isLogged(one));
  // A member must start on a full disk.
  const save = (text: string): void =>
    attempt(() => {
      mkdirSync(path.dirname(record), { recursive: true, mode: 0o700 });
      writeFileSync(record, text, { mode: 0o600 });
    });
  // Once this release has started, a pattern with a slash is the way to replicate such files.
  if (before === undefined && unlogged.length < files.length)
    for (const pattern of patterns) refusePathPattern(pattern, unlogged, settings.directory);
  if (before === undefined) save("[]");
  for (const pattern of patterns.filter(isNamePattern)) refuseNamePattern(pattern, unlogged);
  save(checked);
}

function listedFiles(settings: FileSettings): ListedFile[] {
  const paths = new ListedPaths(settings);
  return paths.roots.flatMap(({ name: root, absolute: directory }) =>
    (attempt(() => readdirSync(directory, { recursive: true, withFileTypes: true })) ?? [])
      .filter((entry) => !entry.isDirectory())
      .map((entry) => path.join(entry.parentPath, entry.name))
      .filter((absolute) => !paths.isLeftOut(absolute))
      .map((absolute) => ({ root, path: path.relative(directory, absolute), absolute })),
  );
}

const sourceOf = (pattern: string): string => pattern.split("*").map(RegExp.escape).join(".*");

function refuseNamePattern(pattern: string, files: readonly ListedFile[]): void {
  const name = new RegExp(`^${sourceOf(pattern)}$`, "s");
  const file = files.find((one) => one.path.split(path.sep).some((part) => name.test(part)));
  if (file === undefined) return;
  const deep = pattern.startsWith("*") ? [] : [`${file.root}/*/${pattern}`];
  const inside = [pattern, `${file.root}/${pattern}`, ...deep].join();
  throw refusal(pattern, file, `write ${sh`${inside}`}`, `write ${sh`${`./${pattern}`}`}`);
}

function refusePathPattern(pattern: string, files: readonly ListedFile[], directory: string): void {
  if (isNamePattern(pattern)) return;
  const resolved = canonicalPath(path.resolve(directory, pattern));
  const tree = new RegExp(`^${sourceOf(resolved)}($|/)`, "s");
  const file = files.find(({ absolute }) => tree.test(absolute));
  if (file === undefined) return;
  const local = `add a pattern that begins with ${sh`${file.root}/`}`;
  throw refusal(pattern, file, local, "start once without this pattern");
}

function refusal(pattern: string, file: ListedFile, toKeep: string, toReplicate: string): Error {
  return invalid(
    `NORNICDB_LOCAL_FILES has ${sh`${pattern}`}, which matches ${sh`${path.join(file.root, file.path)}`}, but does not apply inside a listed directory. To keep such files local, ${toKeep}; to replicate them, ${toReplicate}`,
  );
}
