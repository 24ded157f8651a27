/** The generated blocks of docs/benchmarks.md, by the name in their opening comment. */
import { WORK } from "../support/transaction-work.ts";
import type { Bar } from "./chart.ts";
import { commandOf, FILES, PEOPLE, SOAK } from "./parts.ts";
import { type ReadSaved, rounded, type Saved } from "./saved.ts";

type Cells = readonly (string | number)[];

function table(head: Cells, rows: readonly Cells[]): string {
  const line = (cells: Cells): string =>
    `| ${cells.map((cell) => (typeof cell === "number" ? rounded(cell) : cell)).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

/** The commands that measured these results. */
function commands(...results: Pick<Saved, "command">[]): string {
  return `\`\`\`sh\n${results.map(({ command }) => command).join("\n")}\n\`\`\`\n\n`;
}

interface Comparison {
  readonly file: string;
  readonly subject: string;
  readonly load: string;
  readonly peer: string;
  /** The names of the two saved rows. */
  readonly rows: readonly [string, string];
}

const inFlight = (...widths: number[]): string[] => widths.map((width) => `${width} in flight`);
const SMALL = inFlight(1, 64, 1024);
const ALL = [...SMALL, "16 in flight, 64 KB"];

function beside(
  peer: string,
  file: string,
  kind: string,
  loads: readonly string[],
  subject = kind,
): Comparison[] {
  return loads.map((load) => ({
    file,
    subject,
    load,
    peer,
    rows: [`${kind}, ${load}`, `${peer}, ${load}`],
  }));
}

const RAFT = [
  ...beside("hashicorp/raft", "replicator", "StateMachine", ALL),
  ...beside("hashicorp/raft", "replicator-defined", "defineStateMachine", ALL),
  ...beside("hashicorp/raft", "replicator-graph", "graph", SMALL),
];
const PAIR = beside("Redis", "ha-memory", "StateMachine", inFlight(1, 64, 256), "pair");
/** dqlite has one connection, so only single calls are comparable. */
const SQLITE = [
  ["write", 1],
  ["transaction", 1],
].map(
  ([work, width]): Comparison => ({
    file: "sqlite",
    subject: `SQLite ${work}`,
    load: `${width} in flight`,
    peer: "dqlite",
    rows: [`openSqlite ${work}, ${width}`, `dqlite ${work}, ${width}`],
  }),
);

export function writeRatios(read: ReadSaved): Bar[] {
  return [...RAFT, ...PAIR, ...SQLITE].map(({ file, subject, load, peer, rows: [own, other] }) => ({
    label: `${subject}, ${load} / ${peer}`,
    ratio: read(file).figure(own) / read(file).figure(other),
  }));
}

function writes(read: ReadSaved, comparisons: readonly Comparison[]): string {
  const first = comparisons[0] as Comparison;
  const rows = comparisons.map(({ file, subject, load, rows: [own, other] }) => {
    const { figure } = read(file);
    return [
      subject,
      load,
      figure(own),
      figure(own, "p50Ms"),
      figure(other),
      (figure(own) / figure(other)).toFixed(2),
    ];
  });
  const head = ["subject", "load", "per second", "median ms", `${first.peer} per second`, "ratio"];
  return commands(read(first.file)) + table(head, rows);
}

function sqlite(read: ReadSaved): string {
  const concurrent = (field?: string): string =>
    rounded(read("sqlite").figure("openSqlite write, 64", field));
  return `${writes(read, SQLITE)}\n| SQLite write | 64 in flight | ${concurrent()} | ${concurrent("p50Ms")} |  |  |`;
}

function files(read: ReadSaved): string {
  const saved = read("files");
  const many = "100 MB in 1,000 files";
  const ratios = [
    ["a commit without a changed file", "commit", "listedMs", "no `NORNICDB_FILES`"],
    [many, many, "filesMs", "`sqlite import` of 100 MB"],
  ].map(([title = "", row = "", field, base = ""]) => [
    title,
    saved.figure(row, field),
    base,
    saved.figure(row, "ratio").toFixed(2),
  ]);
  const figure = (field: string): number => saved.figure(`${FILES} files`, field);
  const start = [
    FILES,
    ...["firstStartMs", "restartMs"].map((field) => figure(field) / 1_000),
    ...["peakMib", "dataDirMb"].map(figure),
    figure("idleCpuPercent").toFixed(1),
  ];
  const head = ["files", "first start, s", "restart, s", "peak memory, MiB", "data directory, MB"];
  return `${commands(saved)}${table(["work", "ms", "relative to", "ratio"], ratios)}

${table([...head, "idle CPU, %"], [start])}`;
}

