import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { AstBuilder, compile, GherkinClassicTokenMatcher, Parser } from "@cucumber/gherkin";
import { IdGenerator, type PickleStep } from "@cucumber/messages";
import type { Awaitable } from "../../../pkg/base/index.ts";
import {
  CypherEngine,
  CypherError,
  type ErrorKind,
  type Procedure,
} from "../../../pkg/database/cypher/index.ts";
import { equals, type Value, type ValueMap } from "../../../pkg/storage/values/index.ts";
import { TCK_DIRECTORY } from "../../harness/prerequisites.ts";
import { type QueryResult, Session } from "./session.ts";
import { canonical, readValue } from "./tck-values.ts";
import { CACHES, type CacheSettings, TestGraph } from "./test-graph.ts";

export interface Scenario {
  /** For example `List12 [7] Fail when …`, with the example number for a scenario outline. */
  readonly name: string;
  readonly steps: readonly PickleStep[];
}

export function readScenarios(directory = TCK_DIRECTORY): readonly Scenario[] {
  const features = path.join(directory, "features");
  const files = readdirSync(features, { recursive: true, encoding: "utf8" });
  return files
    .filter((file) => file.endsWith(".feature"))
    .sort()
    .flatMap((file) => readFeature(path.join(features, file)));
}

function readFeature(file: string): readonly Scenario[] {
  const newId = IdGenerator.incrementing();
  const parser = new Parser(new AstBuilder(newId), new GherkinClassicTokenMatcher());
  const pickles = compile(parser.parse(readFileSync(file, "utf8")), file, newId);
  const counts = new Map<string, number>();
  return pickles.map(({ name, steps }) => {
    const count = (counts.get(name) ?? 0) + 1;
    counts.set(name, count);
    const suffix = count === 1 ? "" : ` #${count}`;
    return { name: `${path.basename(file, ".feature")} ${name}${suffix}`, steps };
  });
}

export type Inventory = ReturnType<Session["graph"]["inventory"]>;

/** An empty graph for one scenario, in this process or on a server. */
export interface ScenarioGraph {
  run(text: string, parameters: ValueMap): Awaitable<Pick<QueryResult, "columns" | "rows">>;
  inventory(): Awaitable<Inventory>;
}

export type OpenGraph = (procedures: readonly Procedure[]) => Awaitable<ScenarioGraph>;

export function inProcess(
  procedures: readonly Procedure[],
  cache = CACHES.on as CacheSettings,
): ScenarioGraph {
  const session = new Session(new CypherEngine({ procedures }), new TestGraph(cache));
  return {
    run: (text, parameters) => session.run(text, parameters),
    inventory: () => session.graph.inventory(),
  };
}

/** @returns the reason for a failure, or undefined if the scenario passes */
export async function runScenario(
  scenario: Scenario,
  open: OpenGraph = inProcess,
): Promise<string | undefined> {
  try {
    const run = new ScenarioRun(open);
    for (const step of scenario.steps) await run.step(step);
    return run.unchecked();
  } catch (error) {
    if (error instanceof Mismatch) return error.message;
    return `${(error as Error).name}: ${(error as Error).stack?.slice(0, 600)}`;
  }
}

class Mismatch extends Error {}

class ScenarioRun {
  readonly #procedures: Procedure[] = [];
  readonly #parameters = new Map<string, Value>();
  readonly #openGraph: OpenGraph;
  #graph: ScenarioGraph | undefined;
  #before: Inventory | undefined;
  #result: Pick<QueryResult, "columns" | "rows"> | undefined;
  #error: Error | undefined;
  #checks = 0;

  constructor(open: OpenGraph) {
    this.#openGraph = open;
  }

  async step({ text, argument }: PickleStep): Promise<void> {
    const query = argument?.docString?.content ?? "";
    const table =
      argument?.dataTable?.rows.map(({ cells }) => cells.map(({ value }) => value)) ?? [];
    const graph = /^the (.*) graph$/.exec(text)?.[1];
    if (text === "an empty graph" || text === "any graph") return;
    if (graph !== undefined) await this.#load(graph);
    else if (text === "having executed:") await (await this.#open()).run(query, new Map());
    else if (text === "parameters are:") for (const [name, value] of table) this.#set(name, value);
    else if (text.startsWith("there exists a procedure ")) this.#procedure(text, table);
    else if (text === "executing query:" || text === "executing control query:")
      await this.#run(query);
    else await this.#check(text, table);
  }

  /** Fails a scenario that made no assertion or left an unexpected error. */
  unchecked(): string | undefined {
    if (this.#error !== undefined) return `failed with ${this.#error.stack?.slice(0, 500)}`;
    return this.#checks === 0 ? "the scenario checks nothing" : undefined;
  }

  async #open(): Promise<ScenarioGraph> {
    this.#graph ??= await this.#openGraph(this.#procedures);
    return this.#graph;
  }

  async #load(name: string): Promise<void> {
    const folder = path.join(TCK_DIRECTORY, "graphs", name);
    const { scripts } = JSON.parse(readFileSync(path.join(folder, `${name}.json`), "utf8"));
    for (const script of scripts) {
      const text = readFileSync(path.join(folder, `${script}.cypher`), "utf8");
      await (await this.#open()).run(text, new Map());
    }
  }

  #set(name = "", value = ""): void {
    this.#parameters.set(name, readValue(value));
  }

