import { decodeEnvelope, type Envelope } from "../../replication/command-envelope.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { GateHost, WriteGate } from "../../replication/index.ts";
import type { WriterGateDeps } from "../../replication/mode/write-gate.ts";
import type { EncodeRegionOperation } from "../../replication/multi-region/operations.ts";
import type { CommandToSql } from "../../replication/ports/command-sql.ts";
import type { VersionGuards } from "../../replication/ports/version-guards.ts";
import type { KeysOf } from "../../replication/raft/requests/blocked-keys.ts";
import type { Clock } from "../../runtime/index.ts";

/** What replication knows about the commands of a kind of state. Without rules they are opaque. */
export interface CommandRules {
  /** DR-12: whether a command deletes data and adds none. */
  onlyDeletes(command: Envelope): boolean;
  readonly keysOf?: KeysOf;
  readonly guards?: VersionGuards;
  readonly commandToSql?: CommandToSql;
  readonly encodeRegionOperation?: EncodeRegionOperation;
  openGate?(host: GateHost, clock: Clock): WriteGate;
  openWriterGate?(host: GateHost, deps: WriterGateDeps): WriteGate;
}

/** A module whose exports are the rules. Functions cannot be sent to the replication thread. */
export interface RulesModule {
  /** Where another thread imports it from. */
  url(): URL;
  /** Imports it into this thread. */
  load(): Promise<CommandRules>;
}

/** Applies `onlyDeletes` to the payload of an entry. A command that it cannot parse is no delete. */
export function deleteRuleOf({ onlyDeletes }: CommandRules): (payload: Uint8Array) => boolean {
  if (typeof onlyDeletes !== "function") {
    const field = "stateKind.commandRules";
    throw new ReplicationError("INVALID", `${field} must export the function onlyDeletes`, {
      field,
    });
  }
  return (payload) => {
    try {
      return onlyDeletes(decodeEnvelope(payload)) === true;
    } catch {
      return false;
    }
  };
}
