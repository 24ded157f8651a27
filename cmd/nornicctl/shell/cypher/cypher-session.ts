import type { Plan, ProfiledPlan, ResultSummary } from "neo4j-driver";
import { printableLines } from "../../../../pkg/base/printable.ts";
import {
  CypherStatementSplitter,
  type ShellInput,
} from "../../../../pkg/database/transfer/script/cypher-splitter.ts";
import {
  parameterArgument,
  parameterMap,
  SCHEMA_STATEMENTS,
  splitCommand,
  usedDatabase,
  withAliases,
} from "../../../../pkg/database/transfer/script/shell-commands.ts";
import { usageError } from "../../failure.ts";
import type { Io } from "../../io.ts";
import { table } from "../../output.ts";
import { ShellSession, unknownCommand } from "../commands.ts";
import { scriptLines } from "../input-encoding.ts";
import { FORMATS, type Format, printerOf } from "../printers.ts";
import { TableRenderer } from "../table.ts";
import { nameText, valueText } from "../values.ts";
import type { BoltConnection } from "./bolt-connection.ts";
import type { Names } from "./completion.ts";
import { parseParameter } from "./parameters.ts";

/** Output is buffered up to this size. */
const OUTPUT_BUFFER_CHARS = 65_536;

interface ShellCommand {
  readonly usage: string;
  readonly help: string;
  /** @returns the text to print */
  readonly run: (argument: string) => Promise<string> | string;
}

export class CypherSession extends ShellSession<ShellInput, CypherStatementSplitter> {
  readonly #connection: BoltConnection;
  readonly #io: Io;
  readonly #parameters = new Map<string, unknown>();
  readonly #csvFormat: Format;
  #format: Format;

  constructor(connection: BoltConnection, format: Format, io: Io) {
    super();
    this.#csvFormat = format === "spreadsheet" ? format : "csv";
    this.#connection = connection;
    this.#format = format;
    this.#io = io;
  }

  protected newSplitter(): CypherStatementSplitter {
    return new CypherStatementSplitter();
  }

  split(splitter: CypherStatementSplitter, line: string): readonly ShellInput[] {
    return splitter.push(splitter.isOpen ? line : withAliases(line));
  }

  get isInTransaction(): boolean {
    return this.#connection.isInTransaction;
  }

  /** @throws Failure; a failed statement also rolls back the open transaction */
  async run({ kind, text, ambiguity }: ShellInput): Promise<void> {
    if (ambiguity !== undefined) throw usageError(ambiguity.reason, ambiguity.hint);
    const wasOpen = this.isInTransaction;
    try {
      if (kind === "statement") await this.#runStatement(text);
      else this.#io.out(await this.#runCommand(text));
    } catch (error) {
      const failure = this.#connection.toFailure(error);
      if (!wasOpen || this.isInTransaction) throw failure;
      throw failure.withMessage(`${failure.message}\nthe transaction is rolled back`);
    }
  }

  runStream(input: NodeJS.ReadableStream): Promise<void> {
    return this.runLines(scriptLines(input));
  }

  /**
   * Sets query parameters.
   * @param given - `name=value`; or `name => expression` or a map, for the server to evaluate
   */
  async setParameter(given: string): Promise<void> {
    const map = given.includes("=>") && !given.startsWith("{") ? undefined : parameterMap(given);
    if (map !== undefined) {
      const { records } = await this.#connection.run(`RETURN ${map}\nAS value`, this.#values());
      for (const [name, value] of Object.entries(records[0]?.get("value")))
        this.#parameters.set(name, value);
      return;
    }
    const parameter = parseParameter(given);
    if ("value" in parameter) {
      this.#parameters.set(parameter.name, parameter.value);
      return;
    }
    const { name, expression } = parameter;
    const { records } = await this.#connection.run(`RETURN ${expression} AS value`, this.#values());
    this.#parameters.set(name, records[0]?.get("value"));
  }

