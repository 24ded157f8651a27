import { rmSync, type Stats } from "node:fs";
import path from "node:path";
import { ReplicationError } from "../../replication/errors.js";
import { nextTurn as pause } from "../../runtime/node/time.js";
import type { FilePath } from "../../sqlite/format/files.js";
import { databaseOf, readContent, statOf } from "../disk/read-disk.js";
import { filesIn, type SetAside, type SetAsideFile } from "../disk/set-aside.js";
import type { Outcome, Publisher } from "./publisher.js";
import { nameOf, type Place, type Reconciler } from "./reconciler.js";
import type { ReplicaAccess } from "./replica-access.js";

export interface PublishDeps {
  readonly replica: ReplicaAccess;
  readonly reconciler: Reconciler;
  readonly setAside: SetAside;
  readonly publisher: Publisher;
  placeOf(at: FilePath): Place | undefined;
}

/**
 * Makes files of a set the log's versions, which every member then writes. A replaced version is set
 * aside. After an error, a repetition publishes the rest.
 * @param names - the files and directories to publish; all of the set if empty
 * @returns the published paths
 */
export async function publishSet(
  deps: PublishDeps,
  set: string,
  names: readonly string[],
): Promise<string[]> {
  const { setAside, publisher } = deps;
  const chosen = choose(deps, set, names);
  const published: string[] = [];
  const failures: string[] = [];
  for (const at of chosen) {
    await publishFile(deps, at, (outcome) => {
      if (outcome === 0) failures.push(`${nameOf(at)} has changed meanwhile`);
      else if (outcome instanceof Error) failures.push(`${nameOf(at)}: ${outcome.message}`);
      else published.push(nameOf(at));
    });
  }
  await publisher.flush();
  const done = new Set(published);
  for (const at of chosen) if (done.has(nameOf(at))) setAside.markPublished(set, at);
  if (failures.length === 0) return published;
  const message = `${published.length} of ${chosen.length} files were published; ${failures[0]}`;
  throw new ReplicationError("CONFLICT", message, { hint: "repeat the command for the others" });
}

function choose(
  { setAside, placeOf }: PublishDeps,
  set: string,
  names: readonly string[],
): SetAsideFile[] {
  const refuse = (code: "NOT_FOUND" | "CONFLICT", cause: string, hint: string): never => {
    throw new ReplicationError(code, `nothing was published: ${cause}`, { hint });
  };
  const list = "nornicctl files list --set-aside, on the member that has it";
  if (!setAside.sets().includes(set)) refuse("NOT_FOUND", `this member has no set ${set}`, list);
  const all = filesIn(path.join(setAside.directory, set)).filter(({ file }) => !databaseOf(file));
  const covers = (name: string, at: FilePath): boolean =>
    `${nameOf(at)}/`.startsWith(name.replace(/\/?$/, "/"));
  const unknown = names.find((name) => !all.some((at) => covers(name, at)));
  if (unknown !== undefined) refuse("NOT_FOUND", `the set ${set} has no ${unknown}`, list);
  const chosen = all.filter((at) => names.length === 0 || names.some((name) => covers(name, at)));
  const unlisted = chosen.find((at) => placeOf(at) === undefined);
  if (unlisted !== undefined)
    refuse(
      "CONFLICT",
      `this member does not replicate ${nameOf(unlisted)}`,
      "add it to NORNICDB_FILES, or name the paths to publish",
    );
  return chosen;
}

async function publishFile(
  { replica, reconciler, setAside, publisher }: PublishDeps,
  { root, path: relative, file }: SetAsideFile,
  onDone: (outcome: Outcome) => void,
): Promise<void> {
  const at = { root, path: relative };
  const copy = reconciler.newCopy();
  try {
    const options = { copy, known: [], pause };
    const { content, bytesIn } = await readContent(file, statOf(file) as Stats, options);
    const files = await replica.get();
    const logged = files.get(at);
    reconciler.checkLimits(content.size, logged?.content, files, publisher);
    if (logged?.content?.kind === "directory")
      throw new ReplicationError("CONFLICT", `${nameOf(at)} is now a directory, and stays one`);
    if (logged?.content !== undefined && logged.content.data !== content.data)
      await setAside.keep(at, logged.content, reconciler.chunkSource(pause));
    const onProgress = (doneBytes: number): void => {
      reconciler.transfer = { path: nameOf(at), doneBytes, totalBytes: content.size };
    };
    const change = { ...at, base: logged?.index ?? 0, content };
    await publisher.add(change, { file: bytesIn, pause, onProgress }, onDone);
  } finally {
    reconciler.transfer = null;
    rmSync(copy, { force: true });
  }
}
