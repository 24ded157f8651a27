import { appendFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { generateGraph } from "./query-dataset.ts";

const SLICE_ROWS = 50_000;

/**
 * Writes the graph of the query benchmark as CSV in the format of `neo4j-admin`.
 * @returns the arguments of `nornicctl import`
 */
export function writeGraphFiles(folder: string, people: number): string[] {
  const graph = generateGraph(people);
  const file = (name: string, header: string, rows: readonly object[]) => {
    const target = path.join(folder, `${name}.csv`);
    writeFileSync(target, `${header}\n`);
    for (let at = 0; at < rows.length; at += SLICE_ROWS) {
      const lines = rows
        .slice(at, at + SLICE_ROWS)
        .map((row) => `${Object.values(row).join(",")}\n`);
      appendFileSync(target, lines.join(""));
    }
    return `${name}=${target}`;
  };
  return [
    "--id-type=integer",
    `--nodes=${file("Person", "id:ID(Person),name,age:int,team:int,bio", graph.people)}`,
    `--nodes=${file("City", "id:ID(City),name", graph.cities)}`,
    `--relationships=${file("KNOWS", ":START_ID(Person),:END_ID(Person),since:int", graph.knows)}`,
    `--relationships=${file("LIVES_IN", ":START_ID(Person),:END_ID(City),since:int", graph.livesIn)}`,
  ];
}
