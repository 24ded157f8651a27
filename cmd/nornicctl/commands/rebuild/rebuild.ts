import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { BackupError } from "../../../../pkg/backup/errors.ts";
import type { LoadedConfig } from "../../../../pkg/config/index.ts";
import { FILES } from "../../../../pkg/data-dir/layout.ts";
import { EMPTY_HISTORY, historyUpTo } from "../../../../pkg/replication/history/index.ts";
import { type Copy, committedCopy, mergeCopies } from "../../../../pkg/wiring/copies/copy.ts";
import type { Inventory } from "../../../../pkg/wiring/copies/inventory.ts";
import { withBackupCopies } from "../../../../pkg/wiring/copies/open-backup-copies.ts";
import { copyUpTo } from "../../../../pkg/wiring/copies/reconcile.ts";
import { type Chain, continues, endOf } from "../../../../pkg/wiring/copies/select-chain.ts";
import { EXIT } from "../../../exit-codes.ts";
import { Failure, usageError } from "../../failure.ts";
import type { Io } from "../../io.ts";
import type { CommandResult } from "../../output.ts";
import { verifySnapshotFile } from "../snapshot/info.ts";
import { restoreNode } from "../snapshot/restore.ts";
import type { StateOptions } from "../stopped-state.ts";
import { chainSource } from "./chain-source.ts";
import { setAsideCopies, setAsideDirectories } from "./local-copies.ts";
import { takeInventory } from "./take-inventory.ts";

/**
 * Replaces the data of a stopped node by a chain of copies, and sets the old data aside.
 * @param operands - `NAME:INDEX` for each copy; the first may be a snapshot file instead
 */
export function rebuild(
  loaded: LoadedConfig,
  operands: readonly string[],
  options: StateOptions,
  io: Io,
): Promise<CommandResult> {
  return withBackupCopies(loaded.config, async (backup) => {
    const inventory = await takeInventory(loaded, options, backup);
    const items = setAsideDirectories(loaded);
    const needsSetAside = operands.some((operand) => items.has(operand.split("/")[0] ?? ""));
    const setAside = needsSetAside ? await setAsideCopies(loaded, options) : [];
    const { copies } = mergeCopies(inventory.node, backup, ...setAside);
    const chain: Copy[] = [];
    for (const operand of operands) {
      const isFile = chain.length === 0 && !/:\d+$/.test(operand) && existsSync(operand);
      chain.push(isFile ? await fileCopy(operand, io) : resolveOperand(operand, chain, copies));
    }
    return installChain({ loaded, options, io }, inventory, chain);
  });
}

export async function installChain(
  deps: { readonly loaded: LoadedConfig; readonly options: StateOptions; readonly io: Io },
  { backup }: Inventory,
  chain: Chain,
): Promise<CommandResult> {
  const { loaded } = deps;
  const interimFile = join(loaded.config.dataDir, FILES.doctorSnapshot);
  try {
    const source = await chainSource({ ...deps, backup, interimFile }, chain);
    return await restoreNode({ source, loaded, force: true });
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    throw new Failure(
      EXIT.failed,
      error.code,
      `nothing was changed: ${error.message}`,
      "nornicctl doctor",
      { cause: error },
    );
  } finally {
    rmSync(interimFile, { force: true });
  }
}

/** @throws Failure `USAGE` unless the named copy continues the chain up to the named index */
export function resolveOperand(operand: string, chain: Chain, copies: readonly Copy[]): Copy {
  const [, name, index] = /^(.+):(\d+)$/.exec(operand) ?? [];
  const found = copies
    .filter((copy) => copy.name === name && copy.history.last >= Number(index))
    .map((copy) => copyUpTo(copy, Number(index)))
    .find((copy) => (copy.kind === "state" ? chain.length === 0 : continues(chain, copy)));
  if (found !== undefined) return found;
  throw usageError(
    `nothing was changed: ${operand} names no readable copy that continues at entry ${endOf(chain).last + 1}`,
    "nornicctl doctor lists the copies, and prints this command",
  );
}

async function fileCopy(file: string, io: Io): Promise<Copy> {
  const { history = EMPTY_HISTORY, position } = (await verifySnapshotFile(file, io)).manifest;
  const source = { name: file, place: "peer", holder: file } as const;
  return committedCopy(
    source,
    "state",
    historyUpTo({ ...history, last: position.index }, position.index),
  );
}
