import path from "node:path";
import { messageOf } from "../../../base/message-of.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import { nextTurn } from "../../../runtime/node/time.ts";
import { type FilePath, nameOf, pathBelow } from "../../../sqlite/format/files.ts";
import { FileImage } from "../../disk/file-image.ts";
import { statOf } from "../../disk/read-disk.ts";
import { filesIn } from "../../disk/set-aside.ts";
import { belongsToDatabase, isApplied, isJournal } from "../../disk/side-files.ts";
import { randomName } from "../../random-name.ts";
import { chunkSource } from "../follower/reconciler.ts";
import type { MemberDeps } from "../shared/deps.ts";
import type { Place } from "../shared/directories.ts";
import { Superseded } from "../shared/replica-access.ts";
import { Cutter } from "./cutter.ts";

function refuse(code: "NOT_FOUND" | "CONFLICT", cause: string, hint: string): never {
  throw new ReplicationError(code, `nothing was published: ${cause}`, { hint });
}

/**
 * Makes files of a set the log's versions, which every member then writes. A replaced version is set aside.
 * @param names - the files and directories to publish; all of the set if empty
 * @returns the published paths
 */
export async function publishSet(
  deps: MemberDeps,
  set: string,
  names: readonly string[],
): Promise<string[]> {
  const chosen = choose(deps, set, names);
  const places = new Map(chosen.map(({ to }) => [to.file, to]));
  // The journal that the log has belongs to the database that is replaced.
  for (const { to } of chosen.filter((one) => belongsToDatabase(one.to.file))) {
    const key = to.path === "" ? { root: `${to.root}-journal` } : { path: `${to.path}-journal` };
    places.set(`${to.file}-journal`, { ...to, ...key, file: `${to.file}-journal` });
  }
  const keptIndex = await deps.replica.inSnapshot(async () => {
    for (const at of places.values()) await keepLogged(deps, at);
    return deps.replica.files.totals().index;
  });
  const cutter = new Cutter(deps, {
    source: randomName(),
    term: undefined,
    signal: new AbortController().signal,
    isAwaited: () => false,
    onFailure(error) {
      throw error;
    },
  });
  const taken = cutter.take({
    pending: places.keys(),
    placeAt: (file) => places.get(file),
    changes: async () => new Set(),
    accepts({ readings }) {
      if ([...readings.values()].some(({ base }) => base > keptIndex))
        throw new Superseded("a newer version is not set aside");
      const left = [...readings.values()].find(({ kind, isTorn }) => kind !== "read" || isTorn);
      const cause = messageOf(left?.error ?? "it is being written");
      return !left || refuse("CONFLICT", `${nameOf(left.at)}: ${cause}`, "name the other paths");
    },
  });
  await taken.catch((error: unknown) => {
    if (!(error instanceof Superseded)) throw error;
    throw new ReplicationError("CONFLICT", "a file has changed in the log meanwhile", {
      hint: "repeat the command",
    });
  });
  for (const { from } of chosen) deps.setAside.markPublished(set, from);
  return chosen.map(({ to }) => nameOf(to));
}

/** Each with the key that this member's list gives it. */
function choose(
  { setAside, directories }: MemberDeps,
  set: string,
  names: readonly string[],
): { readonly from: FilePath & { readonly file: string }; readonly to: Place }[] {
  const list = "nornicctl files list --set-aside, on the member that has it";
  const directory = path.join(setAside.directory, set);
  if (!setAside.sets().includes(set)) refuse("NOT_FOUND", `this member has no set ${set}`, list);
  const all = filesIn(directory).filter(({ file }) => !isApplied(file) && !isJournal(file));
  const covers = (name: string, at: FilePath): boolean => pathBelow(name, nameOf(at)) !== undefined;
  const unknown = names.find((name) => !all.some((at) => covers(name, at)));
  if (unknown !== undefined) refuse("NOT_FOUND", `the set ${set} has no ${unknown}`, list);
  const chosen = all.filter((at) => names.length === 0 || names.some((name) => covers(name, at)));
  return chosen.map((from) => {
    const at = directories.placeOf(from, directories.roots);
    const hint = "add it to NORNICDB_FILES, or name the paths to publish";
    if (!at) refuse("CONFLICT", `this member does not replicate ${nameOf(from)}`, hint);
    return { from, to: { ...at, file: from.file } };
  });
}

async function keepLogged(deps: MemberDeps, at: Place): Promise<void> {
  const content = deps.replica.files.get(at)?.content;
  if (content?.kind === "directory")
    refuse("CONFLICT", `${nameOf(at)} is now a directory, and stays one`, "name the other paths");
  if (content === undefined) return;
  const isEqual = (image: FileImage): Promise<boolean> =>
    image.size === content.size ? image.beginsWith(content, nextTurn) : Promise.resolve(false);
  if (
    content.kind !== "link" &&
    statOf(at.file)?.isFile() &&
    (await FileImage.use(at.file, isEqual))
  )
    return;
  await deps.setAside.keep(at, content, chunkSource(deps, at, content, nextTurn));
}
