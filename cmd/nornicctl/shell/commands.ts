/** What the openCypher and SQL shells have in common. */
import { createReadStream } from "node:fs";
import { dirname, resolve } from "node:path";
import { VERSION } from "../../../pkg/base/version.js";
import { SOURCE_DEPTH_MAX } from "../../../pkg/database/transfer/script/cypher-script.js";
import { EXIT } from "../../exit-codes.js";
import { Failure, toFailure } from "../failure.js";
import type { Io } from "../io.js";

export const greeting = (language: string): string =>
  `nornicctl ${VERSION}, ${language}. End a statement with ; or type help.\n`;

export const unknownCommand = (name: string): Failure =>
  new Failure(
    EXIT.usage,
    "USAGE",
    `unknown command ${name.replace(/^:\\/, "\\")}`,
    ":help lists the commands",
  );

/** The script files that are being read. A relative path starts at the innermost one. */
export class ScriptFiles {
  readonly #open: string[] = [];

  async run(name: string, runAll: (input: NodeJS.ReadableStream) => Promise<void>): Promise<void> {
    if (name === "" || this.#open.length === SOURCE_DEPTH_MAX) {
      const message = name === "" ? ":source needs a file" : ":source is nested too deeply";
      throw new Failure(EXIT.usage, "USAGE", message, "write :source FILE, without a cycle");
    }
    const outer = this.#open.at(-1);
    const path = outer === undefined ? name : resolve(dirname(outer), name);
    const input = createReadStream(path);
    this.#open.push(path);
    try {
      await runAll(input);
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
  throw new Failure(EXIT.usage, "USAGE", "no statement was given", example);
}

/** @throws Failure `USAGE` */
export function checkOneSource(text: string | undefined, file: string | undefined): void {
  if (text === undefined || file === undefined) return;
  throw new Failure(
    EXIT.usage,
    "USAGE",
    "both a statement and --file were given",
    "pass one of them",
  );
}
