import { type Command, isDdl, parseStatements, type WriteCommand } from "../../sql/index.ts";
import { sqlTokensMax, TOKENS_MAX } from "../token-limit.ts";
import { SQL_LIMITS } from "./limits.ts";
import type { SqlAction, SqlStatement } from "./protocol.ts";

export const isDml = (command: Command): command is WriteCommand =>
  command.kind === "insert" || command.kind === "update" || command.kind === "delete";

const OTHER_WRITES: readonly Command["kind"][] = ["call", "notify", "copy-in"];

export const parseCommands = (text: string): readonly Command[] =>
  parseStatements(text, { tokensMax: sqlTokensMax(text.length) }).map(({ command }) => command);

/** Classifies the commands of a query string, without consulting the catalog. */
export const toStatements = (commands: readonly Command[], text: string): readonly SqlStatement[] =>
  commands.map((command, place) => {
    return { action: actionOf(command), text, place, types: [], columns: null, parameters: [] };
  });

function actionOf(command: Command): SqlAction {
  if (command.kind === "lock-table")
    return { kind: command.kind, mode: command.mode, noWait: command.noWait };
  if (!isDml(command) && !isDdl(command) && !OTHER_WRITES.includes(command.kind)) {
    const { select: _, ...rest } = { select: undefined, ...command };
    return rest as SqlAction;
  }
  const isCall = command.kind === "call";
  return {
    kind: "write",
    what: command.kind,
    needsWriteAccess: isCall ? command.needsWriteAccess : command.kind !== "notify",
    returnsRows: isCall || (isDml(command) && command.returning !== null),
  } as SqlAction;
}

/** A cache of values derived from a query string. The oldest entry is evicted first. */
export class StatementCache<T> {
  readonly #entries = new Map<string, T>();
  /** The total length of the keys, which bounds the tokens of all cached syntax trees. */
  #chars = 0;

  get(key: string): T | undefined {
    return this.#entries.get(key);
  }

  /** Long query strings are not cached: they are rarely repeated. */
  set(key: string, value: T): void {
    if (key.length > SQL_LIMITS.cachedCharsMax) return;
    if (!this.#entries.has(key)) this.#chars += key.length;
    this.#entries.set(key, value);
    for (const oldest of this.#entries.keys()) {
      if (this.#entries.size <= SQL_LIMITS.statementsKept && this.#chars <= TOKENS_MAX) return;
      this.#entries.delete(oldest);
      this.#chars -= oldest.length;
    }
  }

  clear(): void {
    this.#entries.clear();
    this.#chars = 0;
  }
}
