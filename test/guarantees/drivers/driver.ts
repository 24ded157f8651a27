import Database from "better-sqlite3";
import { expect, onTestFinished, vi } from "vitest";
import type { AnyReplicator, Health, Receipt, StateMachine } from "../../../pkg/api/index.ts";
import type { StateKind } from "../../../pkg/wiring/kinds/state-kind.ts";

export type Library = typeof import("../../../pkg/api/index.ts");

/** Every driver stores a map of strings. */
export type Content = Record<string, string>;

/** Drivers pass sources and options on unchanged, because the cases also try invalid ones. */
// biome-ignore lint/suspicious/noExplicitAny: any argument that JavaScript allows
export type Unchecked = any;

export interface Written {
  /** Its `result` differs from that of every other write. */
  readonly receipt: Receipt;
  /** Exactly what the entry point returned. */
  readonly response: unknown;
}

/** The members that the result of every entry point has. */
export interface Handle extends AsyncDisposable {
  readonly replicator: AnyReplicator;
  ready(options?: { timeoutMs?: number; signal?: AbortSignal }): Promise<void>;
  health(): Promise<Health>;
  whileLeader(task: (leader: { term: number; signal: AbortSignal }) => unknown): () => void;
  close(): Promise<void>;
}

/** Translates the operations of the suite into the calls of one entry point. */
export interface Driver<Node extends Handle = Unchecked> {
  readonly name: string;
  /** A write that stalls the leader is then not in the log, and its successor does not apply it. */
  readonly executesBeforeLogging?: true;
  readonly kind: StateKind;
  /** The error code of `insert` for an existing key. */
  readonly duplicateCode: string;
  /** The flags with which `nornicctl` opens the state of a stopped node. */
  readonly offlineFlags?: readonly string[];
  open(library: Library, source: Unchecked, options?: Unchecked): Promise<Node>;
  /** @param writer - a node, or the argument of its leader task */
  put(writer: Node, key: string, value: string, options?: Unchecked): Promise<Written>;
  insert(node: Node, key: string, value: string, options?: Unchecked): Promise<unknown>;
  remove(node: Node, key: string): Promise<unknown>;
  read(node: Node, options?: Unchecked): Promise<Content>;
  /**
   * Blocks apply on one node that runs on a single thread.
   * @returns a function that resumes it
   */
  stall(node: Node, dataDir: string): Promise<() => void>;
  /** Removes a key from the replica of one node that runs on a single thread, bypassing the log. */
  corrupt(node: Node, dataDir: string, key: string): Promise<unknown>;
  /** Whether a replica can detect that without another one. */
  readonly checksItself?: true;
  /** The application's next release, whose `put` has another effect. */
  upgraded?(): Driver<Node>;
  /** What `put` stores, if that is not the value itself. */
  stored?(value: string): string;
  /** Writes as another program would, bypassing the log. */
  putDirectly?(dataDir: string, key: string, value: string): void;
  /** Runs the output of `nornicctl salvage script`, which has one statement. */
  runScript?(node: Node, script: string): Promise<unknown>;
  /** The step of a rejoin that the manual leaves to the operator, for files unknown to the library. */
  removeUndeclaredFiles?(dataDir: string): void;
}

/** Deletes one row as another program would, once the node has committed its open transaction. */
export async function deleteRow(file: string, sql: string, key: string): Promise<void> {
  const connection = new Database(file, { timeout: 0 });
  try {
    await expect.poll(() => connection.exec("BEGIN IMMEDIATE").inTransaction).toBe(true);
    expect(connection.prepare(sql).run(key).changes).toBe(1);
    connection.exec("COMMIT");
  } finally {
    connection.close();
  }
}

/** Delays `applyBatch` of a state machine, or of the selected instances of a prototype. */
export function stallApply<Machine extends StateMachine>(
  target: Machine,
  isSelected: (machine: Machine) => boolean = () => true,
): () => void {
  let resume = (): void => {};
  const resumed = new Promise<void>((resolve) => {
    resume = resolve;
  });
  const { applyBatch } = target;
  const spy = vi.spyOn<StateMachine, "applyBatch">(target, "applyBatch");
  spy.mockImplementation(function (this: Machine, ...args) {
    const apply = () => applyBatch.apply(this, args);
    return isSelected(this) ? resumed.then(apply) : apply();
  });
  onTestFinished(() => spy.mockRestore());
  return resume;
}
