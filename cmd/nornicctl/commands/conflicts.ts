import { type NodeSummary, summaryText } from "../../../pkg/base/caption.ts";
import { findRoundedInteger, stringifyJson } from "../../../pkg/base/index.ts";
import { printable } from "../../../pkg/base/printable.ts";
import { sh } from "../../../pkg/base/shell.ts";
import type { Client, Json } from "../client.ts";
import { type Failure, usageError } from "../failure.ts";
import { type CommandResult, table } from "../output.ts";
import { list, object, responseResult, show, unexpected } from "../response-fields.ts";

const HEAD = ["id", "entity", "field", "kind", "winner", "losers", "current"];

export interface ListOptions {
  readonly ended?: boolean | undefined;
  readonly after?: string | undefined;
  readonly limit?: number | undefined;
}

/** Lists conflicts between concurrent writes of different regions, as seen by this node. */
export async function conflictList(client: Client, options: ListOptions): Promise<CommandResult> {
  const { ended, after, limit } = options;
  const state = ended ? "ended" : "open";
  const body = await client.admin("list conflicts", { state, after, limit });
  if (!Array.isArray(body.conflicts)) throw unexpected(client, "/admin/conflicts");
  const conflicts = list(body.conflicts);
  const more = body.after === undefined ? "" : `next page: ${sh`--after ${String(body.after)}`}\n`;
  const nothing = ended ? "no recently resolved conflicts\n" : "no conflicts\n";
  const hasCurrent = conflicts.some(({ current }) => current !== undefined);
  const rows = [HEAD, ...conflicts.map(row)].map((cells) =>
    cells.slice(0, hasCurrent ? undefined : -1),
  );
  const text = (conflicts.length === 0 ? nothing : table(rows)) + more;
  return responseResult(client, body, text);
}

function row(conflict: Json): readonly string[] {
  const { id, field, kind, winner, losers, current } = conflict;
  const others = list(losers).map((loser) => versionSummary(loser));
  return [
    show(id),
    entityText(conflict),
    show(field),
    show(kind),
    versionSummary(object(winner)),
    others.join(", "),
    current === undefined ? "-" : valueSummary(object(current)),
  ];
}

/** A schema object has only its key. */
function entityText({ key, entity, other }: Json): string {
  const names = [entity, other].flatMap((one) => (one ? summaryText(one as NodeSummary) : []));
  return printable(`${show(key)} ${names.join(" and ")}`.trimEnd());
}

const versionSummary = (one: Json): string => `${show(one.origin)} ${valueSummary(one)}`;

/** A value too long for a table row is replaced by a reference to `conflicts show`. */
function valueSummary({ value }: Json): string {
  const text = value === undefined ? "(deleted)" : stringifyJson(value);
  return text.length > 40 ? "(see show)" : text;
}

export async function conflictShow(client: Client, id: string): Promise<CommandResult> {
  const body = await client.admin("show conflict", { id });
  if (typeof body.id !== "string") throw unexpected(client, "/admin/conflicts");
  const { how, endedBy } = body;
  const open = body.superseded ? "open; a later write has replaced these versions" : "open";
  const fields = [
    ["id", show(body.id)],
    ["entity", entityText(body)],
    ["field", show(body.field)],
    ["kind", show(body.kind)],
    ...(body.current === undefined ? [] : [["current", valueText(object(body.current))]]),
    ["state", how === undefined ? open : `${show(how)} by ${writeId(object(endedBy))}`],
  ];
  const versions = [
    ["", "by", "clock", "value"],
    ["winner", ...version(object(body.winner))],
    ...list(body.losers).map((loser) => ["loser", ...version(loser)]),
  ];
  return responseResult(client, body, `${table(fields)}\n${table(versions)}`);
}

const version = (one: Json): readonly string[] => [writeId(one), show(one.clock), valueText(one)];

const valueText = ({ value }: Json): string =>
  value === undefined ? "deleted" : stringifyJson(value);

/** Formats a write's id as `region:sequence`, the syntax that the `--loser` option accepts. */
function writeId({ origin, seq }: Json): string {
  return `${show(origin)}:${show(seq)}`;
}

export interface ResolveOptions {
  readonly keep?: string | undefined;
  readonly loser?: string | undefined;
  readonly value?: string | undefined;
  readonly entity?: boolean | undefined;
}

/** The resolution causally follows all conflicting writes, so it wins in every region. */
export async function conflictResolve(
  client: Client,
  id: string,
  options: ResolveOptions,
): Promise<CommandResult> {
  const scope = options.entity ? { entity: true } : {};
  const body = await client.admin("resolve conflict", { id, ...choiceOf(options), ...scope });
  const effect = body.changed === false ? `; the data is unchanged${adviceFor(id)}` : "";
  const text = `resolved at index ${show(object(body.receipt).index)}${effect}\n`;
  return responseResult(client, body, text);
}

function adviceFor(id: string): string {
  const hasNoSide = /\/(?:merge|consumed(?::.*)?)\/[^/]+$/s.test(id);
  return hasNoSide ? ": both writes took effect, so correct it yourself if necessary" : "";
}

function choiceOf({ keep, loser, value }: ResolveOptions): Json {
  const given = [keep, loser, value].filter((one) => one !== undefined).length;
  if (given !== 1)
    throw invalidChoice(
      "specify exactly one of --keep winner, --keep loser, --keep current, --loser REGION:NUMBER or --value JSON",
    );
  if (loser !== undefined) {
    const [, origin, seq] = /^(.+):(\d{1,15})$/.exec(loser) ?? [];
    if (origin === undefined)
      throw invalidChoice(`${sh`--loser ${loser}`}: expected REGION:NUMBER, such as eu:2`);
    return { keep: "loser", origin, seq: Number(seq) };
  }
  if (keep !== undefined) {
    if (!["winner", "loser", "current"].includes(keep))
      throw invalidChoice(
        `${sh`--keep ${keep}`}: expected winner, loser or current; to choose one of several losers use --loser REGION:NUMBER`,
      );
    return { keep };
  }
  const rounded = findRoundedInteger(value as string);
  if (rounded !== undefined)
    throw invalidChoice(`--value: the number ${rounded} would be rounded; write it as a string`);
  try {
    return { value: JSON.parse(value as string) as unknown };
  } catch (cause) {
    throw invalidChoice(`${sh`--value ${value as string}`}: not JSON; write 12 or '"text"'`, cause);
  }
}

function invalidChoice(message: string, cause?: unknown): Failure {
  const next = "nornicctl conflicts show ID lists the conflicting versions";
  return usageError(message, next, { cause });
}
