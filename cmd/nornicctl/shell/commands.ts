/** What the openCypher and SQL shells have in common. */

import { createReadStream } from "node:fs";
import { dirname, resolve } from "node:path";
import { VERSION } from "../../../pkg/base/version.ts";
import { SOURCE_DEPTH_MAX } from "../../../pkg/database/transfer/script/cypher-script.ts";
import { EXIT } from "../../exit-codes.ts";
import { Failure, toFailure, usageError } from "../failure.ts";
import type { Io } from "../io.ts";

export const greeting = (language: string): string =>
  `nornicctl ${VERSION}, ${language}. End a statement with ; or type help.\n`;

export const unknownCommand = (name: string): Failure =>
  usageError(`unknown command ${name.replace(/^:\\/, "\\")}`, ":help lists the commands");

/** Executes statements and shell commands in order, and prints their results. */
export abstract class ShellSession<
  Input extends { readonly line: number },
  Splitter extends { end(): readonly Input[] },
> {
  /** True after `:exit`. */
  hasExited = false;
  /** The script files that are being read. A relative path starts at the innermost one. */
  readonly #open: string[] = [];

  protected abstract newSplitter(): Splitter;
  /** @returns the statements and the command that the line completes */
  abstract split(splitter: Splitter, line: string): readonly Input[];
  abstract run(input: Input): Promise<void>;
  abstract runStream(input: NodeJS.ReadableStream): Promise<void>;

  /** @throws Failure of the first failing statement; later statements are not run */
  async runLines(lines: Iterable<string> | AsyncIterable<string>): Promise<void> {
    const splitter = this.newSplitter();
    for await (const line of lines) {
      for (const input of this.split(splitter, line)) await this.#runAt(input);
      if (this.hasExited) return;
    }
    for (const input of splitter.end()) await this.#runAt(input);
  }

  async #runAt(input: Input): Promise<void> {
    try {
      await this.run(input);
    } catch (error) {
      if (!(error instanceof Failure) || input.line === 1) throw error;
      const location = `in the statement that begins on line ${input.line}`;
      throw error.withMessage(`${error.message}\n${location}`);
    }
  }

  async runFile(name: string): Promise<void> {
    if (name === "" || this.#open.length === SOURCE_DEPTH_MAX) {
      const message = name === "" ? ":source needs a file" : ":source is nested too deeply";
      throw usageError(message, "write :source FILE, without a cycle");
    }
    const outer = this.#open.at(-1);
    const path = outer === undefined ? name : resolve(dirname(outer), name);
    const input = createReadStream(path);
    this.#open.push(path);
    try {
      await this.runStream(input);
    } catch (error) {
      const { exit, code, message, next } = toFailure(error);
      throw new Failure(exit, code, `${message}\nin ${path}`, next, { cause: error });
    } finally {
      this.#open.pop();
      input.destroy();
    }
  }
}

/** @throws Failure `USAGE` if there is no standard input */
export function standardInput({ input }: Io, example: string): NodeJS.ReadableStream {
  if (input !== undefined) return input;
  throw usageError("no statement was given", example);
}

/** @throws Failure `USAGE` */
export function checkOneSource(text: string | undefined, file: string | undefined): void {
  if (text === undefined || file === undefined) return;
  throw usageError("both a statement and --file were given", "pass one of them");
}

export function openTransactionError(commit: string): Failure {
  const message = "the input ended in an open transaction: it is rolled back";
  return new Failure(EXIT.failed, "ROLLED_BACK", message, `end the input with ${commit}`);
}
