/** The command lines of `import` and `export`. Their implementation is loaded on demand. */

import { existsSync } from "node:fs";
import { type Command, InvalidArgumentError, Option } from "commander";
import { EXISTING_POLICIES, FORMATS } from "../../../../pkg/database/transfer/options.ts";
import type { Io } from "../../io.ts";
import type { Print } from "../../output.ts";
import { readLevelOption } from "../../read-level.ts";
import type { FileGroup } from "./file-group.ts";

const choice = (flags: string, text: string, choices: readonly string[]) =>
  new Option(flags, text).choices(choices);

const collect = (text: string, before: readonly string[] = []) => [...before, text];

export function addTransferCommands(program: Command, io: Io, print: Print): void {
  addImport(program, io, print);
  addExport(program, io, print);
}

function addImport(program: Command, io: Io, print: Print): void {
  const groups: FileGroup[] = [];
  const command = program
    .command("import")
    .description(
      "imports a .jsonl, .json, .csv, .graphml, .cypher or .sql file, which may be gzipped",
    )
    .argument("[file]", "the file, or - for standard input");
  addFileGroups(command, groups);
  command
    .addOption(choice("--format <format>", "instead of the file's extension", FORMATS))
    .option("--data-dir <folder>", "import a graph offline, into this empty data directory")
    .option("--config <file>", "with --data-dir: the node's settings (NORNICDB_CONFIG)")
    .option("--dry-run", "report what would be created, and each bad row; exit 2 if there is one")
    .option("--skip-bad-rows", "import the other rows instead of stopping")
    .addOption(
      choice(
        "--existing <policy>",
        "for entities that exist with other content",
        EXISTING_POLICIES,
      ),
    )
    .option(
      "--key <[Label:]properties>",
      "match and update stored entities by these properties, or by from,to; repeatable",
      (text: string, before: readonly string[] = []) => {
        const label = groups.at(-1)?.name?.split(":").find(Boolean);
        return [...before, text.includes(":") || label === undefined ? text : `${label}:${text}`];
      },
    )
    .option("--id-prefix <text>", "prepend this to every id")
    .addOption(choice("--only <part>", "import part of a .jsonl file", ["graph", "tables"]))
    .option("--append", "add rows that have no key, although they may be stored already")
    .option("--restart", "discard the progress of an interrupted import of a script or table")
    .option("--resume", "continue such an import although data that it wrote is missing")
    .option("--allow-incomplete", "accept an empty file, or an export that lacks its end")
    .option("--encoding <name>", "such as windows-1252 or utf-16le; the default is UTF-8")
    .action(async (file: string | undefined) => {
      const { runImport } = await import("./import.ts");
      print(await runImport(file, groups, command.optsWithGlobals(), io));
    });
  addCsvOptions(command);
}

function addCsvOptions(command: Command): void {
  command
    .option("--delimiter <character>", "of CSV fields; detected by default")
    .option("--quote <character>", 'of CSV fields, or none (default: ")')
    .option("--array-delimiter <character>", "of lists and labels in CSV (default: ;)")
    .addOption(
      choice("--decimal <character>", "decimal separator; detected by default", [".", ","]),
    )
    .option(
      "--column <name=reading>",
      "read this column as string, decimal-point or decimal-comma; repeatable",
      collect,
    )
    .addOption(choice("--date-order <order>", "of dates such as 01/02/2026", ["dmy", "mdy"]))
    .option("--null <text>", "read CSV fields with this text as null")
    .option("--skip-lines <count>", "lines above the header; detected by default", lineCount)
    .option(
      "--ignore-extra-columns",
      "drop values beyond the header's columns, and unknown JSON fields",
    )
    .option("--pad-short-rows", "read the missing last fields of a row as null")
    .addOption(choice("--empty-rows <action>", "for rows without any value", ["keep", "skip"]))
    .addOption(
      choice("--repeated-headers <action>", "for rows that equal the header", ["keep", "skip"]),
    )
    .addOption(choice("--id-type <type>", "of a named :ID column", ["string", "integer"]))
    .option("--spreadsheet", "remove the apostrophes that export --spreadsheet adds");
}

