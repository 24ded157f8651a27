/** The calls that the writer thread and the scan threads serve. */

import type { MessagePort } from "node:worker_threads";
import type { Position } from "../../base/index.js";
import { OutcomeLog } from "../../replication/outcomes/outcome-log.js";
import { nodeFileSystem } from "../../runtime/node/file-system.js";
import { systemClock } from "../../runtime/node/time.js";
import { type PackedEntries, unpackEntries } from "../../state-machine/packed-entries.js";
import { packResults } from "../../state-machine/packed-results.js";
import { sendProgress, serveCalls } from "../../threads/thread-calls.js";
import type { BlockingPort } from "../blocking-port.js";
import { SQLITE_LIMITS } from "../limits.js";
import type { Slice } from "../scan/checksums.js";
import { copySource, identifySource } from "../scan/copy-source.js";
import { dryRun, recordBaseline } from "../scan/dry-run.js";
import { Scanner } from "../scan/scanner.js";
import { callbacksOver } from "../writer/callbacks.js";
import { gateHandlers } from "../writer/gate-handlers.js";
import { localHandlers } from "../writer/local-transactions.js";
import { pipeHandlers } from "../writer/pipe/writer-pipes.js";
import { Writer } from "../writer/writer.js";

export interface WriterSetup {
  readonly file: string;
  readonly newestVersion: number;
  /** Where outcomes are recorded. Undefined when the state machine runs without a node. */
  readonly node?: { readonly replicationDir: string; readonly isStandalone: boolean } | undefined;
}

export function writerHandlers(port: MessagePort) {
  let writer: Writer;
  let reportedMs = 0;
  const reportProgress = (): void => {
    const nowMs = systemClock.monotonicMs();
    if (nowMs - reportedMs < SQLITE_LIMITS.progressMs) return;
    reportedMs = nowMs;
    sendProgress(port);
  };
  const local = localHandlers(() => writer);
  return {
    ...local,
    ...pipeHandlers(local.localStatement),
    statementCounter: () => writer.statements.memory,
    open: async ({ node, ...setup }: WriterSetup, blocking: BlockingPort, gate: MessagePort) => {
      const callbacks = callbacksOver(blocking);
      const { logger } = callbacks;
      const outcomes =
        node && (await OutcomeLog.open({ ...node, logger, fileSystem: nodeFileSystem() }));
      writer = new Writer({ ...setup, callbacks, outcomes });
      serveCalls(gate, gateHandlers(writer));
      return writer.status();
    },
    applyBatch: (packed: PackedEntries, outcomes: readonly (number | undefined)[] | undefined) => {
      const logged = unpackEntries(packed);
      const entries = outcomes
        ? logged.map((entry, at) => ({ ...entry, outcome: outcomes[at] }))
        : logged;
      const results = packResults(writer.applyBatch(entries, reportProgress));
      return { results, status: writer.status() };
    },
    truncateWal: () => writer.truncateWal(),
    flush: () => writer.flush(),
    restore: (file: string, expected: Position | undefined) => writer.restore(file, expected),
    close: () => writer.close(),
  };
}

export function scanHandlers() {
  const scanner = new Scanner();
  return {
    pin: (file: string) => scanner.pin(file),
    release: () => scanner.release(),
    checksums: (slices: readonly Slice[] | undefined) => scanner.checksums(slices),
    findCorruption: () => scanner.findCorruption(),
    copySource,
    identifySource,
    recordBaseline,
    dryRun,
  };
}