  #procedure(text: string, table: readonly (readonly string[])[]): void {
    const [, name = "", inputs = "", outputs = ""] =
      /procedure ([\w.]+)\((.*?)\) :: \((.*?)\)\s*:?$/.exec(text) ?? [];
    const fields = (list: string) =>
      list.split(",").flatMap((one) => {
        const [field = "", type = ""] = one.split("::").map((part) => part.trim());
        return field === "" ? [] : [{ name: field, type }];
      });
    const [header = [], ...rows] = table;
    const [taken, given] = [fields(inputs), fields(outputs)];
    const data = rows.map(
      (row) => new Map(row.map((cell, at) => [header[at] ?? "", readValue(cell)])),
    );
    const isSame = (left: Value, right: Value) => left === right || equals(left, right) === true;
    this.#procedures.push({
      name,
      arguments: taken,
      columns: given,
      call: (values) =>
        data
          .filter((row) =>
            taken.every((field, at) => isSame(row.get(field.name) ?? null, values[at] ?? null)),
          )
          .map((row) => given.map((field) => row.get(field.name) ?? null)),
    });
  }

  async #run(query: string): Promise<void> {
    if (this.#error !== undefined) throw this.#error;
    const graph = await this.#open();
    this.#before = await graph.inventory();
    this.#result = undefined;
    try {
      this.#result = await graph.run(query, this.#parameters);
    } catch (error) {
      this.#error = error as Error;
    }
  }

  async #check(text: string, table: readonly (readonly string[])[]): Promise<void> {
    this.#checks += 1;
    const failure = /^an? (\w+) should be raised at (compile time|runtime|any time): (\S+)$/.exec(
      text,
    );
    if (failure !== null) this.#checkError(failure as unknown as readonly string[]);
    else if (text === "no side effects") await this.#checkEffects([]);
    else if (text === "the side effects should be:") await this.#checkEffects(table);
    else if (text === "the result should be empty") this.#checkRows(undefined, true, false);
    else if (/^the result should be/.test(text)) {
      this.#checkRows(table, text.includes("in order"), text.includes("ignoring element order"));
    } else throw new Error(`unknown step: ${text}`);
  }

  #checkError([, kind, phase, detail]: readonly string[]): void {
    const error = this.#error;
    this.#error = undefined;
    const expected = `${kind} at ${phase}: ${detail}`;
    if (error === undefined) throw new Mismatch(`expected ${expected}, but it succeeded`);
    if (!(error instanceof CypherError)) {
      // A remote client receives only the status code.
      const { code } = new CypherError(kind as ErrorKind, detail ?? "", "");
      if (!("code" in error) || !String(error.code).startsWith("Neo.")) throw error;
      if (error.code === code) return;
      throw new Mismatch(`expected ${code}, found ${error.code} (${error.message})`);
    }
    const found = `${error.kind} at ${phase === "any time" ? phase : error.phase}: ${detail === "*" ? detail : error.detail}`;
    if (found !== expected)
      throw new Mismatch(`expected ${expected}, found ${found} (${error.reason})`);
  }

  #checkRows(
    table: readonly (readonly string[])[] | undefined,
    isOrdered: boolean,
    sortLists: boolean,
  ): void {
    if (this.#error !== undefined) throw this.#error;
    const { columns = [], rows = [] } = this.#result ?? {};
    const found = rows.map((row) => row.map((value) => canonical(value, sortLists)).join(" | "));
    const [header = columns, ...cells] = table ?? [];
    const expected = cells.map((row) =>
      row.map((cell) => canonical(readValue(cell), sortLists)).join(" | "),
    );
    if (!isOrdered) {
      found.sort();
      expected.sort();
    }
    const show = (names: readonly string[], lines: readonly string[]) =>
      [names.join(" | "), ...lines].slice(0, 12).join("\n  ");
    const [wanted, got] = [show(header, expected), show(columns, found)];
    if (wanted !== got || expected.length !== found.length || expected.join() !== found.join()) {
      throw new Mismatch(`expected\n  ${wanted}\nfound\n  ${got}`);
    }
  }

  async #checkEffects(table: readonly (readonly string[])[]): Promise<void> {
    if (this.#error !== undefined) throw this.#error;
    const before = this.#before as Inventory;
    const after = await (await this.#open()).inventory();
    const found = Object.keys(before).flatMap((key) => {
      const [old, now] = [before[key as keyof Inventory], after[key as keyof Inventory]];
      const added = [...now].filter((one) => !old.has(one)).length;
      const removed = [...old].filter((one) => !now.has(one)).length;
      return [
        ...(added > 0 ? [`+${key} ${added}`] : []),
        ...(removed > 0 ? [`-${key} ${removed}`] : []),
      ];
    });
    const expected = table.map(([name, count]) => `${name} ${count}`);
    if (found.sort().join(", ") !== expected.sort().join(", ")) {
      throw new Mismatch(
        `expected the side effects ${expected.join(", ")}; found ${found.join(", ")}`,
      );
    }
  }
}