function lineCount(text: string): number {
  if (/^\d{1,9}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("Expected a non-negative integer.");
}

function addFileGroups(command: Command, groups: FileGroup[]): void {
  const begin = (kind: FileGroup["kind"]) => (text: string) => {
    const [, name, list = ""] = (!existsSync(text) && /^([^=]+)=(.*)$/s.exec(text)) || [];
    const files = name === undefined ? text : list;
    const isBare = kind === "table" && name === undefined;
    const file = existsSync(files) ? [files] : files.split(",");
    groups.push(isBare ? { kind, name: text, file: [] } : { kind, name, file });
  };
  const refine =
    (
      name: "header" | "id" | "from" | "to" | "properties" | "createEndpoints",
      ...kinds: FileGroup["kind"][]
    ) =>
    (text: string) => {
      const last = groups.at(-1);
      if (last === undefined || !kinds.includes(last.kind))
        throw new InvalidArgumentError(`It must follow --${kinds.join(" or --")}.`);
      last[name] = text;
    };
  command
    .option(
      "--nodes <[Label=]files>",
      "CSV or JSON records with nodes; repeatable; a header file may come first, before a comma",
      begin("nodes"),
    )
    .option(
      "--relationships <[TYPE=]files>",
      "CSV or JSON records with relationships; repeatable",
      begin("relationships"),
    )
    .option(
      "--table <name[=files]>",
      "copy CSV into this table, which is created if it is missing",
      begin("table"),
    )
    .option(
      "--header <names>",
      "column names for the preceding files, which supply or replace their header",
      refine("header", "nodes", "relationships", "table"),
    )
    .option(
      "--id <column>",
      "id column of the preceding files",
      refine("id", "nodes", "relationships"),
    )
    .option(
      "--from <[Label:]column>",
      "start column of the preceding --relationships",
      refine("from", "relationships"),
    )
    .option(
      "--to <[Label:]column>",
      "end column of the preceding --relationships",
      refine("to", "relationships"),
    )
    .option(
      "--properties <columns>",
      "only these columns of the preceding files become properties",
      refine("properties", "nodes", "relationships"),
    )
    .addOption(
      new Option("--create-endpoints [Label]", "create the nodes that the preceding files lack")
        .preset(true)
        .argParser(refine("createEndpoints", "relationships")),
    );
}

function addExport(program: Command, io: Io, print: Print): void {
  program
    .command("export")
    .description("exports everything, or the result of a query, at one log position")
    .argument(
      "[file]",
      ".jsonl is lossless; also .json, .csv, .graphml, .cypher, .sql, each with .gz; - for standard output",
    )
    .addOption(choice("--format <format>", "instead of the file's extension", FORMATS))
    .option("--query <cypher>", "export the result of this query")
    .option(
      "--param <name=value>",
      "query parameter, also as 'name => expression'; repeatable",
      collect,
      [],
    )
    .option("--sql <query>", "export the result of this SQL query, as CSV")
    .option("--table <name>", "export this table, as CSV")
    .option("--nodes <file>", "write the nodes as CSV for neo4j-admin")
    .option("--relationships <file>", "write the relationships as CSV for neo4j-admin")
    .addOption(
      choice("--only <part>", "export part of the store to a .jsonl file", ["graph", "tables"]),
    )
    .option("--delimiter <character>", "of CSV fields (default: ,)")
    .option("--spreadsheet", "write CSV that spreadsheets read as UTF-8, and with formulas as text")
    .addOption(readLevelOption())
    .action(async (file: string | undefined, _options, command: Command) => {
      const { runExport } = await import("./export.ts");
      print(await runExport(file, command.optsWithGlobals(), io));
    });
}
