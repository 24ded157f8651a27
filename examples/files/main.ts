// Embeds a graph and serves it to Neo4j's drivers. The graph holds the files and folders below a
// directory, with their sizes and CONTAINS edges.
import { createHash } from "node:crypto";
import { readdir, stat } from "node:fs/promises";
import path from "node:path";
import { parseArgs } from "node:util";
import { openGraph, type PlainOperation } from "nornic-replication";

const BATCH = 1000;

/** Hashes the path, which may exceed the maximum length of an id. */
const idOf = (file: string) => createHash("sha256").update(file).digest("hex");

function node(file: string, label: string, properties: object): PlainOperation {
  const name = path.basename(file);
  return { op: "put_node", id: idOf(file), labels: [label], properties: { name, ...properties } };
}

/** Yields the nodes and edges for a folder's contents, recursively. */
async function* contents(folder: string): AsyncGenerator<PlainOperation> {
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    const file = path.join(folder, entry.name);
    if (entry.isFile()) {
      const { size, mtime } = await stat(file);
      yield node(file, "File", { size, changed: mtime, type: path.extname(file) });
    } else if (entry.isDirectory()) {
      yield node(file, "Folder", {});
    } else {
      continue;
    }
    const [from, to] = [idOf(folder), idOf(file)];
    yield { op: "put_edge", id: `in-${to}`, from, to, type: "CONTAINS" };
    if (entry.isDirectory()) yield* contents(file);
  }
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { bolt: { type: "string", default: "127.0.0.1:7687" } },
});
const root = path.resolve(positionals[0] ?? ".");
const graph = await openGraph({ bolt: values.bolt });

let batch = [node(root, "Folder", {})];
for await (const operation of contents(root)) {
  batch.push(operation);
  if (batch.length < BATCH) continue;
  await graph.write(batch);
  batch = [];
}
if (batch.length > 0) await graph.write(batch);

const { records } = await graph.query<{ files: number; bytes: number }>(
  "MATCH (f:File) RETURN count(f) AS files, sum(f.size) AS bytes",
);
process.stdout.write(`${records[0]?.files} files, ${records[0]?.bytes} bytes\n`);
process.stdout.write(`listening on ${graph.boltUrl}; press Ctrl-C to stop\n`);
process.once("SIGINT", () => void graph.close());
