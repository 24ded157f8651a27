import { type ChildProcess, execFile, spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { sh } from "../../../pkg/base/shell.ts";
import { NORNICCTL, type Nornicd, startNornicd } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";

const folder = mkdtempSync(path.join(tmpdir(), "cypher-shell-"));
let server: Nornicd;
beforeAll(async () => {
  const environment = { NORNICDB_BOLT_ENABLED: "true", NORNICDB_BOLT_ADDR: "127.0.0.1:0" };
  server = await startNornicd({ dataDir: path.join(folder, "data"), environment });
});
afterAll(async () => {
  await server.kill("SIGTERM");
  rmSync(folder, { recursive: true });
});

/** Drives the shell on a pseudo-terminal created by `script`. */
class ShellTerminal {
  readonly #child: ChildProcess;
  #screen = "";
  #seen = 0;
  #look = () => {};

  constructor() {
    const command = `stty cols 60; exec '${process.execPath}' '${NORNICCTL}' cypher --endpoint ${server.url}`;
    this.#child = spawn("script", ["-qfec", command, "/dev/null"], {
      env: { ...process.env, HOME: folder, TERM: "xterm", SHELL: "/bin/sh" },
    });
    this.#child.stdout?.setEncoding("utf8").on("data", (text: string) => {
      this.#screen += text;
      this.#look();
    });
  }

  /**
   * Waits for `text`.
   * @returns the output since the previous call, up to `text`
   */
  async sees(text: string): Promise<string> {
    let at = -1;
    await new Promise<void>((resolve) => {
      this.#look = () => {
        at = this.#screen.indexOf(text, this.#seen);
        if (at >= 0) resolve();
      };
      this.#look();
    });
    const shown = this.#screen.slice(this.#seen, at);
    this.#seen = at + text.length;
    return shown;
  }

  types(keys: string): void {
    this.#child.stdin?.write(keys);
  }
}

const TAB = "\t";
const UP = "\u001b[A";
const CTRL_C = "\u0003";
const CTRL_D = "\u0004";

it("runs an interactive session on a terminal", requires("script"), async () => {
  const first = new ShellTerminal();
  await first.sees("nornic> ");
  first.types("CREATE (:Person\r");
  await first.sees("      > ");
  first.types("{name: 'Ada'});\r");
  await first.sees("created 1 node");
  await first.sees("nornic> ");

  first.types("MATCH (p:Pe");
  await first.sees("p:Pe");
  first.types(TAB);
  await first.sees("rson");
  first.types(") RETURN p.name, 'a text that is too long for so narrow a terminal' AS t;\r");
  const table = await first.sees("1 row");
  const lines = table.split(/[\r\n]+/).filter((line) => /^[|+]/.test(line));
  expect(lines.length).toBeGreaterThan(5);
  expect(Math.max(...lines.map((line) => line.length))).toBe(60);

  await first.sees("nornic> ");
  first.types(
    "UNWIND range(1, 1000000) AS a UNWIND range(1, 1000000) AS b RETURN count(b) AS n;\r",
  );
  await first.sees("AS n;");
  await first.sees("\n"); // The statement is now running.
  first.types(CTRL_C);
  await first.sees("CANCELLED");
  await first.sees("nornic> ");
  first.types(CTRL_D);

  const second = new ShellTerminal();
  await second.sees("nornic> ");
  second.types(UP + UP + UP);
  await second.sees("CREATE (:Person {name: 'Ada'});");
  second.types(`${CTRL_C}:exit\r`);
  const history = readFileSync(path.join(folder, ".nornicctl_history"), "utf8").split("\n");
  expect(history[0]).toBe("CREATE (:Person {name: 'Ada'});");
});

it.each(["table", "csv", "json", "plain"])(
  "the format %s sends no control character to a terminal",
  requires("script"),
  async (format) => {
    const statement = String.raw`RETURN "a\u001b[2J\u009b\u202e\rb" AS v`;
    const args = [NORNICCTL, "cypher", statement, "--endpoint", server.url, "--format", format];
    const { stdout } = await promisify(execFile)(
      "script",
      ["-qfec", sh`stty cols 80; ${[process.execPath, ...args]}`, "/dev/null"],
      { env: { ...process.env, SHELL: "/bin/sh" } },
    );
    expect(stdout).toMatch(/a\\u\W*0*1b.*202e/);
    expect(stdout.replace(/\r*\n/g, "")).not.toMatch(/[\p{Cc}\p{Cf}]/u);
  },
);