function transactions(read: ReadSaved): string {
  const saved = read("transactions");
  const rows = Object.keys(WORK).map((work) => {
    const ms = (subject: string): number => saved.figure(`${work}: ${subject}`, "ms");
    const ratios = ["preload", "run"].flatMap((way) =>
      ["leader", "follower"].map((role) => (ms(`${way}, ${role}`) / ms("postgres")).toFixed(2)),
    );
    return [work, ms("plain"), ms("postgres"), ...ratios];
  });
  const roles = ["leader", "follower", "leader, `run`", "follower, `run`"];
  return commands(saved) + table(["work", "plain file, ms", "PostgreSQL, ms", ...roles], rows);
}

function requests(read: ReadSaved): string {
  const saved = read("requests");
  const rows = ["read", "insert", "form", "mixed"].flatMap((route) =>
    [1, 32].map((clients) => [
      `\`${route}\``,
      clients,
      ...["listed, WAL", "named", "PostgreSQL"].map((subject) =>
        saved.figure(`${route}, ${clients} clients, 10000 rows: ${subject}`),
      ),
    ]),
  );
  const head = ["request", "clients", "listed directory", "named database", "PostgreSQL"];
  return commands(saved) + table(head, rows);
}

function failover(read: ReadSaved): string {
  const saved = read("failover");
  const signals = ["SIGKILL", "SIGTERM", "SIGSTOP"];
  const rows = signals.flatMap((signal) =>
    ["raft", "pair", "etcd"].map((system) => [
      `\`${signal}\``,
      system,
      ...["pauseMs", "failedWrites", "failedReads"].map((field) =>
        saved.figure(`${system}, ${signal}`, field),
      ),
    ]),
  );
  const head = ["signal", "system", "pause, ms", "failed writes", "failed reads"];
  return commands(saved) + table(head, rows);
}

function application(read: ReadSaved): string {
  const saved = read("application");
  const seconds = (row: string, field: string): string =>
    (saved.figure(row, field) / 1_000).toFixed(1);
  const pauses = ["kill", "silent failure", "planned move"].map((event) => [
    event,
    seconds(event, "pauseMs"),
    seconds(event, "longestMs"),
    saved.figure(event, "failedRequests"),
  ]);
  const processes = [
    ["the application on a plain file", "plain", "application"],
    ["the application under `run`", "run", "application"],
    ["`run` with its node, before the application starts", "run", "node"],
  ].map(([title = "", row = "", part]) => [
    title,
    rounded(saved.figure(row, `${part}Ms`), 2),
    Math.round(saved.figure(row, `${part}Mib`)),
  ]);
  return `${commands(saved)}${table(["event", "pause, s", "longest, s", "failed requests"], pauses)}

${table(["process", "start, ms", "resident memory, MiB"], processes)}`;
}

/** Compares the design's targets for a pair with their results. */
function targets(read: ReadSaved): string {
  const latency = read("ha-latency");
  const sync = read("ha-full-sync");
  const verification = read("ha-verification");
  const added = read("ha-own-cores").figure("200 writes/s", "addedPercent");
  const delayMs = latency.figure("sending delay", "p99Ms");
  const lag = latency.figure("lag", "p99");
  const syncS = sync.figure("full sync", "p50Ms") / 1_000;
  const verified = "semi_sync, 64 in flight, verified every second";
  const kept = 100 * verification.figure(verified, "ratio");
  const inMemory = read("ha-memory").figure("StateMachine, 64 in flight");
  const graph = verification.figure(verified);
  const hours = soakOf(read).minutes / 60;
  const recovered = read("recovery");
  const worstS = (field: string): number =>
    Math.max(...recovered.rows.map(({ name }) => recovered.figure(name, field))) / 1_000;
  const met = (isMet: boolean): string => (isMet ? "yes" : "**no**");
  const rows: Cells[] = [
    ["median latency that `async` adds, %", "under 5", rounded(added, 2), met(added < 5)],
    ["sending delay at p99, upper bound in ms", "at most 10", delayMs, met(delayMs <= 10)],
    ["standby's lag at p99, entries", "under 100", lag, met(lag < 100)],
    ["writes per second, map in memory", "at least 10,000", inMemory, met(inMemory >= 10_000)],
    ["writes per second, graph", "at least 10,000", graph, met(graph >= 10_000)],
    ["full synchronization of 1,000,000 entries, s", "under 60", syncS, met(syncS < 60)],
    ["throughput with verification, % of that without", "no visible effect", kept, ""],
    ["worst recovery time of any mode, s", "under 10", worstS("rtoMs"), met(worstS("rtoMs") < 10)],
    ["worst recovery point of any mode, s", "under 1", worstS("rpoMs"), met(worstS("rpoMs") < 1)],
    ["[soak](#soak-test) without loss or growth, hours", "24", hours, met(hours >= 24)],
    [
      "[corrupt or malicious messages](#corrupt-and-malicious-messages)",
      "detected",
      "with a secret or TLS, unless a member lies",
      "partly",
    ],
  ];
  return (
    commands(latency, verification, sync) + table(["measure", "target", "result", "met"], rows)
  );
}

