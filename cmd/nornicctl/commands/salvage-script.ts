import { printableLines } from "../../../pkg/base/printable.ts";
import { sh } from "../../../pkg/base/shell.ts";
import { EXIT } from "../../exit-codes.ts";
import type { Client, Json } from "../client.ts";
import { Failure } from "../failure.ts";
import type { Io } from "../io.ts";
import type { CommandResult } from "../output.ts";
import { list, show } from "../response-fields.ts";
import { stateText } from "./salvage.ts";

const HEADER = `-- These writes ran on other data. Review each one before you run it:
-- * A rowid or another value that the application had read may now belong to another row.
-- * A client may have repeated the write after the failover.
-- * Time and random functions, last_insert_rowid() and defaults are evaluated again.
`;

/** Writes a salvage file's SQL to standard output; exit 2 if the script lacks a write. */
export async function salvageScript(client: Client, id: string, io: Io): Promise<CommandResult> {
  const write = async (text: string): Promise<void> =>
    io.outBytes ? io.outBytes(Buffer.from(text)) : io.out(printableLines(text));
  let page = await client.admin("show salvage", { id });
  requireSql(page, id);
  await write(HEADER);
  const requests = new Set<unknown>();
  const incomplete: unknown[] = [];
  for (;;) {
    for (const entry of list(page.entries)) {
      const { index, at, request_id: request, sql, rejected } = entry;
      const title = `\n-- entry ${show(index)}, ${show(at)}, request ${show(request || null)}`;
      if (rejected === true || requests.has(request)) {
        await write(`${title}: had no effect\n`);
        continue;
      }
      if (request) requests.add(request);
      if (entry.incomplete === true) incomplete.push(index);
      await write(`${title}\n${sql}\n`);
    }
    if (typeof page.after !== "number") break;
    page = await client.admin("show salvage", { id, after: page.after });
  }
  const described = `the script has only comments for these entries: ${incomplete.join(", ")}\n`;
  const gaps = stateText(page) + (incomplete.length > 0 ? described : "");
  return {
    exit: gaps === "" ? EXIT.ok : EXIT.problemFound,
    json: { id, incomplete, state: page.state },
    text: `${gaps}next: review the script, run it with nornicctl sql -f FILE or in your application, then: ${sh`nornicctl salvage discard ${id}`}\n`,
    toStderr: true,
  };
}

function requireSql({ recovery }: Json, id: string): void {
  if (recovery === "script") return;
  const [cause, next] =
    recovery === undefined
      ? ["the node runs a release without salvage scripts", "upgrade the node; it keeps the file"]
      : ["only the writes of a SQLite file form a script", sh`nornicctl salvage show ${id}`];
  throw new Failure(EXIT.failed, "CONFLICT", cause, next);
}
