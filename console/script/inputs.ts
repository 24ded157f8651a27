import {
  CypherStatementSplitter,
  type ShellInput,
} from "../../pkg/database/transfer/script/cypher-splitter.ts";
import { withAliases } from "../../pkg/database/transfer/script/shell-commands.ts";

export interface ScriptInput extends ShellInput {
  /** Where `text` begins in the script. */
  readonly offset: number;
  /** The characters before it on its line. */
  readonly indent: number;
}

/** Splits a script into statements and commands, as `nornicctl cypher` does. */
export function inputsOf(script: string): readonly ScriptInput[] {
  const splitter = new CypherStatementSplitter();
  const inputs: ShellInput[] = [];
  const lineStarts = [0];
  for (const line of script.split("\n")) {
    lineStarts.push(lineStarts.at(-1)! + line.length + 1);
    for (const input of splitter.push(splitter.isOpen ? line : withAliases(line)))
      inputs.push(input);
  }
  let end = 0;
  return [...inputs, ...splitter.end()].map((input) => {
    const from = Math.max(end, lineStarts[input.line - 1]!);
    // A command may have been rewritten from an alias, but it always begins its line.
    if (input.kind === "command") return { ...input, offset: from, indent: 0 };
    const offset = script.indexOf(input.text, from);
    end = offset + input.text.length;
    return { ...input, offset, indent: offset - lineStarts[input.line - 1]! };
  });
}
