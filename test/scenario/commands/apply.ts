import { CommandType, type Command as Write } from "../../../pkg/replication/index.ts";
import type { Command } from "../command.ts";
import type { ScenarioContext } from "../context.ts";
import { checkBounds, startTimer, toBounds } from "../duration-bounds.ts";
import { program } from "../program.ts";

export const apply: Command = {
  usage:
    "apply NAME,… [count=N] [data=none] [id=ID] [bytes=N] [timeout_ms=N] [min_rate=N]: writes concurrently to each embedded replicator",
  async run(context, args) {
    const names = args.list(0, "the names");
    const count = args.number("count", 1);
    const isEmpty = args.text("data") === "none";
    const value = "x".repeat(args.number("bytes", 1));
    const timeoutMs = args.number("timeout_ms", 60_000);
    const bounds = toBounds(args);
    const fixed = args.text("id");
    args.finish();
    const make = (): Write =>
      isEmpty
        ? { type: CommandType.unknown, data: new Uint8Array() }
        : program.encodeOperations([
            { op: "put_node", id: fixed ?? context.nextId(), properties: { value } },
          ]);
    const stopTimer = startTimer();
    const outcomes = await Promise.all(
      names.flatMap((name) =>
        Array.from({ length: count }, () => applyOne(context, name, make, timeoutMs)),
      ),
    );
    const duration = stopTimer();
    const kinds = [...new Set(outcomes)].sort();
    return [
      ...kinds.map((kind) => `${outcomes.filter((outcome) => outcome === kind).length} ${kind}`),
      ...checkBounds({ ...duration, count: outcomes.length }, bounds),
    ].join(", ");
  },
};

async function applyOne(
  context: ScenarioContext,
  name: string,
  make: () => Write,
  timeoutMs: number,
) {
  try {
    const { durability } = await context.library(name).apply(make(), { timeoutMs });
    return `acknowledged (${durability})`;
  } catch (error) {
    if (!(error instanceof program.ReplicationError)) throw error;
    return `refused ${error.code} ${error.outcome}`;
  }
}
