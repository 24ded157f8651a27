/** A setup file: prints the nodes' logs when a test fails. */

import { beforeEach } from "vitest";
import { takeLogs } from "./node-logs.ts";

// Files share a worker process, so drop the logs of the previous one.
takeLogs();

beforeEach(({ onTestFailed, task }) => {
  onTestFailed(() => {
    const logs = takeLogs();
    if (logs !== "") process.stderr.write(`Logs of the failed test "${task.name}":\n${logs}`);
  });
});
