/** The generated blocks of docs/benchmarks.md, by the name in their opening comment. */
import type { Bar } from "./chart.js";
import { type ReadSaved, rounded, type Saved } from "./saved.js";

type Cells = readonly (string | number)[];

function table(head: Cells, rows: readonly Cells[]): string {
  const line = (cells: Cells): string =>
    `| ${cells.map((cell) => (typeof cell === "number" ? rounded(cell) : cell)).join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}

function command({ variables }: Saved, benchmark: string): string {
  const prefix = Object.entries(variables).map(([key, value]) => `${key}=${value} `);
  return `\`\`\`sh\n${prefix.join("")}npm run bench -- ${benchmark}\n\`\`\`\n\n`;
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
const SQLITE = [
  ["write", 1],
  ["write", 64],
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
  const cell = (row: string): string =>
    `${rounded(saved.figure(row, "pauseMs"))} ms; ${saved.figure(row, "failedWrites")}; ${saved.figure(row, "failedReads")}`;
  const rows = ["raft", "pair", "etcd"].map((system) => [
    system,
    ...signals.map((signal) => cell(`${system}, ${signal}`)),
  ]);
  return (
    command(saved, "failover") +
    table(["system", ...signals.map((signal) => `\`${signal}\``)], rows)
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
  const etcdMs = rounded(saved.figure("etcd, SIGKILL", "leader"));
  return `${command(saved, "deployment")}${table(head, rows)}\n\nFailed requests: ${failed}. In the same run, etcd paused for ${etcdMs} ms after \`SIGKILL\`.`;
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
    short: "lookups",
    traversal: "traversals",
    scan: "whole-graph scans",
    mixed: "mixed shapes",
  };
  const rows = Object.entries(groups).flatMap(([group, title]) => [
    [`${title}, first`, ...pair(small, group, "firstMs"), ...pair(large, group, "firstMs")],
    [`${title}, repeated`, ...pair(small, group), ...pair(large, group)],
  ]);
  for (const total of ["peak memory, MiB", "on disk, MiB"])
    rows.push([total, ...pair(small, total), ...pair(large, total)]);
  rows.push(["load, s", ...pair(small, "load, s"), "", ""]);
  return (
    command(large, "queries") +
    table(["work", "100,000 people", "LadybugDB", "1,000,000 people", "LadybugDB"], rows)
  );
}

export const BLOCKS: Readonly<Record<string, (read: ReadSaved) => string>> = {
  machine(read) {
    const { cpus, cpuModel, node } = read("replicator");
    return `All nodes and clients share one Linux machine with ${cpus} cores (${cpuModel}), and run on Node.js ${node.slice(1)}.`;
  },
  raft: (read) => writes(read, RAFT),
  pair: (read) => writes(read, PAIR),
  sqlite: (read) => writes(read, SQLITE),
  libsql,
  reads,
  failover,
  deployment,
  exceptions,
  queries,
};
