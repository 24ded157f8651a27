import {
  DataSource,
  EntitySchema,
  type EntitySchemaColumnOptions,
  ILike,
  In,
  type MigrationInterface,
  type QueryRunner,
  Table,
  TableColumn,
  TableForeignKey,
} from "typeorm";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Database, replicated, startDatabase } from "../../harness/sql-database.ts";

interface Author {
  id: number;
  name: string;
  born: string | null;
  rating: string;
  tags: string[];
  extra: object | null;
  token: string;
  active: boolean;
  photo: Buffer | null;
  made: Date;
  big: string | null;
  version: number;
  books: Book[];
}

interface Book {
  id: string;
  title: string;
  price: number;
  year: number;
  author: Author;
}

const authors = (more: Record<string, EntitySchemaColumnOptions> = {}) =>
  new EntitySchema<Author>({
    name: "Author",
    tableName: "authors",
    columns: {
      id: { type: "integer", primary: true, generated: true },
      name: { type: "varchar", length: 40, unique: true },
      born: { type: "date", nullable: true },
      rating: { type: "numeric", precision: 5, scale: 2, nullable: true },
      tags: { type: "text", array: true, default: "{}" },
      extra: { type: "jsonb", nullable: true },
      token: { type: "uuid", generated: "uuid" },
      active: { type: "boolean", default: true },
      photo: { type: "bytea", nullable: true },
      made: { type: "timestamptz", createDate: true },
      big: { type: "bigint", nullable: true },
      version: { type: "integer", version: true },
      ...more,
    },
    relations: {
      books: { type: "one-to-many", target: "Book", inverseSide: "author", cascade: true },
    },
    checks: [{ expression: `"rating" >= 0`, name: "rated" }],
  });

const Books = new EntitySchema<Book>({
  name: "Book",
  tableName: "books",
  columns: {
    id: { type: "bigint", primary: true, generated: true },
    title: { type: "text", comment: "on its cover" },
    price: { type: "numeric", precision: 10, scale: 2, default: 0 },
    year: { type: "int", nullable: true },
  },
  relations: {
    author: {
      type: "many-to-one",
      target: "Author",
      inverseSide: "books",
      onDelete: "CASCADE",
      joinColumn: { name: "author_id" },
      nullable: false,
    },
  },
  indices: [{ columns: ["year"], name: "books_year" }],
  uniques: [{ columns: ["title", "author"], name: "once" }],
});

class Things1700000000000 implements MigrationInterface {
  async up(runner: QueryRunner): Promise<void> {
    const id = { name: "id", type: "int", isPrimary: true, isGenerated: true } as const;
    const size = { name: "size", type: "int", isNullable: true };
    const columns = [{ ...id, generationStrategy: "increment" as const }, size];
    await runner.createTable(new Table({ name: "things", columns }));
    const column = new TableColumn({ name: "author_id", type: "int", isNullable: true });
    await runner.addColumn("things", column);
    await runner.createForeignKey(
      "things",
      new TableForeignKey({
        columnNames: ["author_id"],
        referencedTableName: "authors",
        referencedColumnNames: ["id"],
        onDelete: "SET NULL",
      }),
    );
    const wide = new TableColumn({ name: "width", type: "bigint", isNullable: true });
    await runner.changeColumn("things", "size", wide);
  }
  async down(runner: QueryRunner): Promise<void> {
    await runner.dropTable("things");
  }
}

let database: Database;
let db: DataSource;

const open = (url: string, entities: readonly EntitySchema[]) =>
  new DataSource({
    type: "postgres",
    url,
    entities: [...entities],
    migrations: [Things1700000000000],
  }).initialize();

/** The statements that a generated migration would contain. */
async function difference(source: DataSource): Promise<readonly string[]> {
  const { upQueries } = await source.driver.createSchemaBuilder().log();
  return upQueries.map(({ query }) => query);
}

beforeAll(async () => {
  database = await startDatabase();
  db = await open(database.url, [authors(), Books]);
});
afterAll(async () => {
  await db.destroy();
  await database.close();
});

