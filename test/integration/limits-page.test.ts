import { readFileSync, writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import { USER_LIMITS as users } from "../../pkg/admin/auth/principal.ts";
import { HTTP_LIMITS as http } from "../../pkg/admin/http/limits.ts";
import { SERVICE_LIMITS as service } from "../../pkg/admin/limits.ts";
import { RUNNING_MAX } from "../../pkg/admin/listeners/pipelining.ts";
import { CYPHER_LIMITS as cypher } from "../../pkg/database/cypher/limits.ts";
import { BOLT_LIMITS as bolt } from "../../pkg/database/frontend/bolt/limits.ts";
import { POSTGRES_LIMITS as postgres } from "../../pkg/database/frontend/postgres/limits.ts";
import { QUERY_LIMITS as query } from "../../pkg/database/session/limits.ts";
import { SQL_LIMITS as sql } from "../../pkg/database/session/sql/limits.ts";
import { TRANSFER_LIMITS as transfer } from "../../pkg/database/transfer/limits.ts";
import { TXN_LIMITS } from "../../pkg/database/txn/index.ts";
import { HRANA_LIMITS as hrana } from "../../pkg/hrana/limits.ts";
import { DEFAULT_LIMITS as replication } from "../../pkg/replication/limits.ts";
import { MEMBERS_MAX } from "../../pkg/replication/raft/core/membership.ts";
import { SET_ASIDE_ITEMS_MAX } from "../../pkg/replication/set-aside/index.ts";
import { ARCHIVE_LIMITS } from "../../pkg/state-machine/request-archive.ts";
import { REGION_LIMITS as region } from "../../pkg/storage/crdt/limits.ts";
import { FULLTEXT_LIMITS as fulltext } from "../../pkg/storage/fulltext/limits.ts";
import { CREATION_LIST_BYTES_MAX } from "../../pkg/storage/graph/creation-batch.ts";
import { STORAGE_LIMITS as storage } from "../../pkg/storage/limits.ts";

const PAGE = new URL("../../docs/reference/limits.md", import.meta.url);
const GENERATED = /(?<=<!-- limits: generated, do not edit -->\n)[\s\S]*(?=<!-- end of limits -->)/;
const MIB = 1024 * 1024;

const count = (value: number) => value.toLocaleString("en-US");
const bytes = (value: number) => (value < MIB ? `${count(value)} bytes` : `${value / MIB} MiB`);
const seconds = (ms: number) => `${count(ms / 1000)} s`;

type Row = readonly [limit: string, value: string, whenExceeded: string];

const SECTIONS: Readonly<Record<string, readonly Row[]>> = {
  Data: [
    ["id of a node or edge", bytes(storage.idBytesMax), "`TOO_LARGE`"],
    ["label, edge type or property key", bytes(storage.nameBytesMax), "`TOO_LARGE`"],
    ["labels per node", count(storage.labelsMax), "`TOO_LARGE`"],
    ["properties of one entity", bytes(storage.commandBytesMax), "`TOO_LARGE`"],
    ["nesting depth of a value", count(storage.valueDepthMax), "`INVALID`"],
    ["SQL primary or unique key", bytes(storage.rowKeyBytesMax), "`54000`"],
    [
      "log entries with retained changes and results",
      count(storage.rememberedRequestsMax),
      "`COMPACTED`; see [retries](../concepts/durability.md#retries)",
    ],
    ["request ids in 24 hours, except UUIDv7", count(ARCHIVE_LIMITS.undatedIdsMax), "`OVERLOADED`"],
  ],
  Writes: [
    ["size of a batch or write set", bytes(storage.commandBytesMax), "`TOO_LARGE`"],
    ["command of any state machine", bytes(replication.commandBytesMax), "`TOO_LARGE`"],
    ["writes in flight per replicator", count(replication.pendingProposalsMax), "`OVERLOADED`"],
    ["edges removed with one node", count(storage.detachEdgesMax), "`TOO_LARGE`"],
    [
      "characters of the changed entities, before plus after",
      count(storage.changedCharsMax),
      "`TOO_LARGE`",
    ],
    [
      "default timeout (`NORNICDB_CLUSTER_RAFT_COMMIT_TIMEOUT`), longer for large writes",
      seconds(replication.commitTimeoutMs),
      "`COMMIT_UNKNOWN`",
    ],
    [
      "items that repairs set aside; `NORNICDB_SET_ASIDE_MAX_BYTES` limits their size",
      count(SET_ASIDE_ITEMS_MAX),
      "repair stops",
    ],
    [
      "minimum free disk space (`NORNICDB_DISK_RESERVE_BYTES`)",
      bytes(replication.freeBytesMin),
      "`OVERLOADED`",
    ],
  ],
  openCypher: [
    [
      "changes of a transaction, about 100 bytes each plus their properties",
      bytes(storage.commandBytesMax),
      "`ArgumentError`",
    ],
    [
      "the same at most, if they form a [creation batch](../architecture/storage.md#loads)",
      bytes(CREATION_LIST_BYTES_MAX),
      "`ArgumentError`",
    ],
    ["buffered result of a writing statement", bytes(query.keptBytesMax), "`ArgumentError`"],
    ["open transactions per node", count(query.transactionsMax), "`OVERLOADED`"],
    [
      "idle time of a transaction (`NORNICDB_QUERY_IDLE_TIMEOUT`)",
      seconds(query.idleMs),
      "rollback",
    ],
    ["lock wait", seconds(query.lockWaitMs), "transient error"],
    ["retries after write conflicts", count(TXN_LIMITS.attemptsMax), "transient error"],
    ["nesting depth of a statement", count(cypher.syntaxDepthMax), "`SyntaxError`"],
    ["elements of `range()`", count(cypher.listItemsMax), "`ArgumentError`"],
    ["one regular expression match, tried twice", seconds(cypher.matchMs), "`ArgumentError`"],
    [
      "characters of a full-text search string",
      count(fulltext.queryCharsMax),
      "`ProcedureCallFailed`",
    ],
    [
      "its terms, times the properties that each searches",
      count(fulltext.queryTermsMax),
      "`ProcedureCallFailed`",
    ],
    ["its nesting depth", count(fulltext.queryDepthMax), "`ProcedureCallFailed`"],
    [
      "characters of a regular expression in it",
      count(fulltext.regexpCharsMax),
      "`ProcedureCallFailed`",
    ],
    ["characters per CSV record", count(query.csvRecordCharsMax), "`ExternalResourceFailed`"],
  ],
  SQL: [
    ["rows and unique-index entries per transaction", count(storage.rowStepsMax), "`54000`"],
    ["idle time of a REPEATABLE READ transaction", seconds(sql.idleViewMs), "`25P03`"],
    ["executions of a statement under write conflicts", count(TXN_LIMITS.attemptsMax), "`40001`"],
    [
      "prepared statements, portals or savepoints per connection",
      count(postgres.statementsMax),
      "`53000`",
    ],
    // These three are fixed in SQLite.
    [
      "notifications buffered during a transaction",
      bytes(sql.noticeBytesMax),
      "the connection is closed",
    ],
    ["tables in one join", count(64), "`54001`"],
    ["columns of a result", count(2_000), "`54011`"],
    ["parameters of a statement; 65,535 in `INSERT … VALUES`", count(32_766), "`54001`"],
  ],
  "Requests and connections": [
    ["HTTP request body", bytes(http.bodyBytesMax), "413"],
    ["Bolt message", bytes(bolt.messageBytesMax), "`Neo.ClientError.Request.Invalid`"],
    ["PostgreSQL message", bytes(postgres.messageBytesMax), "`08P01`"],
    ["items per page", count(storage.pageMax), "`INVALID`"],
    ["`where.` predicates per HTTP search", count(http.conditionsMax), "`INVALID`"],
    ["`?timeout=`", seconds(service.timeoutMsMax), "`INVALID`"],
    ["requests in flight per node", count(service.requestsInFlightMax), "`OVERLOADED`"],
    [
      "bytes in flight per node; less under a [memory budget](#memory)",
      bytes(service.bytesInFlightMax),
      "`OVERLOADED`",
    ],
    ["change streams per node", count(service.changeStreamsMax), "`OVERLOADED`"],
    ["listeners on `/events`", count(service.eventListenersMax), "closed with 1013"],
    ["time to send an HTTP request", seconds(http.requestTimeoutMs), "408"],
    ["unread HTTP stream", seconds(http.streamStallMs), "it is closed"],
    ["unread Bolt response", seconds(bolt.stallTimeoutMs), "the connection is closed"],
    ["unread SQL response", seconds(postgres.stallTimeoutMs), "the connection is closed"],
    [
      "open results per Bolt transaction",
      count(bolt.openResultsMax),
      "`Neo.ClientError.Request.Invalid`",
    ],
    [
      "pipelined HTTP requests per listener",
      `${count(http.pipelinedRequestsMax)}, of which ${RUNNING_MAX} per connection run at once`,
      "the connection with the most is closed; in a burst of twice that number, so is each that sends more",
    ],
    ["HTTP connections", count(http.connectionsMax), "the new one is closed"],
    ["Bolt connections", count(bolt.connectionsMax), "the new one is closed"],
    ["SQL connections", count(postgres.connectionsMax), "`53300`"],
    ["idle time of an HTTP connection", seconds(http.keepAliveTimeoutMs), "it is closed"],
    ["idle time of a Bolt connection", seconds(bolt.idleTimeoutMs), "it is closed"],
  ],
  "libSQL clients": [
    ["request", bytes(hrana.bodyBytesMax), "`TOO_LARGE`; a WebSocket is closed"],
    ["request with its response in JSON", bytes(hrana.responseBytesMax), "`TOO_LARGE`"],
    ["requests and unsent responses of all clients", bytes(hrana.memoryBytesMax), "`OVERLOADED`"],
    ["response in a transaction of another node", bytes(hrana.forwardedBytesMax), "`TOO_LARGE`"],
    ["open streams", count(hrana.streamsMax), "`OVERLOADED`"],
    ["idle time of a transaction", seconds(hrana.streamIdleMs), "`STREAM_EXPIRED`"],
    ["time in which a client reads nothing", seconds(hrana.streamStallMs), "disconnected"],
  ],
  Users: [
    ["stored users", count(users.usersMax), "`TOO_LARGE`"],
    ["characters of a user name", count(users.nameCharsMax), "`INVALID`"],
    [
      "characters of a password",
      `${users.passwordCharsMin} to ${count(users.passwordCharsMax)}`,
      "`INVALID`",
    ],
  ],
  Imports: [
    [
      "characters of a record, line or SQL transaction",
      count(transfer.recordCharsMax),
      "`BAD_INPUT`",
    ],
    ["time without a reachable leader", seconds(transfer.retryMs), "it stops, and can be resumed"],
  ],
  Clusters: [
    ["members of a Raft cluster", count(MEMBERS_MAX), "the change is refused"],
    ["remote regions", count(region.othersMax), "invalid configuration"],
    ["ended conflicts listed", count(region.closedConflictsMax), "the oldest is dropped"],
    [
      "open conflicts of one entity whose versions are superseded",
      `${count(region.retainedConflictsMax)}, or ${count(region.retainedCharsMax)} characters`,
      "a write that supersedes another fails with `CONFLICT`",
    ],
  ],
};

function render([title, rows]: readonly [string, readonly Row[]]): string {
  const lines = rows.map((row) => `| ${row.join(" | ")} |\n`).join("");
  return `\n## ${title}\n\n| limit | value | when exceeded |\n|---|---|---|\n${lines}`;
}

it("docs/reference/limits.md is up to date; UPDATE=1 regenerates it", () => {
  const page = readFileSync(PAGE, "utf8");
  const tables = `${Object.entries(SECTIONS).map(render).join("")}\n`;
  if (process.env.UPDATE === "1") writeFileSync(PAGE, page.split(GENERATED).join(tables));
  else expect(GENERATED.exec(page)?.[0]).toBe(tables);
});
