import { sh } from "../../../../pkg/base/shell.ts";
import type { LoadedConfig } from "../../../../pkg/config/index.ts";
import { BACKUP } from "../../../../pkg/wiring/copies/copy.ts";
import {
  copiesOf,
  reasonsToChoose,
  verifyBackup,
} from "../../../../pkg/wiring/copies/inventory.ts";
import { withBackupCopies } from "../../../../pkg/wiring/copies/open-backup-copies.ts";
import { selectChain } from "../../../../pkg/wiring/copies/select-chain.ts";
import { EXIT } from "../../../exit-codes.ts";
import { Failure, usageError } from "../../failure.ts";
import type { Io } from "../../io.ts";
import type { StateOptions } from "../stopped-state.ts";
import { lossesText, operandsOf } from "./chain-text.ts";
import { installChain } from "./rebuild.ts";
import { takeInventory } from "./take-inventory.ts";

export interface RecoverOptions extends StateOptions {
  readonly yes?: boolean | undefined;
  /** The node's id or `backup`. */
  readonly keep?: string | undefined;
}

/**
 * NC-58: brings a node to the longest chain of its own copies and its backup's, because a forced
 * recovery supersedes the backup. Changes nothing without `yes`.
 * @returns the rows that describe the result
 */
export function catchUp(
  loaded: LoadedConfig,
  options: RecoverOptions,
  io: Io,
): Promise<Record<string, string>> {
  const { yes, keep } = options;
  return withBackupCopies(loaded.config, async (backup) => {
    const inventory = await takeInventory(loaded, options, backup);
    const { self, node, isRestored } = inventory;
    if (isRestored && keep === undefined) return {};
    await verifyBackup(inventory);
    const { copies } = copiesOf(inventory);
    const sides = backup.copies.length > 0 ? [self, BACKUP] : [self];
    const choices = sides
      .map(
        (side) => `${sh`--keep ${side}`} loses ${lossesText(inventory, selectChain(copies, side))}`,
      )
      .join("; ");
    if (keep !== undefined && !sides.includes(keep))
      throw usageError(`nothing was changed: ${sh`--keep ${keep}`} names no side`, choices);
    if (keep === self && node.defect === undefined) return {};
    const selection = selectChain(copies, keep);
    const { chain, losses } = selection;
    const reasons = keep === undefined ? reasonsToChoose(inventory, selection) : [];
    const isIncomplete = losses.length > 0 && (keep === undefined || chain.length === 0);
    if (isIncomplete && node.defect !== undefined) reasons.unshift(node.defect);
    if (reasons.length > 0) {
      const cause = reasons.join("; ");
      if (!yes) return { refused: cause, choices };
      throw new Failure(
        EXIT.failed,
        "CONFLICT",
        `nothing was changed: ${cause}`,
        `correct that, or choose: ${choices}`,
      );
    }
    if (selection.target.last === 0 || chain.length === 0 || chain[0]?.kind === "directory")
      return {};
    if (yes) await installChain({ loaded, options, io }, inventory, chain);
    return { "continues from": operandsOf(chain).join(" ") };
  });
}
