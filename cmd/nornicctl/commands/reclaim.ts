import type { Client } from "../client.ts";
import { bytesText, type CommandResult } from "../output.ts";
import { responseResult } from "../response-fields.ts";

/** Returns the free space in the contacted node's files to the file system. */
export async function reclaim(client: Client): Promise<CommandResult> {
  const result = await client.admin("reclaim space");
  const before = bytesText(Number(result.before_bytes));
  const after = bytesText(Number(result.after_bytes));
  return responseResult(client, result, `this node's files: ${before} before, ${after} now\n`);
}
