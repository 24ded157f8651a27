import { expect, it, vi } from "vitest";
import { toLogger } from "./logger.ts";

const levels = () => ({ log: vi.fn(), warn: vi.fn(), error: vi.fn(), debug: vi.fn() });

it("a logger with winston's interface receives the message and the fields", () => {
  const sink = { ...levels(), info() {}, child() {}, pipe() {}, transports: [] };
  toLogger(sink)?.child({ node: "a" }).log("error", "node_failed", "Stopped", { index: 7 });
  expect(sink.log.mock.calls).toEqual([
    [{ level: "error", event: "node_failed", message: "Stopped", node: "a", index: 7 }],
  ]);
});

it("a logger with NestJS's interface receives one line at the right level", () => {
  const sink = levels();
  for (const level of ["debug", "info", "error"] as const)
    toLogger(sink)?.child({ node: "a" }).log(level, "e", level);
  expect(sink.log.mock.calls).toEqual([['info {"event":"e","node":"a"}']]);
  expect(sink.error.mock.calls).toEqual([['error {"event":"e","node":"a"}']]);
});
