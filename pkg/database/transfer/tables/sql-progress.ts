import type { SqlClient } from "../database.ts";
import { isRefusal } from "../errors.ts";
import type { Checkpoint } from "../import/checkpoint.ts";

export const PROGRESS_TABLE = /\bpublic\.nornic_import_[0-9a-f]{12}\b/;

/** The checkpoint of an import, in a table of one row that exists until the import ends. */
export class SqlProgress {
  readonly #table: string;

  constructor(key: string) {
    this.#table = `public.nornic_import_${key}`;
  }

  /** A follower reads the leader's state only in a statement that locks. */
  async read(client: SqlClient): Promise<Checkpoint | undefined> {
    try {
      const { rows } = await client.query(`SELECT done, checksum FROM ${this.#table} FOR SHARE`);
      return rows[0] && { done: Number(rows[0][0]), checksum: Number(rows[0][1]) };
    } catch (error) {
      if (isRefusal(error) && error.code === "42P01") return undefined;
      throw error;
    }
  }

  async create(client: SqlClient): Promise<void> {
    await client.query(
      `CREATE TABLE IF NOT EXISTS ${this.#table} (id int PRIMARY KEY, done bigint, checksum bigint);
       INSERT INTO ${this.#table} VALUES (1, 0, 0) ON CONFLICT DO NOTHING`,
    );
  }

  /** @returns false if the stored checkpoint is not `from` */
  async advance(client: SqlClient, from: Checkpoint, to: Checkpoint): Promise<boolean> {
    const { rowCount } = await client.query(
      `UPDATE ${this.#table} SET done = ${to.done}, checksum = ${to.checksum} WHERE id = 1 AND done = ${from.done}`,
    );
    return rowCount === 1;
  }

  async drop(client: SqlClient): Promise<void> {
    await client.query(`DROP TABLE IF EXISTS ${this.#table}`);
  }
}
