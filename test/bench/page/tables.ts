/** The generated blocks of docs/benchmarks.md, by the name in their opening comment. */
import type { Bar } from "./chart.js";
import { type ReadSaved, rounded, type Saved } from "./saved.js";

type Cells = readonly (string | number)[];

function table(head: Cells, rows: readonly Cells[]): string {
  const line = (cells: Cells): string =>
    `| ${cells.map((cell) => (typeof cell === "number" ? rounded(cell) : cell)).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

const assignments = ({ variables }: Saved): string =>
  Object.entries(variables)
    .map(([key, value]) => `${key}=${value} `)
    .join("");

const shell = ({ cpuModel }: Saved, ...lines: string[]): string =>
  `\`\`\`sh\n# on ${cpuModel}\n${lines.join("\n")}\n\`\`\`\n\n`;

const command = (saved: Saved, benchmark: string): string =>
  shell(saved, `${assignments(saved)}npm run bench -- ${benchmark}`);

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
  return command(read(first.file), first.file) + table(head, rows);
}

function sqlite(read: ReadSaved): string {
  const concurrent = (field?: string): string =>
    rounded(read("sqlite").figure("openSqlite write, 64", field));
  return `${writes(read, SQLITE)}\n| SQLite write | 64 in flight | ${concurrent()} | ${concurrent("p50Ms")} |  |  |`;
}

/** For each rate, the median latency of a standalone node, and what a pair adds to it. */
const ASYNC_RATES = [200, 1_000];

/** The design target of `async`, and the graph's throughput, beside the previous release. */
function builds(read: ReadSaved): string {
  const [latency, cpu] = [read("ha-builds-async"), read("ha-builds-cpu")];
  const row = (title: string, saved: Saved, name: string, field: string, digits = 3): Cells => [
    title,
    ...["current", "baseline"].map((build) =>
      rounded(saved.figure(`${build}, ${name}`, field), digits),
    ),
  ];
  const busy = "semi_sync, 64 in flight";
  const rows = [
    ...ASYNC_RATES.map((rate) => {
      const title = `latency that \`async\` adds at ${rounded(rate)} writes per second, %`;
      return row(title, latency, `${rate} writes/s`, "addedPercent", 2);
    }),
    row("`semi_sync` with 64 in flight, writes per second", cpu, busy, "writesPerSecond"),
    row("the same, CPU time of both nodes per write, µs", cpu, busy, "cpuMicrosecondsPerWrite"),
  ];
  return command(latency, "ha-builds") + table(["measure", "this version", "0.8.0"], rows);
}

function commits(read: ReadSaved): string {
  const saved = read("commits");
  const rows = Object.entries({ cold: "the first 1,600", warm: "after 5,000" }).map(
    ([phase, title]) => {
      const ms = (name: string): number => saved.figure(`${phase}: ${name}`, "ms");
      const ratio = (way: string): string => (ms(`${way}, leader`) / ms("postgres")).toFixed(2);
      return [title, ms("postgres"), ratio("preload"), ratio("run")];
    },
  );
  const head = ["inserts", "PostgreSQL, ms", "leader", "leader, `run`"];
  return command(saved, "transactions") + table(head, rows);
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
  const counts = saved.rows.flatMap(({ name }) => /^\d+(?= files$)/.exec(name) ?? []).map(Number);
  const sizes = counts.map((count) => {
    const figure = (field: string): number => saved.figure(`${count} files`, field);
    return [
      count,
      ...["firstStartMs", "restartMs"].map((field) => figure(field) / 1_000),
      ...["peakMib", "dataDirMb"].map(figure),
      figure("idleCpuPercent").toFixed(1),
    ];
  });
  const head = ["files", "first start, s", "restart, s", "peak memory, MiB", "data directory, MB"];
  return `${command(saved, "files")}${table(["work", "ms", "relative to", "ratio"], ratios)}

${table([...head, "idle CPU, %"], sizes)}`;
}

function libsql(read: ReadSaved): string {
  const saved = read("libsql-writes");
  const megabytes = rounded(Number(saved.variables.BENCH_MB ?? 1_000));
  const ratio = (row: string): string => saved.figure(row, "ratio").toFixed(2);
  return (
    command(saved, "libsql-writes") +
    table(
      ["work", "relative to", "CPU time"],
      [
        ...[1, 32].map((width) => [
          `a batch of one insert, ${width} in flight`,
          "that insert alone",
          ratio(`batch, ${width}`),
        ]),
        [
          `the rebuild of a table of ${megabytes} MB, on the busiest node`,
          "plain better-sqlite3",
          ratio("rebuild"),
        ],
      ],
    )
  );
}

