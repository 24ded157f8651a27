import { execFile } from "node:child_process";
import { chmodSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { expect } from "vitest";
import { NORNICCTL, NORNICD, ROOT } from "../nornicd.ts";
import { type CodeBlock, codeBlocks } from "./markdown.ts";

/** The wildcard in a page's expected output. */
const WILDCARD = "…";
/** An attempt starts a process, so frequent attempts would take the CPU from the nodes. */
const RETRY_MS = 500;
/** The exit code of a `nornicctl` command that succeeded and reported a problem. */
const PROBLEM_FOUND = 2;
/** The exit code of a `nornicctl` command that met a temporary failure. */
const TEMPORARY_FAILURE = 75;
/** A line of a step that changes nothing. Any other line is taken for a write. */
const READ_ONLY =
  /^\s*($|#|export |journalctl |nornicctl .*\b(list|show|status|explain|verify|log)\b)/;

/** The shell environment in which a step runs. */
export interface Shell {
  readonly environment?: Readonly<Record<string, string>>;
  /** Pairs of a path or address in the page and its replacement in the test. */
  readonly substitutions?: Iterable<readonly [string, string]>;
}

export interface RunbookOptions {
  readonly cwd: string;
  /** Selects sections by their heading, for a page that several tests share. */
  readonly sections?: (title: string) => boolean;
  /** The page whose exported variables this one assumes. */
  readonly continues?: Runbook;
  /** By default a step runs once, without substitutions. */
  readonly shells?: (step: CodeBlock) => readonly Shell[];
  /** Maximum attempts per step, for output that depends on asynchronous replication. */
  readonly attemptsMax?: number;
}

/** Writes `nornicd` and `nornicctl` wrappers for this checkout, and any other scripts, to `bin`. */
export function installPrograms(bin: string, more: Readonly<Record<string, string>> = {}): void {
  const node = (main: string) => `exec "${process.execPath}" "${main}" "$@"`;
  const programs = { nornicctl: node(NORNICCTL), nornicd: node(NORNICD), ...more };
  mkdirSync(bin, { recursive: true });
  for (const [name, script] of Object.entries(programs)) {
    writeFileSync(path.join(bin, name), `#!/bin/sh\n${script}\n`);
    chmodSync(path.join(bin, name), 0o755);
  }
}

/**
 * Executes a documentation page: runs each `sh` block and compares its output with the block below
 * it.
 */
export class Runbook {
  readonly text: string;
  readonly blocks: readonly CodeBlock[];
  readonly #options: RunbookOptions;
  /** The `export` and `unset` lines of earlier steps, which apply to the rest of the page. */
  #exports = "";

  constructor(page: string, options: RunbookOptions) {
    this.text = readFileSync(path.join(ROOT, page), "utf8");
    const { sections = () => true } = options;
    this.blocks = codeBlocks(this.text).filter((block) => sections(this.titleOf(block)));
    this.#options = options;
  }

  of(...languages: readonly string[]): readonly CodeBlock[] {
    return this.blocks.filter(({ language }) => languages.includes(language));
  }

  /** The steps with their line numbers, for `it.each`. */
  steps(filter: (step: CodeBlock) => boolean = () => true): (readonly [number, CodeBlock])[] {
    return this.of("sh")
      .filter(filter)
      .map((step) => [step.line, step] as const);
  }

  /** The heading of the section that contains the block. */
  titleOf({ line }: CodeBlock): string {
    const above = this.text.split("\n").slice(0, line);
    return above.findLast((one) => one.startsWith("## "))?.slice("## ".length) ?? "";
  }

  /** Whether this is the last step of its section. */
  isLastOfSection(step: CodeBlock): boolean {
    const title = this.titleOf(step);
    return this.steps((one) => this.titleOf(one) === title).at(-1)?.[1] === step;
  }

  /** The expected output of a step, if the page shows any. */
  expectedOutput(step: CodeBlock): CodeBlock | undefined {
    const next = this.blocks[this.blocks.indexOf(step) + 1];
    return next !== undefined && ["text", "json"].includes(next.language) ? next : undefined;
  }

  /** Runs a step in each of its shells and asserts the expected output. */
  async follow(step: CodeBlock): Promise<string> {
    const { shells, attemptsMax = 1 } = this.#options;
    const shown = this.expectedOutput(step);
    let output = "";
    for (const shell of shells?.(step) ?? [{}]) {
      for (let attempt = 1; ; attempt += 1) {
        try {
          output = await this.#execute(step.text, shell);
          if (shown !== undefined) expectOutput(output, shown);
          break;
        } catch (error) {
          if (shown === undefined || attempt >= attemptsMax || !mayRepeat(step, error)) throw error;
        }
        await pause(RETRY_MS);
      }
    }
    this.#exports += (step.text.match(/^(export|unset) .+$/gm) ?? [])
      .map((line) => `${line}\n`)
      .join("");
    return output;
  }

  async #execute(script: string, { environment = {}, substitutions = [] }: Shell): Promise<string> {
    const { cwd, continues } = this.#options;
    const exports = (continues === undefined ? "" : continues.#exports) + this.#exports;
    const pairs = [...substitutions];
    const typed = pairs.reduce(
      (text, [shown, here]) => text.replaceAll(shown, here),
      `set -euo pipefail\n${exports}${script}`,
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

/** A step that writes is repeated only if `nornicctl` refused it for now, so it runs at most once. */
function mayRepeat({ text }: CodeBlock, error: unknown): boolean {
  const writes = text.split("\n").filter((line) => !READ_ONLY.test(line));
  if (writes.length === 0) return true;
  const { code, stderr = "" } = Object(error);
  if (writes.length > 1 || stderr.includes("COMMIT_UNKNOWN")) return false;
  return code === TEMPORARY_FAILURE || stderr.includes("run the command again");
}

function expectOutput(output: string, { language, text }: CodeBlock): void {
  const wanted = language === "json" ? documents(text) : undefined;
  if (wanted !== undefined) expect(documents(output)).toEqual(wanted.map(withWildcards));
  else expect(normalizedLines(output)).toEqual(normalizedLines(text).map(lineLike));
}

/** Collapses column padding, which depends on the values. */
const normalizedLines = (text: string) => text.trimEnd().replace(/ {2,}/g, "  ").split("\n");

function lineLike(line: string): unknown {
  if (!line.includes(WILDCARD)) return line;
  const parts = line.split(WILDCARD).map((part) => part.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  return expect.stringMatching(new RegExp(`^${parts.join(".*")}$`));
}

/** Parses one JSON document or JSON lines. Returns undefined for anything else. */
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
  if (value === WILDCARD) return expect.anything();
  if (Array.isArray(value)) return value.map(withWildcards);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, withWildcards(item)]));
}
