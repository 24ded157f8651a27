import { cpSync, mkdirSync, readdirSync, renameSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { setAsideFilesDirectory } from "../../../../pkg/data-dir/layout.ts";
import { EXIT } from "../../../exit-codes.ts";
import type { Client, Json } from "../../client.ts";
import { Failure, usageError } from "../../failure.ts";
import type { Io } from "../../io.ts";
import { bytesText, type CommandResult, table, timeText } from "../../output.ts";
import { chownToDirectoryOwner } from "../../owner.ts";
import { list, show } from "../../response-fields.ts";
import { directoriesOf, type SettingsOptions, settingsFrom } from "../../settings.ts";
import { filesText } from "./status.ts";

/** A publication has up to 4 GiB. */
const PUBLISH_TIMEOUT_MS = 3_600_000;
const PROGRESS_MS = 1_000;

export async function listFiles(client: Client, isSetAside: boolean): Promise<CommandResult> {
  const body = await client.json("/admin/files/list");
  const files = list(isSetAside ? body.setAside : body.files);
  const sizeOf = ({ size }: Json): string => bytesText(Number(size));
  const rows = files.map((one) =>
    isSetAside
      ? [show(one.set), show(one.path), sizeOf(one), show(one.file)]
      : [show(one.path), show(one.kind), sizeOf(one), timeText(Number(one.mtimeMs))],
  );
  const header = isSetAside
    ? ["set", "path", "size", "kept as"]
    : ["path", "kind", "size", "modified"];
  const none = isSetAside ? "this member has set no file aside\n" : "no file is replicated yet\n";
  return {
    exit: EXIT.ok,
    json: { files },
    text: rows.length > 0 ? table([header, ...rows]) : none,
  };
}

export async function chooseCopy(client: Client, member: string): Promise<CommandResult> {
  await client.json("/admin/files/choose", { method: "POST", body: { member } });
  const text = `chose the copy of ${member}\nnext: nornicctl doctor\n`;
  return { exit: EXIT.ok, json: { member }, text };
}

export async function publishFiles(
  client: Client,
  io: Io,
  set: string,
  paths: readonly string[],
): Promise<CommandResult> {
  const options = { method: "POST", body: { set, paths }, timeoutMs: PUBLISH_TIMEOUT_MS } as const;
  const done = new AbortController();
  void showProgress(client, io, done.signal).catch(() => {});
  const body = await client.json("/admin/files/publish", options).finally(() => done.abort());
  const published = Array.isArray(body.published) ? body.published.map(show) : [];
  const text = `${published.map((one) => `published ${one}\n`).join("")}next: restart the application if it reads them only at its start\n`;
  return { exit: EXIT.ok, json: { published }, text };
}

async function showProgress(client: Client, io: Io, signal: AbortSignal): Promise<void> {
  for (;;) {
    await sleep(PROGRESS_MS, undefined, { signal });
    const status = await client.json("/admin/files");
    if (!signal.aborted) io.progress(filesText(status));
  }
}

interface Import {
  readonly directory: string;
  readonly paths: readonly string[];
  readonly options: SettingsOptions;
}

/** The node reads only its own directory, so the files become a set there. */
export async function importFiles(
  client: Client,
  io: Io,
  { directory, paths, options }: Import,
): Promise<CommandResult> {
  if (!statSync(directory, { throwIfNoEntry: false })?.isDirectory())
    throw usageError(`${directory} is not a directory`, "write one with nornicctl restore --files");
  if (readdirSync(directory).length === 0)
    throw usageError(`${directory} is empty`, "restore another position");
  await client.json("/admin/files");
  const directories = directoriesOf(settingsFrom(options, io));
  const sets = setAsideFilesDirectory(directories);
  const set = `import-${new Date().toISOString().replace(/[-:.]/g, "")}-published`;
  const stage = `${sets}.${set}`;
  try {
    io.progress(`copying ${directory}`);
    cpSync(directory, stage, { recursive: true, preserveTimestamps: true, verbatimSymlinks: true });
    mkdirSync(sets, { recursive: true, mode: 0o700 });
    renameSync(stage, join(sets, set));
    chownToDirectoryOwner(directories);
    return await publishFiles(client, io, set, paths);
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    throw error.withMessage(error.message.replace(`the set ${set}`, directory));
  } finally {
    for (const copy of [stage, join(sets, set)]) rmSync(copy, { recursive: true, force: true });
  }
}