function drivers(read: ReadSaved): string {
  const saved = read("sqlite-drivers");
  const ms = (row: string): number => 1_000 / saved.figure(row);
  const compared = (title: string, row: string, otherTitle: string, other: string): Cells => [
    title,
    ms(row),
    otherTitle,
    (ms(row) / ms(other)).toFixed(2),
  ];
  const added = (field: string): string =>
    rounded(saved.figure("start, replicated", field) - saved.figure("start, plain", field));
  const times = table(
    ["work", "ms", "relative to", "ratio"],
    [
      compared("a point read on the leader", "driver read", "plain better-sqlite3", "plain read"),
      compared(
        "a write with `better-sqlite3`",
        "driver write",
        "`db.execute`",
        "openSqlite write, 1",
      ),
      compared(
        "a write with `sqlite3`",
        "driver write, sqlite3",
        "`db.execute`",
        "openSqlite write, 1",
      ),
    ],
  );
  return `${command(saved, "sqlite-drivers")}${times}\n\nOn a single node, the preload adds ${added("ms")} ms and ${added("mib")} MiB up to the first write.`;
}

function transactions(read: ReadSaved): string {
  const [near, far] = [read("transactions"), read("transactions-delayed")];
  const row = (saved: Saved, work: string, title = work): Cells => {
    const postgresMs = saved.figure(`${work}: postgres`, "ms");
    const ratios = ["preload", "run"].flatMap((way) =>
      ["leader", "follower"].map((role) =>
        (saved.figure(`${work}: ${way}, ${role}`, "ms") / postgresMs).toFixed(2),
      ),
    );
    return [title, postgresMs, ...ratios];
  };
  const head = ["work", "PostgreSQL, ms", "leader", "follower", "leader, `run`", "follower, `run`"];
  const rows = [
    ...["1 read", "1 insert", "5 reads", "30 statements", "2,000 inserts"].map((work) =>
      row(near, work),
    ),
    ...["5 reads", "30 statements"].map((work) => row(far, work, `${work}, with a delay`)),
  ];
  const commands = [near, far].map((saved) => `${assignments(saved)}npm run bench -- transactions`);
  return shell(near, ...commands) + table(head, rows);
}

function reads(read: ReadSaved): string {
  const saved = read("reads");
  const latency = (title: string, row: string): Cells => [
    title,
    saved.figure(row, "own"),
    saved.figure(row, "other"),
  ];
  const plainUs = saved.figure("library: leader beside a writer", "other");
  const rate = (title: string, row: string): Cells => [
    title,
    1e6 / saved.figure(row, "own"),
    plainUs,
  ];
  return (
    command(saved, "reads") +
    table(
      ["where", "µs per read", "better-sqlite3"],
      [
        latency("leader, beside a writer", "library: leader beside a writer"),
        latency("the same, with `hrana.addr`", "hrana: leader beside a writer"),
        ...inFlight(1, 64).map((load) => rate(`follower, ${load}`, `library: follower, ${load}`)),
        rate("libSQL client over WebSocket, 16 in flight", "hrana: points, 16 WebSocket callers"),
      ],
    )
  );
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
  return command(saved, "failover") + table(head, rows);
}

/** The soak test saves no result. The page describes this run. */
const LONGEST_SOAK_HOURS = 1;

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
  return `${command(saved, "application")}${table(["event", "pause, s", "longest, s", "failed requests"], pauses)}

${table(["process", "start, ms", "resident memory, MiB"], processes)}`;
}

/** Compares the design's targets for a pair with their results. */
function targets(read: ReadSaved): string {
  const latency = read("ha-latency");
  const sync = read("ha-full-sync");
  const verification = read("ha-verification");
  const added = read("ha-builds-async").figure("current, 200 writes/s", "addedPercent");
  const delayMs = latency.figure("sending delay", "p99Ms");
  const lag = latency.figure("lag", "p99");
  const entries = Number(sync.variables.BENCH_ENTRIES ?? 1_000_000);
  const syncS = sync.figure("full sync", "p50Ms") / 1_000;
  const cost = 1 - verification.figure("semi_sync, 64 in flight, verified every second", "ratio");
  const inMemory = read("ha-memory").figure("StateMachine, 64 in flight");
  const graph = read("ha-builds-cpu").figure("current, semi_sync, 64 in flight", "writesPerSecond");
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
    [
      `full synchronization of ${rounded(entries)} entries, s`,
      "under 60 for 1,000,000",
      syncS,
      entries < 1_000_000 ? "not measured" : met(syncS < 60),
    ],
    ["throughput lost to verification every second, %", "no visible effect", 100 * cost, ""],
    ["worst recovery time of any mode, s", "under 10", worstS("rtoMs"), met(worstS("rtoMs") < 10)],
    ["worst recovery point of any mode, s", "under 1", worstS("rpoMs"), met(worstS("rpoMs") < 1)],
    [
      "[soak](#soak-test) without loss or growth, hours",
      "24",
      LONGEST_SOAK_HOURS,
      met(LONGEST_SOAK_HOURS >= 24),
    ],
    [
      "[corrupt or malicious messages](#corrupt-and-malicious-messages)",
      "detected",
      "with a secret or TLS, unless a member lies",
      "partly",
    ],
  ];
  const commands = Object.entries({ latency, sync, verification }).map(
    ([name, saved]) => `${assignments(saved)}BENCH_CASES=${name} npm run bench -- ha`,
  );
  return shell(latency, ...commands) + table(["measure", "target", "result", "met"], rows);
}

