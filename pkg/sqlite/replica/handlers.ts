/** The calls that the writer thread and the scan threads serve. */

import type { MessagePort } from "node:worker_threads";
import type { Position } from "../../base/index.ts";
import { OutcomeLog } from "../../replication/outcomes/outcome-log.ts";
import { nodeFileSystem } from "../../runtime/node/file-system.ts";
import { systemClock } from "../../runtime/node/time.ts";
import { type PackedEntries, unpackEntries } from "../../state-machine/packed-entries.ts";
import { packResults } from "../../state-machine/packed-results.ts";
import { sendProgress, serveCalls } from "../../threads/thread-calls.ts";
import type { BlockingPort } from "../blocking-port.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import type { Slice } from "../scan/checksums.ts";
import { copySource, identifySource } from "../scan/copy-source.ts";
import { dryRun, recordBaseline } from "../scan/dry-run.ts";
import { Scanner } from "../scan/scanner.ts";
import { callbacksOver } from "../writer/callbacks.ts";
import { gateHandlers } from "../writer/gate-handlers.ts";
import { localHandlers } from "../writer/local-transactions.ts";
import { pipeHandlers } from "../writer/pipe/writer-pipes.ts";
import { Writer } from "../writer/writer.ts";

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
