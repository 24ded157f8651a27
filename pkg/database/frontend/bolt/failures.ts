import type { Value, ValueMap } from "../../../storage/values/index.ts";
import type { Failure } from "../../session/index.ts";
import { type BoltVersion, isAtLeast } from "./versions.ts";

/** GQL status and description by status code prefix. Longer prefixes come first. */
const GQL_STATUS: readonly (readonly [code: string, status: string, description: string])[] = [
  [
    "Neo.ClientError.Statement.SyntaxError",
    "42001",
    "syntax error or access rule violation - invalid syntax",
  ],
  [
    "Neo.ClientError.Statement.ParameterMissing",
    "42N51",
    "syntax error or access rule violation - invalid parameter",
  ],
  ["Neo.ClientError.Statement.TypeError", "22G03", "data exception - invalid value type"],
  ["Neo.ClientError.Statement", "22000", "data exception"],
  ["Neo.ClientError.Schema", "22000", "data exception"],
  [
    "Neo.ClientError.Security",
    "42NFF",
    "syntax error or access rule violation - permission/access denied",
  ],
  [
    "Neo.ClientError.Database.DatabaseNotFound",
    "22N51",
    "data exception - database does not exist",
  ],
  ["Neo.ClientError.Cluster.NotALeader", "08N07", "connection exception - not the leader"],
  [
    "Neo.ClientError.General.ForbiddenOnReadOnlyDatabase",
    "08N08",
    "connection exception - database is read only",
  ],
  ["Neo.ClientError.Request", "08N06", "connection exception - general network protocol error"],
  ["Neo.ClientError.Transaction", "25000", "invalid transaction state"],
  [
    "Neo.TransientError.General.DatabaseUnavailable",
    "08N09",
    "connection exception - database unavailable",
  ],
  ["Neo.TransientError", "40000", "transaction rollback"],
  [
    "Neo.DatabaseError.Transaction.TransactionCommitFailed",
    "08007",
    "connection exception - transaction resolution unknown",
  ],
  ["Neo", "50N42", "general processing exception - unexpected error"],
];

/** A protocol-level error with a Neo4j status code. */
export class BoltError extends Error {
  readonly code: string;
  override readonly name = "BoltError";
  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}

export const invalidRequest = (message: string) =>
  new BoltError("Neo.ClientError.Request.Invalid", message);

export function failureFields({ code, message }: Failure, version: BoltVersion): ValueMap {
  if (!isAtLeast(version, 5, 7))
    return new Map([
      ["code", code],
      ["message", message],
    ]);
  const [, status, description] = GQL_STATUS.find(([start]) => code.startsWith(start)) as [
    string,
    string,
    string,
  ];
  return new Map<string, Value>([
    ["neo4j_code", code],
    ["message", message],
    ["gql_status", status],
    ["description", `error: ${description}`],
    ["diagnostic_record", diagnosticRecord(classificationOf(code))],
  ]);
}

function classificationOf(code: string): string {
  if (code.startsWith("Neo.ClientError")) return "CLIENT_ERROR";
  return code.startsWith("Neo.TransientError") ? "TRANSIENT_ERROR" : "DATABASE_ERROR";
}

export function diagnosticRecord(classification?: string): ValueMap {
  const record = new Map<string, Value>([
    ["OPERATION", ""],
    ["OPERATION_CODE", "0"],
    ["CURRENT_SCHEMA", "/"],
  ]);
  if (classification !== undefined) record.set("_classification", classification);
  return record;
}
