import { format } from "node:util";
import { expect, it, onTestFinished, vi } from "vitest";
import type { Logger } from "../index.ts";
import { toLogger } from "../logger.ts";
import { pinoLogger, prettyFormat } from "./logger.ts";
import { warningLogger } from "./warning-logger.ts";

const AUDITED = [{ level: "info", event: "admin_command", audit: true }];

function logBoth(logger: Logger): void {
  logger.log("info", "serving", "text");
  logger.child({}).log("info", "admin_command", "text", { audit: true, protocol: "http" });
}

it("writes audit lines at every log level", () => {
  const lines: unknown[] = [];
  const destination = { write: (line: string) => lines.push(JSON.parse(line)) };
  logBoth(pinoLogger({ level: "error", destination }).logger);
  expect(lines).toMatchObject(AUDITED);
});

it("writes audit lines to standard error if the application has no logger", () => {
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  logBoth(warningLogger());
  expect(write.mock.calls.map(([line]) => JSON.parse(String(line)))).toMatchObject(AUDITED);
});

it("no logger writes the control characters of a message or a field", async () => {
  const text = "a\x1b[2J\u009b\u202e\nforged";
  const lines: string[] = [];
  const write = (...parts: unknown[]) => void lines.push(format(...parts));
  const destination = { write };
  const loggers = [
    pinoLogger({ level: "info", destination }).logger,
    pinoLogger({ level: "info", destination, format: await prettyFormat({ colors: false }) })
      .logger,
    warningLogger((message, { detail }) => write(message, detail)),
    toLogger({ info: write, warn: write, error: write }),
    toLogger({ log: write, warn: write, error: write }),
  ];
  for (const logger of loggers) logger?.log("error", "file_failed", text, { path: text });
  expect(lines).toHaveLength(loggers.length);
  for (const line of lines) expect(line).not.toMatch(/(?!\n)[\p{Cc}\p{Cf}]|^forged/mu);
  expect(JSON.parse(lines[0] as string)).toMatchObject({ msg: text, path: text });
});
