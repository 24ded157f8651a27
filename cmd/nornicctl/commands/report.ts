import { writeFileSync } from "node:fs";
import os from "node:os";
import { buffer } from "node:stream/consumers";
import { VERSION } from "../../../pkg/base/version.ts";
import { EXIT } from "../../exit-codes.ts";
import type { Client, Json } from "../client.ts";
import { runChecks } from "../doctor/checks.ts";
import { toFailure } from "../failure.ts";
import type { Io } from "../io.ts";
import { bytesText, type CommandResult } from "../output.ts";
import type { SettingsOptions } from "../settings.ts";
import { configShow } from "./config.ts";

/** Diagnostic endpoints. None of them returns user data. */
const PAGES = [
  "/health",
  "/cluster/status",
  "/admin/accounts",
  "/admin/history",
  "/admin/replication/lag",
  "/admin/raft/state",
  "/admin/wal/position",
  "/admin/verify",
  "/admin/upgrade",
  "/admin/region",
] as const;

/**
 * Collects the diagnostics for a bug report in one file (rule NC-51). An unavailable part is
 * recorded with its error, so the report also works while the node is down.
 */
export async function report(
  client: Client,
  options: SettingsOptions & { readonly file?: string | undefined },
  io: Io,
): Promise<CommandResult> {
  const at = new Date().toISOString();
  const file = options.file ?? `nornic-report-${at.slice(0, 19).replaceAll(":", "-")}.json`;
  const pages: Record<string, unknown> = {};
  for (const page of PAGES) {
    io.progress(`fetching ${page}`);
    pages[page] = await orUnavailable(() => client.json(page, { alsoOk: [503] }));
  }
  const contents = redactQuoted({
    at,
    version: VERSION,
    machine: machine(),
    endpoint: client.endpoint,
    pages,
    settings: await orUnavailable(() => configShow({ ...options, origin: true }, io).json),
    doctor: await orUnavailable(async () => {
      const { findings } = await runChecks(options, io);
      return { ok: findings.every(({ status }) => status !== "fail"), findings };
    }),
  });
  const metrics = await orUnavailable(() => metricsOf(client));
  const text = `${JSON.stringify({ ...contents, metrics }, null, 2)}\n`;
  writeFileSync(file, text, { mode: 0o600, flag: "wx" });
  const missing = PAGES.filter((page) => "unavailable" in Object(pages[page]));
  const more = missing.length === 0 ? "" : `; unavailable: ${missing.join(", ")}`;
  return {
    exit: EXIT.ok,
    json: { file, bytes: text.length, missing },
    text: `${file}: ${bytesText(text.length)}${more}\nIt contains no secrets and no user data. Review it, then send it with the node's log.\n`,
  };
}

function machine(): Json {
  return {
    node: process.version,
    platform: `${os.platform()} ${os.release()} ${os.arch()}`,
    processors: os.availableParallelism(),
    memoryBytes: os.totalmem(),
    freeMemoryBytes: os.freemem(),
    load: os.loadavg(),
  };
}

async function orUnavailable<T>(get: () => T | Promise<T>): Promise<T | Json> {
  try {
    return await get();
  } catch (error) {
    const { code, message } = toFailure(error);
    return { unavailable: `${code}: ${message}` };
  }
}

async function metricsOf(client: Client): Promise<readonly string[]> {
  const lines = (await buffer(await client.bytes("/metrics"))).toString("utf8").split("\n");
  return lines.filter((line) => /^[a-z_]+[{ ]/.test(line));
}

/** Redacts quoted strings, because corruption messages quote the ids of user data. */
function redactQuoted(value: unknown): Json {
  return JSON.parse(JSON.stringify(value), (_key, part: unknown) =>
    typeof part === "string" ? part.replace(/"(?:[^"\\]|\\.)*"?/g, '"…"') : part,
  ) as Json;
}
