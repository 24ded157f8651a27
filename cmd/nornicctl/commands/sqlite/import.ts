import { randomBytes } from "node:crypto";
import { createReadStream, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { copyForImport } from "../../../../pkg/wiring/sqlite/node/import-source.ts";
import { EXIT } from "../../../exit-codes.ts";
import { type Client, type Json, SLOW_REQUEST_TIMEOUT_MS } from "../../client.ts";
import { Failure, usageError } from "../../failure.ts";
import { requireNamedDatabase } from "../../hrana-client.ts";
import type { Io } from "../../io.ts";
import { bytesText, type CommandResult, table } from "../../output.ts";
import { show } from "../../response-fields.ts";

/** Longer than a failover, and than the restart of a member. */
const RETRY_MS = 60_000;
const RETRY_PAUSE_MS = 250;
const AFTER_REFUSAL =
  "remove that cause, and import again; if the application keeps writing, stop its clients from the export to the import";

export interface ImportOptions {
  readonly yes?: boolean | undefined;
  readonly ifUnchangedSince?: number | undefined;
}

export async function requireSqlite(client: Client): Promise<void> {
  const discovery = await client.json("/");
  requireNamedDatabase(client, discovery);
  if ("hrana" in discovery) return;
  throw usageError(
    `${client.endpoint} is not a SQLite node`,
    "for a graph, use nornicctl import or export",
  );
}

export async function sqliteImport(
  file: string,
  { yes, ifUnchangedSince: since }: ImportOptions,
  client: Client,
  io: Io,
): Promise<CommandResult> {
  if (!yes && io.terminal === undefined)
    throw usageError("nothing was imported: an import replaces the whole database", "add --yes");
  await requireSqlite(client);
  const directory = mkdtempSync(join(tmpdir(), "nornic-import-"));
  const remove = (): void => rmSync(directory, { recursive: true, force: true });
  try {
    const copy = join(directory, "copy.db");
    io.progress(`checking ${file}`);
    const tables = copyForImport(file, copy);
    const bytes = statSync(copy).size;
    const { chunkBytes } = await post(client, "imports", { bytes });
    const question = `Replace the whole database of ${client.endpoint} by ${file} (${tables} tables, ${bytesText(bytes)})? [y/N] `;
    if (!yes && !(await confirms(io, question)))
      throw new Failure(EXIT.failed, "CANCELLED", "nothing was imported", "answer y, or add --yes");
    const { position, previous } = await upload(
      { client, io, copy, bytes, since },
      Number(chunkBytes),
    );
    const warning = `${file} has no tables, so the database is now empty; to undo that, import ${show(previous)}`;
    const json = { file, tables, position, previous, ...(tables === 0 && { warning }) };
    return {
      exit: EXIT.ok,
      json,
      text: table(Object.entries(json).map(([name, value]) => [name, show(value)])),
    };
  } finally {
    remove();
  }
}

interface Upload {
  readonly client: Client;
  readonly io: Io;
  readonly copy: string;
  readonly bytes: number;
  readonly since: number | undefined;
}

async function upload(
  { client, io, copy, bytes, since }: Upload,
  chunkBytes: number,
): Promise<Json> {
  const at = `imports/${randomBytes(12).toString("hex")}`;
  let chunks = 0;
  let isInstalling = false;
  try {
    for await (const chunk of createReadStream(copy, { highWaterMark: chunkBytes })) {
      io.progress(`sent ${bytesText(chunks * chunkBytes)} of ${bytesText(bytes)}`);
      await post(client, `${at}/chunks`, { number: chunks, data: chunk.toString("base64") });
      chunks += 1;
    }
    io.progress("installing; writes wait");
    isInstalling = true;
    return await post(client, `${at}/install`, { chunks, since });
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    if (isInstalling && mayPass(error))
      throw error.withMessage(`the import may or may not have been installed: ${error.message}`);
    await client.json(`/admin/sqlite/${at}/cancel`, { method: "POST", body: {} }).catch(() => {});
    throw isInstalling ? error : error.withMessage(`the database is unchanged: ${error.message}`);
  }
}

/** Every step is idempotent, so it is repeated across a failover, on any of the endpoints. */
async function post(client: Client, path: string, body: Json): Promise<Json> {
  let deadlineMs: number | undefined;
  for (;;) {
    try {
      const timeoutMs = SLOW_REQUEST_TIMEOUT_MS;
      return await client.json(`/admin/sqlite/${path}`, { method: "POST", body, timeoutMs });
    } catch (error) {
      deadlineMs ??= performance.now() + RETRY_MS;
      if (error instanceof Failure && error.code === "CONFLICT")
        throw new Failure(error.exit, error.code, error.message, AFTER_REFUSAL, { cause: error });
      if (!(error instanceof Failure && mayPass(error)) || performance.now() > deadlineMs)
        throw error;
      client.useNextEndpoint();
    }
    await sleep(RETRY_PAUSE_MS);
  }
}

function mayPass({ exit, code }: Failure): boolean {
  return exit === EXIT.tryAgain || exit === EXIT.unreachable || code === "COMMIT_UNKNOWN";
}

async function confirms(io: Io, question: string): Promise<boolean> {
  if (io.terminal === undefined) return false;
  io.err("");
  const lines = createInterface(io.terminal);
  try {
    return /^y(es)?$/i.test((await lines.question(question)).trim());
  } finally {
    lines.close();
  }
}
