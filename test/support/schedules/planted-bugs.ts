/** Edits of the transaction layer's sources that the schedule checker must detect. */

import type { Language, Topology } from "./schedule.ts";

export interface Bug {
  readonly name: string;
  readonly language: Language;
  readonly topology: Topology;
  readonly edits: readonly (readonly [file: string, text: string, replacement: string])[];
}

export const BUGS: readonly Bug[] = [
  {
    name: "a statement that waited for a lock keeps its stale result",
    language: "sql",
    topology: "one-node",
    edits: [
      [
        "pkg/database/txn/transaction.ts",
        'if (retry === "none" || change === "none")',
        "if (true)",
      ],
    ],
  },
  {
    name: "read sets are not validated",
    language: "sql",
    topology: "one-node",
    edits: [
      [
        "pkg/database/txn/coordinator/coordinator.ts",
        "if (claim.reads !== undefined) {",
        "if (false) {",
      ],
    ],
  },
  {
    name: "locks exclude only the transactions of one node",
    language: "sql",
    topology: "two-nodes",
    edits: [
      [
        "pkg/database/txn/manager.ts",
        "deps.locks ?? leaderLockService(replicator)",
        "localLockService(clock)",
      ],
      [
        "pkg/database/txn/manager.ts",
        'import { Registry } from "./registry.ts";',
        'import { Registry } from "./registry.ts"; import { localLockService } from "../../../test/support/local-locks.ts";',
      ],
    ],
  },
  {
    name: "MERGE does not lock its pattern",
    language: "cypher",
    topology: "two-nodes",
    edits: [
      [
        "pkg/database/session/cypher/hosted-transaction.ts",
        "onMerge: (entity) => locks.onMerge(entity),",
        "",
      ],
    ],
  },
  {
    name: "a transaction commits after it has lost its locks",
    language: "sql",
    topology: "leader-change",
    edits: [
      ["pkg/database/txn/locks/lock-owner.ts", "this.#isLost ||= hadLocks;", ""],
      [
        "pkg/database/txn/coordinator/coordinator.ts",
        "if (name.term === undefined) return false;",
        "return false;",
      ],
    ],
  },
];
