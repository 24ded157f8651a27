/** Reads a script in the language of `cypher-shell`. */
import { dirname, resolve } from "node:path";
import { inputError } from "../errors.ts";
import type { InputFile } from "../input-file.ts";
import { TRANSFER_LIMITS } from "../limits.ts";
import { CypherStatementSplitter, type ShellInput } from "./cypher-splitter.ts";
import { parameterMap, splitCommand, usedDatabase } from "./shell-commands.ts";

export interface ScriptStatement {
  readonly file: string;
  readonly line: number;
  readonly text: string;
  /** Without comments. */
  readonly oneLine: string;
}

export type ScriptStep =
  /** `isExplicit`: the statements stood between `:begin` and `:commit`. */
  | { readonly kind: "run"; readonly statements: ScriptStatement[]; readonly isExplicit: boolean }
  /** `text` is a map expression, or empty to clear the parameters. */
  | ({ readonly kind: "parameters" } & ScriptStatement);

export const SOURCE_DEPTH_MAX = 16;

export function* readCypherScript(
  input: InputFile,
  open: (path: string) => InputFile,
  warn: (message: string) => void,
): Generator<ScriptStep> {
  let database: string | undefined;
  let transaction: ScriptStatement[] | undefined;
  let begin = 0;
  for (const { kind, ...statement } of inputsOf(input, open, 0)) {
    const fail = (message: string, hint: string) =>
      inputError(statement.file, `line ${statement.line}: ${message}`, hint);
    const [name, argument] = kind === "command" ? splitCommand(statement.text) : ["", ""];
    if (kind === "statement") {
      if (transaction === undefined)
        yield { kind: "run", statements: [withBatchedCleanup(statement)], isExplicit: false };
      else transaction.push(statement);
    } else if (name === ":begin" && transaction === undefined)
      [transaction, begin] = [[], statement.line];
    else if ((name === ":commit" || name === ":rollback") && transaction !== undefined) {
      if (name === ":commit" && transaction.length > 0)
        yield { kind: "run", statements: transaction, isExplicit: true };
      transaction = undefined;
    } else if (/^:params?$/.test(name) && transaction === undefined) {
      const text = argument === "clear" ? "" : parameterMap(argument);
      if (text === undefined)
        throw fail("the parameter is malformed", "write :param {name: value}");
      yield { ...statement, kind: "parameters", text };
    } else if (name === ":exit") break;
    else if (name.toLowerCase() === ":use") {
      const named = usedDatabase(argument);
      if (named === "system") continue;
      database ??= named;
      if (named !== database)
        throw fail(
          `the script uses the databases ${database} and ${named}, and there is only one`,
          "split the script, or remove :use",
        );
      if (named !== "neo4j")
        warn(
          `${statement.file}: the statements for the database ${named} run in the only database`,
        );
    } else
      throw fail(
        `${name} is not supported here`,
        "use :begin, :commit, :rollback, :param, :source and :use",
      );
  }
  if (transaction !== undefined)
    throw inputError(input.path, `the :begin on line ${begin} has no :commit`, "add it");
}

/** Splits the last statement of a Memgraph dump, which changes every node, into transactions. */
function withBatchedCleanup(statement: ScriptStatement): ScriptStatement {
  const removal = "REMOVE u:__mg_vertex__, u.__mg_id__";
  if (statement.oneLine !== `MATCH (u) ${removal}`) return statement;
  return { ...statement, text: `MATCH (u:__mg_vertex__) CALL (u) { ${removal} } IN TRANSACTIONS` };
}

function* inputsOf(
  input: InputFile,
  open: (path: string) => InputFile,
  depth: number,
): Generator<ShellInput & ScriptStatement> {
  for (const one of splitScript(input)) {
    if (one.ambiguity) throw inputError(input.path, one.ambiguity.reason, one.ambiguity.hint);
    const [name, argument] = one.kind === "command" ? splitCommand(one.text) : ["", ""];
    if (name !== ":source") yield { ...one, file: input.path };
    else if (depth === SOURCE_DEPTH_MAX)
      throw inputError(
        input.path,
        `line ${one.line}: :source is nested too deeply`,
        "remove the cycle",
      );
    else yield* inputsOf(open(resolve(dirname(input.path), argument)), open, depth + 1);
  }
}

export function* splitScript(input: InputFile): Generator<ShellInput> {
  const splitter = new CypherStatementSplitter();
  for (const line of input.lines()) {
    yield* splitter.push(line.endsWith("\r") ? line.slice(0, -1) : line);
    const { line: begin, chars } = splitter.pending;
    if (chars <= TRANSFER_LIMITS.recordCharsMax) continue;
    const message = `the statement on line ${begin} has more than ${TRANSFER_LIMITS.recordCharsMax} characters`;
    throw inputError(input.path, message, "split it, or close its quote");
  }
  yield* splitter.end();
}