function addedLatency(read: ReadSaved): string {
  const saved = read("ha-own-cores");
  const rows = [200, 1_000].map((rate) => {
    const figure = (field: string): number => saved.figure(`${rate} writes/s`, field);
    return [rate, figure("standaloneMs"), figure("asyncMs"), rounded(figure("addedPercent"), 2)];
  });
  const head = ["writes per second", "standalone, ms", "`async` pair, ms", "added, %"];
  return commands(saved) + table(head, rows);
}

/** Lists the worst write pause (RTO) and the age of the oldest lost write (RPO) of each case. */
function recovery(read: ReadSaved): string {
  const saved = read("recovery");
  const rows = saved.rows.map(({ name }) => [
    name,
    ...["rtoMs", "rpoMs"].map((field) => saved.figure(name, field) / 1_000),
  ]);
  return (
    commands(saved) + table(["case", "RTO, s (target: under 10)", "RPO, s (target: under 1)"], rows)
  );
}

interface Soak {
  readonly minutes: number;
  readonly writes: number;
  readonly faults: number;
  readonly peaks: Readonly<Record<string, readonly number[]>>;
}

const soakOf = (read: ReadSaved): Soak => read("soak-files").rows[0] as unknown as Soak;

function soak(read: ReadSaved): string {
  const { minutes, writes, faults, peaks } = soakOf(read);
  const totals = [minutes, writes, faults].map((count) => count.toLocaleString("en-US"));
  const rows = Object.entries(peaks).map(([name, thirds]) => [name, ...thirds]);
  const command = commandOf({ ...SOAK, variables: { CHAOS_MINUTES: minutes } });
  return `${commands({ command })}${table(["minutes", "writes", "faults"], [totals])}

${table(["peak of any node", "first third", "second third", "last third"], rows)}`;
}

function exceptions(read: ReadSaved): string {
  const saved = read("exceptions");
  const rows = saved.rows.map(({ name }) => [
    Number(name),
    ...["first", "typical", "slowest"].map((field) => saved.figure(name, field)),
  ]);
  return (
    commands(saved) +
    table(["records", "first exception", "its repetition", "slowest other write"], rows)
  );
}

function queries(read: ReadSaved): string {
  const saved = read(`queries-${PEOPLE}`);
  const row = (title: string, name: string, field = "value"): Cells => [
    title,
    ...["this build", "ladybug"].map((engine) => saved.figure(`${engine}, ${name}`, field)),
  ];
  const groups = { traversal: "traversals", scan: "whole-graph scans", mixed: "mixed shapes" };
  const rows = [
    ...Object.entries(groups).flatMap(([group, title]) => [
      row(`${title}, first, ms`, group, "firstMs"),
      row(`${title}, repeated, ms`, group),
    ]),
    ...["peak memory, MiB", "on disk, MiB", "load, s"].map((total) => row(total, total)),
  ];
  return commands(saved) + table(["work", "`openGraph`", "LadybugDB"], rows);
}

export const BLOCKS: Readonly<Record<string, (read: ReadSaved) => string>> = {
  machine: (read) =>
    `All nodes and clients share one Linux machine (${read("replicator").machine}).`,
  targets,
  async: addedLatency,
  recovery,
  soak,
  raft: (read) => writes(read, RAFT),
  pair: (read) => writes(read, PAIR),
  sqlite,
  failover,
  application,
  requests,
  transactions,
  files,
  exceptions,
  queries,
};
