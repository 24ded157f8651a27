import { printable } from "../../../pkg/base/printable.ts";
import type { Client, Json } from "../client.ts";
import { type CommandResult, table } from "../output.ts";
import { pathSegment } from "../path-segment.ts";
import { list, responseResult, show, unexpected } from "../response-fields.ts";

const PATH = "/admin/transactions";
const HEAD = ["id", "protocol", "user", "state", "since", "waits for", "statement"];
const STATEMENT_CHARS_MAX = 80;

/** Lists the transactions of all nodes, and names those that did not respond. */
export async function transactionList(client: Client, withIdle: boolean): Promise<CommandResult> {
  const body = await client.json(PATH);
  if (!Array.isArray(body.transactions)) throw unexpected(client, PATH);
  const transactions = list(body.transactions).filter(({ state }) => withIdle || state !== "idle");
  const unavailable = list(body.unavailable);
  const rows =
    transactions.length === 0 ? "no transactions\n" : table([HEAD, ...transactions.map(row)]);
  const warnings = unavailable.map(
    ({ node, reason }) => `${printable(`not listed: ${show(node)} (${show(reason)})`)}\n`,
  );
  return responseResult(client, { transactions, unavailable }, rows + warnings.join(""));
}

function row(one: Json): readonly string[] {
  const blockers = Array.isArray(one.blocked_by) ? one.blocked_by.join(", ") : "";
  const text = String(one.statement).replace(/\s+/g, " ").trim();
  return [
    show(one.id),
    show(one.protocol),
    show(one.user),
    one.waiting === true ? "waiting" : show(one.state),
    show(one.transaction_started_at ?? one.state_changed_at),
    blockers || "-",
    text.length > STATEMENT_CHARS_MAX ? `${text.slice(0, STATEMENT_CHARS_MAX - 1)}…` : text,
  ].map((cell) => printable(cell));
}

export async function signalTransaction(
  client: Client,
  id: string,
  action: "cancel" | "terminate",
): Promise<CommandResult> {
  const path = `${PATH}/${pathSegment(id)}/${action}`;
  const body = await client.json(path, { method: "POST", body: {} });
  const text = `${action === "cancel" ? "canceled" : "terminated"} ${id}\n`;
  return responseResult(client, body, text);
}