/** Lists the worst write pause (RTO) and the age of the oldest lost write (RPO) of each case. */
function recovery(read: ReadSaved): string {
  const saved = read("recovery");
  const rows = saved.rows.map(({ name }) => [
    name,
    ...["rtoMs", "rpoMs"].map((field) => saved.figure(name, field) / 1_000),
  ]);
  return (
    shell(saved, `${assignments(saved)}npm run chaos -- chaos/recovery.test`) +
    table(["case", "RTO, s (target: under 10)", "RPO, s (target: under 1)"], rows)
  );
}

function deployment(read: ReadSaved): string {
  const saved = read("deployment");
  const cells = (plan: string, ...fields: string[]): number[] =>
    fields.map((field) => Math.round(saved.figure(`${plan}, restart`, field)));
  const kinds = {
    own: "StateMachine",
    defined: "defineStateMachine",
    sqlite: "SQLite",
    graph: "graph",
  };
  const rows: Cells[] = Object.entries(kinds).map(([kind, title]) => [
    title,
    ...cells(`raft, ${kind}`, "leader", "follower"),
    ...cells(`pair, ${kind}`, "primary", "standby", "witness"),
  ]);
  rows.push(["graph in regions", ...cells("regions, graph", "leader", "follower"), "", "", ""]);
  const failed = saved.rows
    .filter(({ name }) => name.endsWith("restart"))
    .reduce((sum, row) => sum + Number(row.failed), 0);
  const head = ["state", "Raft leader", "follower", "`semi_sync` primary", "standby", "witness"];
  return `${command(saved, "deployment")}${table(head, rows)}\n\nFailed requests: ${failed}.`;
}

function exceptions(read: ReadSaved): string {
  const saved = read("exceptions");
  const rows = saved.rows.map(({ name }) => [
    Number(name),
    ...["first", "typical", "slowest"].map((field) => saved.figure(name, field)),
  ]);
  return (
    command(saved, "exceptions") +
    table(["records", "first exception", "its repetition", "slowest other write"], rows)
  );
}

function queries(read: ReadSaved): string {
  const [small, large] = [read("queries-100000"), read("queries-1000000")];
  const pair = (saved: Saved, row: string, field = "value"): number[] =>
    ["this build", "ladybug"].map((engine) => saved.figure(`${engine}, ${row}`, field));
  const groups = {
    traversal: "traversals",
    scan: "whole-graph scans",
    mixed: "mixed shapes",
  };
  const rows = Object.entries(groups).flatMap(([group, title]) => [
    [`${title}, first`, ...pair(small, group, "firstMs"), ...pair(large, group, "firstMs")],
    [`${title}, repeated`, ...pair(small, group), ...pair(large, group)],
  ]);
  for (const total of ["peak memory, MiB", "on disk, MiB", "load, s"])
    rows.push([total, ...pair(small, total), ...pair(large, total)]);
  return (
    command(large, "queries") +
    table(["work", "100,000 people", "LadybugDB", "1,000,000 people", "LadybugDB"], rows)
  );
}

export const BLOCKS: Readonly<Record<string, (read: ReadSaved) => string>> = {
  machine(read) {
    const { cpus, node } = read("replicator");
    return `All nodes and clients share one Linux machine with ${cpus} cores, and run on Node.js ${node.slice(1)}. A comment above each command names its processor.`;
  },
  raft: (read) => writes(read, RAFT),
  pair: (read) => writes(read, PAIR),
  sqlite,
  libsql,
  drivers,
  transactions,
  commits,
  files,
  reads,
  failover,
  application,
  targets,
  builds,
  recovery,
  deployment,
  exceptions,
  queries,
};
