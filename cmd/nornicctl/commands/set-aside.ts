import { createReadStream, createWriteStream, openSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import type { LoadedConfig } from "../../../pkg/config/index.ts";
import { IDENTITY_FILE } from "../../../pkg/data-dir/identity.ts";
import type { DataDirectories } from "../../../pkg/data-dir/layout.ts";
import { pendingRejoin } from "../../../pkg/data-dir/rejoin.ts";
import {
  boundProblem,
  filesUnder,
  listSetAside,
  type SetAsideItem,
} from "../../../pkg/replication/set-aside/index.ts";
import { decodeSnapshot } from "../../../pkg/replication/snapshot/container.ts";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.ts";
import { decodeImage } from "../../../pkg/state-machine/snapshot-codec.ts";
import { EXIT } from "../../exit-codes.ts";
import { Failure, usageError } from "../failure.ts";
import { bytesText, type CommandResult, table, timeText } from "../output.ts";
import { directoriesOf } from "../settings.ts";

const CONTENTS: Readonly<Record<SetAsideItem["kind"], string>> = {
  repair: "replaced by a repair",
  corrupt: "corrupt, and rebuilt",
  rejoin: "replaced by a rejoin",
  restore: "replaced by a restore",
  import: "replaced by an import",
  cut: "cut from the log",
};

/** @throws Failure `NO_DATA` unless a node has run on the configured directories */
export function nodeDirectories(loaded: LoadedConfig): DataDirectories {
  const directories = directoriesOf(loaded);
  const path = join(directories.replicationDir, IDENTITY_FILE);
  if (statSync(path, { throwIfNoEntry: false }) !== undefined) return directories;
  const next = "run the command on the node, with its --config FILE or --data-dir FOLDER";
  throw new Failure(EXIT.failed, "NO_DATA", `${path} does not exist`, next);
}

/** Lists a running or stopped node's set-aside data; exit 2 if it has reached its bound. */
export function setAsideList(loaded: LoadedConfig): CommandResult {
  const directories = nodeDirectories(loaded);
  const fileSystem = nodeFileSystem();
  const items = listSetAside(fileSystem, directories).map((item) => ({
    ...item,
    at: Math.floor(statSync(item.paths[0] as string).mtimeMs),
  }));
  const salvageFiles = filesUnder(fileSystem, join(directories.replicationDir, "salvage")).filter(
    (path) => path.endsWith(".salvage"),
  ).length;
  const bound = boundProblem(items, loaded.config.setAsideMaxBytes) ?? null;
  const rows = items.flatMap(({ name, kind, at, bytes, paths: [first = "", ...more] }) => [
    [name, CONTENTS[kind], timeText(at), bytesText(bytes), first],
    ...more.map((path) => ["", "", "", "", path]),
  ]);
  const text = [
    rows.length === 0
      ? "nothing is set aside\n"
      : table([["name", "content", "modified", "size", "path"], ...rows]),
    salvageFiles === 0 ? "" : `salvage files: ${salvageFiles}; see nornicctl salvage list\n`,
    bound === null ? "" : `no repair can start: ${bound}\nnext: nornicctl set-aside discard NAME\n`,
  ];
  return {
    exit: bound === null ? EXIT.ok : EXIT.problemFound,
    json: { items, salvage_files: salvageFiles, bound },
    text: text.join(""),
  };
}

/** Deletes the named items, or none if a name is unknown. */
export function setAsideDiscard(loaded: LoadedConfig, names: readonly string[]): CommandResult {
  const directories = nodeDirectories(loaded);
  const fileSystem = nodeFileSystem();
  const all = listSetAside(fileSystem, directories);
  const items = [...new Set(names)].map((name) => itemNamed(all, name));
  for (const { kind, paths } of items) {
    if (kind !== "rejoin") continue;
    if (pendingRejoin(directories, fileSystem) === "interrupted") {
      const cause = "nothing was discarded: a rejoin is still moving this node's data";
      throw new Failure(EXIT.failed, "CONFLICT", cause, "complete it: nornicctl rejoin --yes");
    }
    // An operator may be running a node on the set-aside directory.
    const locks = paths.map((path) => join(path, "LOCK")).filter((path) => fileSystem.exists(path));
    for (const path of locks) fileSystem.lock(path).release();
  }
  for (const path of items.flatMap(({ paths }) => paths)) rmSync(path, { recursive: true });
  return {
    exit: EXIT.ok,
    json: { discarded: items },
    text: items.map(({ name, bytes }) => `discarded ${name}, ${bytesText(bytes)}\n`).join(""),
  };
}

/** Writes the state that a repair replaced to a new file, in its state machine's own format. */
export async function setAsideExtract(
  loaded: LoadedConfig,
  name: string,
  file: string,
): Promise<CommandResult> {
  const [path = ""] = itemNamed(
    listSetAside(nodeFileSystem(), nodeDirectories(loaded)),
    name,
  ).paths;
  if (!path.endsWith(".snapshot"))
    throw usageError(`${name} is not a snapshot`, `open ${path} directly`);
  const { format, chunks } = await stateOf(path);
  const fd = openSync(file, "wx", 0o600);
  await pipeline(chunks, createWriteStream(file, { fd })).catch((error: unknown) => {
    rmSync(file);
    throw error;
  });
  return { exit: EXIT.ok, json: { file, format }, text: `${file}: ${format}\n` };
}

async function stateOf(path: string): Promise<{
  readonly format: string;
  readonly chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}> {
  const { manifest, chunks } = await decodeSnapshot(createReadStream(path));
  if (manifest.storage.endsWith("sqlite")) return { format: "a SQLite database", chunks: chunks() };
  // The snapshot of `defineStateMachine` is a container again; any other body fails to decode.
  const image = await decodeImage(chunks()).catch(() => undefined);
  if (image !== undefined)
    return { format: "the state, for deserialize() of node:v8", chunks: image.body.slice(-1) };
  const again = await decodeSnapshot(createReadStream(path));
  return { format: "the output of the state machine's snapshot()", chunks: again.chunks() };
}

function itemNamed(items: readonly SetAsideItem[], name: string): SetAsideItem {
  const item = items.find((one) => one.name === name);
  if (item !== undefined) return item;
  const cause = `nothing was changed: no set-aside data is named ${JSON.stringify(name)}`;
  throw new Failure(EXIT.failed, "NOT_FOUND", cause, "nornicctl set-aside list");
}
