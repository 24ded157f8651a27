import { NO_POSITION } from "../../../base/index.ts";
import type { ContentCheck } from "../../../replication/ports/index.ts";
import type { EngineState, StateRules } from "../../apply/state-engine.ts";
import { changesFloor } from "../../graph/queries.ts";
import {
  type Findings,
  type IndexCheck,
  noFindings,
  recordCorruption,
} from "../../integrity/check-records.ts";
import type { Pause } from "../../integrity/inspect-content.ts";
import { checkedRows } from "../applied-rows.ts";
import { storedChunks } from "../archived-ids.ts";
import type { Connection } from "../connection.ts";
import type { SqliteModel } from "../model.ts";
import { idempotencyWindow, readState } from "../schema.ts";

/** `connection` must hold one read snapshot throughout. */
export async function checkStore(
  connection: Connection,
  model: Pick<SqliteModel<StateRules>, "check">,
  pause: Pause,
  indexCheck?: IndexCheck,
): Promise<ContentCheck> {
  const found = noFindings();
  const state = stateOf(connection, found);
  const sums = await model.check(connection, found, pause, indexCheck);
  await checkRows(connection, state, found, pause);
  const stored = state === undefined ? sums : shardsOf(state);
  // Report mismatches of the store-wide checksums only if no corruption was found, since a corrupt
  // record causes one too. They then indicate missing or stale records.
  const explained = found.damagedCount > 0 || found.other.length > 0;
  const shards = explained ? [] : sums.flatMap((sum, at) => (sum === stored[at] ? [] : [at]));
  return { position: state?.position ?? NO_POSITION, shards, ...found };
}

export function shardsOf({ digest }: Pick<EngineState, "digest">): readonly number[] {
  return [...new Float64Array(new Uint8Array(digest).buffer)];
}

function stateOf(connection: Connection, found: Findings): EngineState | undefined {
  try {
    return readState(connection);
  } catch (error) {
    recordCorruption(error, found);
    return undefined;
  }
}

async function checkRows(
  connection: Connection,
  state: EngineState | undefined,
  found: Findings,
  pause: Pause,
): Promise<void> {
  const floor = state && changesFloor(state, idempotencyWindow(connection));
  const stored = { floor: floor ?? Number.POSITIVE_INFINITY, lastRow: state?.lastRow };
  try {
    for (const _ of checkedRows(connection, stored)) await pause();
    for (const _ of storedChunks(connection)) await pause();
  } catch (error) {
    recordCorruption(error, found);
  }
}
