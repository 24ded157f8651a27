/** A user's project, for the pages whose programs import the package by its name. */

import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { onTestFinished } from "vitest";
import { type ProcessHandle, spawnCommand } from "../../../cmd/testing/launcher/server-process.ts";
import { testDirectory } from "../access.ts";
import { ROOT } from "../nornicd.ts";
import { until } from "../until.ts";
import { codeBlocks } from "./markdown.ts";

export const POLLS_MAX = 2_400;

/** A new project in which the package is a link to this checkout. */
export function linkedProject(): string {
  const cwd = testDirectory();
  mkdirSync(path.join(cwd, "node_modules"));
  symlinkSync(ROOT, path.join(cwd, "node_modules/nornic-replication"));
  symlinkSync(path.join(ROOT, "node_modules/@libsql"), path.join(cwd, "node_modules/@libsql"));
  return cwd;
}

/** Saves each block of the page whose first line is a comment with a file name. */
export function saveFiles(page: string, cwd: string): void {
  for (const { text } of codeBlocks(readFileSync(path.join(ROOT, page), "utf8"))) {
    const name = /^\/\/ ([\w./-]+js)\n/.exec(text)?.[1];
    if (name === undefined) continue;
    mkdirSync(path.dirname(path.join(cwd, name)), { recursive: true });
    writeFileSync(path.join(cwd, name), `${text}\n`);
  }
}

export interface Terminal extends ProcessHandle {
  output(): string;
  waitFor(text: string): Promise<unknown>;
}

/** Runs a shell command until it ends or the test does. */
export function inTerminal(cwd: string, command: string): Terminal {
  let output = "";
  const script = `cd "${cwd}" && PATH="$PWD/bin:$PATH" exec env -u NODE_ENV ${command}`;
  const child = spawnCommand(["bash", "-c", script], {}, (line) => {
    output += `${line}\n`;
  });
  onTestFinished(async ({ task }) => {
    await child.kill("SIGINT");
    if (task.result?.state === "fail") console.log(`${command}\n${output}`);
  });
  const waitFor = async (text: string): Promise<void> => {
    const hasEnded = async () => output.includes(text) || child.process.exitCode !== null;
    await until(`${command} prints ${text}`, hasEnded, POLLS_MAX);
    if (!output.includes(text)) throw new Error(`${command} ended without printing ${text}`);
  };
  return { ...child, output: () => output, waitFor };
}