describe("typeorm", () => {
  it("creates tables that need no further migration", async () => {
    await db.synchronize();
    expect(await difference(db)).toEqual([]);
  });

  it("writes and reads each type", async () => {
    const all = db.getRepository("Author");
    const ada = {
      name: "ada",
      born: "1815-12-10",
      rating: "4.50",
      tags: ["first", "count,ess"],
      extra: { notes: [1, null] },
      photo: Buffer.from([0, 255]),
      big: "9007199254740993",
    };
    const books = [
      { title: "Notes", price: 12.25, year: 1843 },
      { title: "More", price: 8.45, year: 1850 },
    ];
    await all.save({ ...ada, books });
    const read = await all.findOneBy({ name: "ada" });
    expect(read).toMatchObject({ ...ada, id: 1, active: true, version: 1 });
    expect(read?.made).toBeInstanceOf(Date);
    expect(read?.token).toMatch(/^[0-9a-f-]{36}$/);
  });

  it("upserts, filters, pages, reads relations and aggregates", async () => {
    const [people, books] = [db.getRepository(authors()), db.getRepository(Books)];
    await people.insert([{ name: "bob", rating: "1.25" }, { name: "cyd" }]);
    await people.upsert([{ name: "bob", rating: "9.75" }], ["name"]);
    const found = await people.find({
      where: { name: In(["ada", "bob"]) },
      relations: { books: true },
      order: { name: "DESC", books: { title: "ASC" } },
      take: 2,
    });
    expect(found.map((one) => [one.rating, one.books.map(({ title }) => title)])).toEqual([
      ["9.75", []],
      ["4.50", ["More", "Notes"]],
    ]);
    const where = { author: { name: ILike("A%") } };
    const page = { where, take: 1, skip: 1, order: { title: "ASC" } } as const;
    expect(await books.findAndCount(page)).toMatchObject([[{ title: "Notes" }], 2]);
    const sums = books.createQueryBuilder("b").leftJoin("b.author", "a").select("a.name", "name");
    sums.addSelect("SUM(b.price)", "total").groupBy("a.name").having("COUNT(*) > :n", { n: 1 });
    expect(await sums.getRawMany()).toEqual([{ name: "ada", total: "20.70" }]);
    expect(await books.maximum("year", {})).toBe(1850);
  });

  it("joins tables with the graph", async () => {
    const text = `SELECT p.name, a.rating FROM "Person" p JOIN authors a ON a.name = p._id WHERE p.born > $1`;
    expect(await db.query(text, [1900])).toEqual([{ name: "Bob", rating: "9.75" }]);
  });

  it("distinguishes unique violations from foreign key violations", async () => {
    await expect(db.getRepository("Author").insert({ name: "ada" })).rejects.toMatchObject({
      code: "23505",
      driverError: { table: "authors", detail: "Key (name)=(ada) already exists." },
    });
    const lost = { title: "Lost", author: { id: 99 } };
    await expect(db.getRepository("Book").insert(lost)).rejects.toMatchObject({ code: "23503" });
    const bad = { name: "bad", rating: "-1" };
    await expect(db.getRepository("Author").insert(bad)).rejects.toMatchObject({
      code: "23514",
      driverError: { constraint: "rated" },
    });
  });

  it("rolls back transactions and nested transactions", async () => {
    const failing = db.transaction(async (manager) => {
      await manager.insert("Author", { name: "nobody" });
      throw new Error("no");
    });
    await expect(failing).rejects.toThrow("no");
    await db.transaction(async (manager) => {
      await manager.insert("Author", { name: "outer" });
      const inner = manager.transaction(async (nested) => {
        await nested.insert("Author", { name: "inner" });
        await nested.insert("Author", { name: "ada" });
      });
      await expect(inner).rejects.toMatchObject({ code: "23505" });
    });
    const names = await db
      .getRepository("Author")
      .findBy({ name: In(["nobody", "outer", "inner"]) });
    expect(names).toMatchObject([{ name: "outer" }]);
  });

  it("migrates, and generates the migration for a changed entity", async () => {
    await db.runMigrations();
    const runner = db.createQueryRunner();
    const table = await runner.getTable("things");
    await runner.release();
    expect(table?.columns.map(({ name, type }) => `${name} ${type}`).sort()).toEqual([
      "author_id integer",
      "id integer",
      "width bigint",
    ]);
    expect(table?.foreignKeys).toMatchObject([{ onDelete: "SET NULL" }]);
    await db.undoLastMigration();
    const next = await open(database.url, [
      authors({ city: { type: "varchar", default: "here" } }),
      Books,
    ]);
    expect(await difference(next)).toEqual([
      `ALTER TABLE "authors" ADD "city" character varying NOT NULL DEFAULT 'here'`,
    ]);
    await next.synchronize();
    expect(await difference(next)).toEqual([]);
    await next.destroy();
  });

  it("reads on a follower", async () => {
    const other = await open(database.followerUrl, [authors(), Books]);
    const all = other.getRepository("Author");
    expect(await replicated(() => all.existsBy({ name: "outer" }))).toBe(true);
    if (database.isOurs)
      await expect(all.insert({ name: "late" })).rejects.toMatchObject({ code: "25006" });
    await other.destroy();
  });

  it("drops all tables, and leaves the graph intact", async ({ skip }) => {
    skip(!database.isOurs, "PostgreSQL has no graph");
    await db.dropDatabase();
    expect(await db.query(`SELECT count(*)::int AS people FROM "Person"`)).toEqual([{ people: 2 }]);
  });
});
