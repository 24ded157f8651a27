import type { SalvageRules } from "../../replication/ha-standby/salvage/salvage-rules.js";
import { isAccepted, UNKNOWN_OUTCOME } from "../../replication/outcomes/outcome-files.js";
import { outcomeKey } from "../../replication/outcomes/outcome-log.js";
import type { OpenModeDeps } from "./peer-mode-deps.js";

export function salvageRulesOf({ kind, rules, evidence, skips }: OpenModeDeps): SalvageRules {
  return {
    guards: rules?.guards,
    toSql: rules?.commandToSql,
    replayHazard: kind.unsupported.salvageReplay,
    findRejected(entries) {
      const applied = skips?.filter(entries) ?? entries;
      const outcomes = evidence?.files.lookUp(entries.map(outcomeKey));
      return entries.map((entry, at) => {
        const outcome = outcomes?.[at] ?? UNKNOWN_OUTCOME;
        return applied[at] !== entry || (outcome !== UNKNOWN_OUTCOME && !isAccepted(outcome));
      });
    },
  };
}
