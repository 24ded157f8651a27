import { execFile } from "node:child_process";
import { chmodSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { expect } from "vitest";
import { type CodeBlock, codeBlocks } from "./markdown.js";
import { NORNICCTL, NORNICD, ROOT } from "./nornicd.js";

/** Stands in a page for what differs from run to run. */
const ANYTHING = "…";
const LOOK_MS = 50;
/** Of `nornicctl`: it has printed what it was asked for, and that is no good news. */
const PROBLEM_FOUND = 2;

/** Where commands are typed. */
export interface Place {
  readonly environment?: Readonly<Record<string, string>>;
  /** What the page shows, and what it is here. */
  readonly swaps?: Iterable<readonly [string, string]>;
}

export interface Surroundings {
  readonly cwd: string;
  /** Without it the commands are run once, where the test runs. */
  readonly places?: (step: CodeBlock) => readonly Place[];
  /** For pages whose commands show what another node does a moment later: how often they are run. */
  readonly looksMax?: number;
}

/** Puts programs of this checkout into a folder, under the names that their users type. */
export function installPrograms(bin: string, more: Readonly<Record<string, string>> = {}): void {
  const node = (main: string) => `exec "${process.execPath}" "${main}" "$@"`;
  const programs = { nornicctl: node(NORNICCTL), nornicd: node(NORNICD), ...more };
  mkdirSync(bin, { recursive: true });
  for (const [name, script] of Object.entries(programs)) {
    writeFileSync(path.join(bin, name), `#!/bin/sh\n${script}\n`);
    chmodSync(path.join(bin, name), 0o755);
  }
}

/** A page as its reader follows it: what stands in `sh` is typed, what stands below it is seen. */
export class Runbook {
  readonly text: string;
  readonly blocks: readonly CodeBlock[];
  readonly #surroundings: Surroundings;
  /** What was exported holds for the rest of the page. */
  #exports = "";

  constructor(page: string, surroundings: Surroundings) {
    this.text = readFileSync(path.join(ROOT, page), "utf8");
    this.blocks = codeBlocks(this.text);
    this.#surroundings = surroundings;
  }

  of(...languages: readonly string[]): readonly CodeBlock[] {
    return this.blocks.filter(({ language }) => languages.includes(language));
  }

  /** For `it.each`: the lines of the commands, and the commands. */
  steps(isMeant: (step: CodeBlock) => boolean = () => true): (readonly [number, CodeBlock])[] {
    return this.of("sh")
      .filter(isMeant)
      .map((step) => [step.line, step] as const);
  }

  /** The title of the section in which the block stands. */
  titleOf({ line }: CodeBlock): string {
    const above = this.text.split("\n").slice(0, line);
    return above.findLast((one) => one.startsWith("## "))?.slice("## ".length) ?? "";
  }

  /** Whether no more commands follow below the same title. */
  isLastOfSection(step: CodeBlock): boolean {
    const title = this.titleOf(step);
    return this.steps((one) => this.titleOf(one) === title).at(-1)?.[1] === step;
  }

  /** What the page shows below the commands, if it does. */
  shownBelow(step: CodeBlock): CodeBlock | undefined {
    const next = this.blocks[this.blocks.indexOf(step) + 1];
    return next !== undefined && ["text", "json"].includes(next.language) ? next : undefined;
  }

  /** Types the commands wherever they are to be typed, and expects what the page shows. */
  async follow(step: CodeBlock): Promise<string> {
    const { places, looksMax = 1 } = this.#surroundings;
    const shown = this.shownBelow(step);
    let output = "";
    for (const place of places?.(step) ?? [{}]) {
      for (let look = 1; ; look += 1) {
        try {
          output = await this.#type(step.text, place);
          if (shown !== undefined) expectShown(output, shown);
          break;
        } catch (error) {
          if (shown === undefined || look >= looksMax) throw error;
        }
        await pause(LOOK_MS);
      }
    }
    this.#exports += (step.text.match(/^export .+$/gm) ?? []).map((line) => `${line}\n`).join("");
    return output;
  }

  async #type(script: string, { environment = {}, swaps = [] }: Place): Promise<string> {
    const { cwd } = this.#surroundings;
    const pairs = [...swaps];
    const typed = pairs.reduce(
      (text, [shown, here]) => text.replaceAll(shown, here),
      `set -euo pipefail\n${this.#exports}${script}`,
    );
    const env = { ...process.env, ...environment, PATH: `${cwd}/bin:${process.env.PATH}` };
    const { stdout } = await promisify(execFile)("bash", ["-c", typed], { env, cwd }).catch(
      (error: { readonly code?: number; readonly stdout: string }) => {
        if (error.code === PROBLEM_FOUND) return error;
        throw error;
      },
    );
    return pairs.reduce((text, [shown, here]) => text.replaceAll(here, shown), stdout);
  }
}

function expectShown(output: string, { language, text }: CodeBlock): void {
  const wanted = language === "json" ? documents(text) : undefined;
  if (wanted !== undefined) expect(documents(output)).toEqual(wanted.map(withWildcards));
  else expect(squeezed(output)).toEqual(squeezed(text).map(lineLike));
}

/** Columns are as wide as what stands in them. */
const squeezed = (text: string) => text.trimEnd().replace(/ {2,}/g, "  ").split("\n");

function lineLike(line: string): unknown {
  if (!line.includes(ANYTHING)) return line;
  const parts = line.split(ANYTHING).map((part) => part.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  return expect.stringMatching(new RegExp(`^${parts.join(".*")}$`));
}

/** One document over several lines, or one a line; undefined when the text is none. */
function documents(text: string): unknown[] | undefined {
  const parse = (part: string) => JSON.parse(part) as unknown;
  const lines = text.split("\n").filter((line) => line.trim() !== "");
  for (const parts of [[text], lines]) {
    try {
      return parts.map(parse);
    } catch {}
  }
  return undefined;
}

function withWildcards(value: unknown): unknown {
  if (value === ANYTHING) return expect.anything();
  if (Array.isArray(value)) return value.map(withWildcards);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, withWildcards(item)]));
}
