import { expect, it, onTestFinished, vi } from "vitest";
import type { Logger } from "../index.js";
import { pinoLogger } from "./logger.js";
import { warningLogger } from "./warning-logger.js";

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