  /** Fetches the names for tab completion. */
  async names(): Promise<Names> {
    const [labels, types, properties] = await Promise.all(
      ["labels", "relationshipTypes", "propertyKeys"].map(
        async (name) =>
          (await this.#connection.readColumn(`CALL db.${name}()`)) as readonly string[],
      ),
    );
    const parameters = [...this.#parameters.keys()];
    return { labels: labels ?? [], types: types ?? [], properties: properties ?? [], parameters };
  }

  get commands(): readonly string[] {
    return Object.keys(this.#commands);
  }

  #values() {
    return Object.fromEntries(this.#parameters);
  }

  async #runStatement(text: string): Promise<void> {
    const result = this.#connection.run(text, this.#values());
    const columns = await result.keys();
    let buffered = "";
    const flush = () => {
      this.#io.out(buffered);
      buffered = "";
    };
    const out = (more: string) => {
      buffered += more;
      if (buffered.length > OUTPUT_BUFFER_CHARS) flush();
    };
    const printer = printerOf(this.#format, {
      columns,
      out,
      warn: this.#io.err,
      width: this.#io.columns?.(),
    });
    let rows = 0;
    try {
      for await (const record of result) {
        printer.row([...record.values()]);
        rows += 1;
      }
      printer.end();
    } finally {
      flush();
    }
    const summary = await result.summary();
    if (this.#format === "table")
      this.#io.out(footer(summary, columns, rows, this.#io.columns?.()));
    // These warnings mean that data was not loaded or is not protected, which a script would not otherwise show.
    for (const { code, description } of summary.notifications)
      if (/Csv|\.Security\./.test(code)) this.#io.err(printableLines(`warning: ${description}\n`));
  }

  async #runCommand(text: string): Promise<string> {
    const [given, argument] = splitCommand(text);
    const name = given === ":params" ? ":param" : given.replace(/^:use$/i, ":use");
    const command = Object.hasOwn(this.#commands, name) ? this.#commands[name] : undefined;
    if (command === undefined) throw unknownCommand(name);
    if (command.usage === "" && argument !== "" && !/^;?\s*\/\//.test(argument))
      throw usageError(`${name} takes no argument here`, "put each command on its own line");
    return command.run(argument);
  }

  readonly #commands: Readonly<Record<string, ShellCommand>> = {
    ":begin": {
      usage: "",
      help: "begins a transaction; its writes take effect at :commit",
      run: async () => {
        if (this.isInTransaction)
          throw usageError("a transaction is already open", ":commit or :rollback");
        await this.#connection.begin();
        return "";
      },
    },
    ":commit": {
      usage: "",
      help: "commits the open transaction",
      run: async () => {
        this.#requireTransaction();
        await this.#connection.commit();
        return "";
      },
    },
    ":rollback": {
      usage: "",
      help: "rolls back the open transaction",
      run: async () => {
        this.#requireTransaction();
        await this.#connection.rollback();
        return "";
      },
    },
    ":param": {
      usage: "[name=value | name => expression | {map} | clear]",
      help: "sets a parameter; without an argument, lists the parameters",
      run: async (given) => {
        const argument = parameterArgument(given);
        if (typeof argument !== "string") throw usageError(argument.reason, argument.hint);
        if (argument === "clear") this.#parameters.clear();
        else if (argument !== "") await this.setParameter(argument);
        else
          return table(
            [...this.#parameters].map(([name, value]) => [`$${nameText(name)}`, valueText(value)]),
          );
        return "";
      },
    },
    ":schema": {
      usage: "",
      help: "lists the labels, relationship types, indexes and constraints",
      run: async () => {
        for (const statement of Object.values(SCHEMA_STATEMENTS))
          await this.#runStatement(statement);
        return "";
      },
    },
    ":use": {
      usage: "neo4j|system",
      help: "is accepted for scripts; the statements of both databases run without it",
      run: (argument) => {
        const name = usedDatabase(argument);
        if (name === "neo4j" || name === "system") return "";
        throw usageError(
          `the database ${name} does not exist: a node has one graph`,
          "write :use neo4j, or load the script into that graph with nornicctl import",
        );
      },
    },
    ":source": {
      usage: "FILE",
      help: "runs a script",
      run: (argument) => this.runFile(argument).then(() => ""),
    },
    ":format": {
      usage: FORMATS.join("|"),
      help: "sets the output format",
      run: (argument) => {
        const format = FORMATS.find((one) => one === argument);
        if (format === undefined)
          throw usageError(`unknown format ${argument}`, `use one of ${FORMATS.join(", ")}`);
        this.#format = format === "csv" ? this.#csvFormat : format;
        return "";
      },
    },
    ":help": {
      usage: "",
      help: "prints this help",
      run: () => {
        const rows = Object.entries(this.#commands).map(([name, { usage, help }]) => [
          `${name} ${usage}`.trim(),
          help,
        ]);
        return `A statement ends with ; and may span several lines. Tab completes names, Ctrl-C cancels a query.\n${table(rows)}`;
      },
    },
    ":exit": {
      usage: "",
      help: "exits the shell, like Ctrl-D",
      run: () => {
        this.hasExited = true;
        return "";
      },
    },
  };

  #requireTransaction(): void {
    if (!this.isInTransaction) throw usageError("no transaction is open", "start one with :begin");
  }
}

/** The footer of a result table: query plan, row count and update counters. */
function footer(
  summary: ResultSummary,
  columns: readonly string[],
  rows: number,
  width: number | undefined,
): string {
  const plan = summary.profile || summary.plan;
  const shownPlan = plan ? planText(plan, width) : "";
  const count = columns.length === 0 ? [] : [`${rows} ${rows === 1 ? "row" : "rows"}`];
  const updates = summary.counters.systemUpdates();
  const users =
    updates === 0 ? [] : [`made ${updates} user ${updates === 1 ? "change" : "changes"}`];
  const items = [...count, ...changes(summary), ...users];
  const nothing = plan ? "" : "no changes\n";
  return shownPlan + (items.length === 0 ? nothing : `${items.join(", ")}\n`);
}

const CHANGES: Readonly<Record<string, readonly [done: string, one: string, many: string]>> = {
  nodesCreated: ["created", "node", "nodes"],
  nodesDeleted: ["deleted", "node", "nodes"],
  relationshipsCreated: ["created", "relationship", "relationships"],
  relationshipsDeleted: ["deleted", "relationship", "relationships"],
  propertiesSet: ["set", "property", "properties"],
  labelsAdded: ["added", "label", "labels"],
  labelsRemoved: ["removed", "label", "labels"],
  indexesAdded: ["added", "index", "indexes"],
  indexesRemoved: ["removed", "index", "indexes"],
  constraintsAdded: ["added", "constraint", "constraints"],
  constraintsRemoved: ["removed", "constraint", "constraints"],
};

function changes({ counters }: ResultSummary): readonly string[] {
  return Object.entries(counters.updates()).flatMap(([name, value]) => {
    const [done, one, many] = CHANGES[name] ?? [];
    return value > 0 && done !== undefined ? [`${done} ${value} ${value === 1 ? one : many}`] : [];
  });
}

/** Lists the operators in execution order; the driver's tree has the last one at its root. */
function planText(plan: Plan | ProfiledPlan, width: number | undefined): string {
  const steps: (readonly string[])[] = [];
  const visit = (step: Plan | ProfiledPlan) => {
    for (const child of step.children) visit(child);
    const { Details: details = "", EstimatedRows: estimate = 0 } = step.arguments as Readonly<
      Record<string, unknown>
    >;
    const rows = "rows" in step ? [String(step.rows)] : [];
    steps.push([step.operatorType, String(details), String(Math.ceil(Number(estimate))), ...rows]);
  };
  visit(plan);
  const columns = ["Operator", "Details", "Estimated Rows", "Rows"].slice(0, steps[0]?.length);
  const renderer = new TableRenderer(columns, steps, width);
  return renderer.head() + steps.map((step) => renderer.row(step)).join("") + renderer.line();
}
