import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import pg from "pg";
import { afterAll, beforeAll, beforeEach, expect } from "vitest";
import type { Graph } from "../../pkg/api/index.ts";
import { run } from "../support/nornicctl.ts";
import { openGraph } from "./library.ts";

const ANY_PORT = "127.0.0.1:0";

/** An embedded node with all listeners, and a directory for files. It is emptied before each test. */
export class TransferNode {
  graph!: Graph;
  #folder = "";
  #client!: pg.Client;

  constructor() {
    beforeAll(async () => {
      this.#folder = mkdtempSync(join(tmpdir(), "transfer-"));
      const listeners = { "http.addr": ANY_PORT, "sql.enabled": true, "sql.addr": ANY_PORT };
      this.graph = await openGraph({
        bolt: ANY_PORT,
        settings: { ...listeners, import_dir: this.#folder },
      });
      this.#client = new pg.Client(this.sqlUrl);
      await this.#client.connect();
    });
    beforeEach(() => this.clear());
    afterAll(async () => {
      await this.#client.end();
      await this.graph.close();
      rmSync(this.#folder, { recursive: true });
    });
  }

  get sqlUrl(): string {
    return `${this.graph.sqlUrl?.replace("//", "//me@")}/graph`;
  }

  /** @returns the path of a file, which is written if `content` is given */
  file(name: string, content?: string | Uint8Array): string {
    const path = join(this.#folder, name);
    if (content !== undefined) writeFileSync(path, content);
    return path;
  }

  /** Runs nornicctl. A slow machine makes it print progress, which is removed. */
  async ctl(args: readonly string[], input?: string | Buffer) {
    const result = await run([...args, "--endpoint", this.graph.httpUrl as string], {}, input);
    return { ...result, err: result.err.replace(/^\w+ing: [\d,]+ records?, .*\n/gm, "") };
  }

  /**
   * Writes the files and runs `nornicctl import`, whose record counts must add up.
   * @param line - the arguments, separated by spaces, with file names relative to the directory
   * @returns the output, which begins with "failed" if the exit code is not 0
   */
  async import(
    line: string,
    files: Readonly<Record<string, string | Uint8Array>> = {},
  ): Promise<string> {
    for (const [name, content] of Object.entries(files)) this.file(name, content);
    const args = line
      .split(" ")
      .map((arg) =>
        arg.replace(/\w+\.(csv|txt|jsonl?|graphml|cypher|sql)\b/g, (name) => this.file(name)),
      );
    const { exit, out, err } = await this.ctl(["import", ...args]);
    const [read, ...parts] = /^records .*/m.exec(out)?.[0].replaceAll(",", "").match(/\d+/g) ?? [];
    if (exit === 0)
      expect(
        parts.reduce((sum, part) => sum + Number(part), 0),
        out,
      ).toBe(Number(read));
    return (exit === 0 ? out + err : `failed: ${err}${out}`).replaceAll(`${this.#folder}/`, "");
  }

  /** The rows of the last statement, as arrays of text. */
  async sql(text: string): Promise<(string | null)[][]> {
    const types = { getTypeParser: () => String } as unknown as pg.CustomTypesConfig;
    const results = await this.#client.query({ text, rowMode: "array", types });
    return [results].flat().at(-1)?.rows ?? [];
  }

  /** The first column of a Cypher query, with type tags. */
  async values(statement: string): Promise<unknown[]> {
    const response = await fetch(`${this.graph.httpUrl}/query?types=exact`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ statement }),
    });
    const body = (await response.json()) as { rows?: unknown[][]; detail?: string };
    if (body.rows === undefined) throw new Error(body.detail);
    return body.rows.map(([value]) => value);
  }

  /** All nodes and relationships, read through Cypher, in a canonical order. */
  async content({ withIds = true } = {}): Promise<string[]> {
    const node = (name: string) => (withIds ? name : `[labels(${name}), properties(${name})]`);
    const relationship = withIds ? "r" : `[${node("a")}, type(r), properties(r), ${node("b")}]`;
    const nodes = await this.values(`MATCH (n) RETURN ${node("n")}`);
    const relationships = await this.values(`MATCH (a)-[r]->(b) RETURN ${relationship}`);
    return [...nodes, ...relationships].map((value) => JSON.stringify(value)).sort();
  }

  async clear(): Promise<void> {
    await this.graph.query("MATCH (n) DETACH DELETE n");
    for (const name of await this.values("SHOW CONSTRAINTS YIELD name"))
      await this.graph.query(`DROP CONSTRAINT \`${name}\``);
    for (const name of await this.values("SHOW INDEXES YIELD name"))
      await this.graph.query(`DROP INDEX \`${name}\``);
    for (const [kind, word] of [
      ["r", "TABLE"],
      ["S", "SEQUENCE"],
    ])
      for (const [name] of await this.sql(
        `SELECT oid::regclass FROM pg_class WHERE relkind = '${kind}'`,
      ))
        await this.sql(`DROP ${word} IF EXISTS ${name} CASCADE`);
    await this.sql("DROP SCHEMA IF EXISTS shop CASCADE");
  }
}
