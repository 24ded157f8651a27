import { sh } from "../../../pkg/base/shell.ts";
import type { Client, Json } from "../client.ts";
import { type CommandResult, table } from "../output.ts";
import { list, object, responseResult, show } from "../response-fields.ts";

export interface SourceOptions {
  readonly from?: string;
  readonly yes?: boolean;
}

/** Shows what each side of a fork would lose. With `yes`, this region copies the other one. */
export async function regionRejoin(client: Client, options: SourceOptions): Promise<CommandResult> {
  const result = await client.admin("rejoin region", { from: options.from, confirm: options.yes });
  const region = show(result.region);
  const from = show(result.from);
  const sides = table([
    [`only in ${region}`, changesText(result.here)],
    [`only in ${from}`, changesText(result.there)],
  ]);
  const next = result.started
    ? `region ${region} is copying ${from}, and accepts writes when it is done\n` +
      "its old data is kept on its leader: nornicctl set-aside list\n"
    : "nothing was changed\n" +
      `next: to discard what only ${region} has: ${sh`nornicctl region rejoin --from ${from} --yes`}\n` +
      `  to discard what only ${from} has, in ${from}: ${sh`nornicctl region rejoin --from ${region} --yes`}\n`;
  return responseResult(client, result, sides + next);
}

/** Lists the entities that differ from another region's. With `yes`, takes that region's copies. */
export async function regionRepair(client: Client, options: SourceOptions): Promise<CommandResult> {
  const result = await client.admin("repair region", { from: options.from, confirm: options.yes });
  const from = show(result.from);
  const remain = list(result.differences).length > 0;
  const next = options.yes
    ? `some entities are being written, or are corrupt in ${from}; next: repeat the command\n`
    : `nothing was changed; next: to take the copies of ${from}, repeat with --yes\n`;
  const text =
    differencesText(result) + (remain ? next : `no entity differs from region ${from}\n`);
  return responseResult(client, result, text, !remain);
}

/** Formats the part of a verification report that compares regions. */
export function regionsText(report: unknown): string {
  const { reason, regions } = object(report);
  if (reason !== undefined) return `regions: not compared: ${show(reason)}\n`;
  return list(regions).map(comparisonText).join("");
}

function comparisonText(comparison: Json): string {
  const { region, result, reason, compared, skipped, differences, repaired } = comparison;
  const isDecided = result === "equal" || result === "different";
  const afterRepairs = list(repaired).length > 0 ? " after repairs" : "";
  const outcome = isDecided ? result + afterRepairs : "not compared";
  const detail = reason ?? `${show(compared)} entities compared, ${show(skipped)} in transit`;
  const next = "next: in the region whose copies are wrong, nornicctl region repair --from OTHER\n";
  return `region ${show(region)}: ${outcome}: ${show(detail)}\n${differencesText(comparison)}${list(differences).length > 0 ? next : ""}`;
}

function differencesText({ repaired, differences }: Json): string {
  const rowsOf = (items: unknown, state: string): string[][] =>
    list(items).map(({ key, kind }) => [show(key), show(kind).replaceAll("_", " "), state]);
  const rows = [...rowsOf(repaired, "repaired"), ...rowsOf(differences, "not repaired")];
  return rows.length === 0 ? "" : table(rows);
}

export function changesText(ranges: unknown): string {
  const texts = list(ranges).map(({ origin, first, last }) => {
    const count = Number(last) - Number(first) + 1;
    const numbers = count === 1 ? show(first) : `${show(first)} to ${show(last)}`;
    return `${count} ${count === 1 ? "write" : "writes"} made in ${show(origin)} (${numbers})`;
  });
  return texts.join(", ") || "nothing";
}
