import { DataTypes, Op, QueryTypes, Sequelize } from "sequelize";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Database, replicated, startDatabase } from "../../harness/sql-database.ts";

let database: Database;
let db: Sequelize;

/** Defines two models with a belongs-to association. */
function define(sequelize: Sequelize, nameLength = 40) {
  const Author = sequelize.define(
    "Author",
    {
      name: { type: DataTypes.STRING(nameLength), allowNull: false, unique: true },
      born: DataTypes.DATEONLY,
      rating: DataTypes.DECIMAL(5, 2),
      tags: DataTypes.ARRAY(DataTypes.TEXT),
      extra: DataTypes.JSONB,
      token: DataTypes.UUID,
      active: { type: DataTypes.BOOLEAN, defaultValue: true },
      photo: DataTypes.BLOB,
      seen: DataTypes.DATE,
      big: DataTypes.BIGINT,
    },
    { tableName: "authors" },
  );
  const Book = sequelize.define(
    "Book",
    { title: DataTypes.TEXT, price: DataTypes.DECIMAL(10, 2), year: DataTypes.INTEGER },
    { tableName: "books", timestamps: false, indexes: [{ fields: ["year"] }] },
  );
  const key = { foreignKey: { name: "authorId", allowNull: false } };
  Author.hasMany(Book, { as: "books", onDelete: "CASCADE", ...key });
  Book.belongsTo(Author, { as: "author", ...key });
  return { Author, Book };
}

let models: ReturnType<typeof define>;

beforeAll(async () => {
  database = await startDatabase();
  db = new Sequelize(database.url, { logging: false });
  models = define(db);
});
afterAll(async () => {
  await db.close();
  await database.close();
});

const TOKEN = "00000000-0000-4000-8000-000000000001";
const ADA = {
  name: "ada",
  born: "1815-12-10",
  rating: 4.5,
  tags: ["first", "count,ess"],
  extra: { notes: [1, null] },
  token: TOKEN,
  photo: Buffer.from([0, 255]),
  seen: new Date(5),
  big: "9007199254740993",
};

describe("sequelize", () => {
  it("creates tables, and alters them to match the models", async () => {
    await db.sync();
    await db.sync({ alter: true });
    models = define(db, 60);
    await db.sync({ alter: true });
    const { name, id } = await db.getQueryInterface().describeTable("authors");
    expect(name).toMatchObject({ type: "CHARACTER VARYING(60)", allowNull: false });
    expect(id).toMatchObject({ type: "INTEGER", primaryKey: true });
  });

  it("writes and reads each type", async () => {
    const made = await models.Author.create(ADA);
    const read = (await models.Author.findOne({ where: { name: "ada" } }))?.toJSON();
    expect(read).toMatchObject({ ...ADA, rating: "4.50", active: true, id: made.get("id") });
  });

  it("upserts, filters, pages, includes and aggregates", async () => {
    const { Author, Book } = models;
    const bob = { name: "bob", rating: 1.25 };
    await Author.bulkCreate([bob, { name: "cyd" }], { returning: true });
    const [upserted] = await Author.upsert({ ...bob, rating: 9.75 });
    expect(upserted.get("rating")).toBe("9.75");
    const rows = [
      { title: "Notes", authorId: 1, price: 12.25, year: 1843 },
      { title: "More", authorId: 1, price: 8.45, year: 1850 },
      { title: "Own", authorId: 2, price: 30.75, year: 1999 },
    ];
    await Book.bulkCreate(rows);
    const found = await Author.findAll({
      include: [{ model: Book, as: "books", where: { price: { [Op.gt]: 9 } }, required: false }],
      where: { [Op.or]: [{ tags: { [Op.contains]: ["first"] } }, { name: { [Op.like]: "b%" } }] },
      order: [["name", "DESC"]],
      limit: 2,
    });
    const titles = found.map((one) =>
      (one.get("books") as { title: string }[]).map((b) => b.title),
    );
    expect(titles).toEqual([["Own"], ["Notes"]]);
    const page = await Book.findAndCountAll({
      include: [{ model: Author, as: "author", where: { name: { [Op.iLike]: "A%" } } }],
      order: [["title", "ASC"]],
      limit: 1,
      offset: 1,
    });
    expect([page.count, page.rows.map((one) => one.get("title"))]).toEqual([2, ["Notes"]]);
    const sums = await Book.findAll({
      attributes: ["authorId", [db.fn("SUM", db.col("price")), "total"]],
      group: ["authorId"],
      order: [["authorId", "ASC"]],
      raw: true,
    });
    expect(sums).toEqual([
      { authorId: 1, total: "20.70" },
      { authorId: 2, total: "30.75" },
    ]);
    expect([await Book.max("year"), await Book.count()]).toEqual([1999, 3]);
  });

  it("joins tables with the graph", async () => {
    const text = `SELECT p.name, a.rating FROM "Person" p JOIN authors a ON a.name = p._id WHERE p.born > :born`;
    const options = { replacements: { born: 1900 }, type: QueryTypes.SELECT } as const;
    expect(await db.query(text, options)).toEqual([{ name: "Bob", rating: "9.75" }]);
  });

  it("distinguishes unique violations from foreign key violations", async () => {
    const { Author, Book } = models;
    await expect(Author.create({ name: "ada" })).rejects.toMatchObject({
      name: "SequelizeUniqueConstraintError",
      fields: { name: "ada" },
      original: { code: "23505", table: "authors", schema: "public" },
    });
    await expect(Book.create({ title: "Lost", authorId: 99 })).rejects.toMatchObject({
      name: "SequelizeForeignKeyConstraintError",
      table: "books",
      original: { code: "23503", constraint: "books_authorId_fkey" },
    });
  });

  it("rolls back transactions and nested transactions", async () => {
    const { Author } = models;
    const failing = db.transaction(async (transaction) => {
      await Author.create({ name: "nobody" }, { transaction });
      throw new Error("no");
    });
    await expect(failing).rejects.toThrow("no");
    await db.transaction(async (transaction) => {
      await Author.create({ name: "outer" }, { transaction });
      const inner = db.transaction({ transaction }, async (nested) => {
        await Author.create({ name: "inner" }, { transaction: nested });
        await Author.create({ name: "ada" }, { transaction: nested });
      });
      await expect(inner).rejects.toMatchObject({ name: "SequelizeUniqueConstraintError" });
    });
    const names = await Author.findAll({ where: { name: ["nobody", "outer", "inner"] } });
    expect(names.map((one) => one.get("name"))).toEqual(["outer"]);
  });

  it("migrates step by step", async () => {
    const tables = db.getQueryInterface();
    const id = { type: DataTypes.INTEGER, primaryKey: true, autoIncrement: true };
    const references = { model: "authors", key: "id" };
    await tables.createTable("things", {
      id,
      name: { type: DataTypes.STRING, comment: "what it is called" },
      authorId: { type: DataTypes.INTEGER, references, onDelete: "SET NULL" },
    });
    await tables.addColumn("things", "size", { type: DataTypes.INTEGER, defaultValue: 3 });
    await tables.addIndex("things", ["name"], { unique: true, name: "things_name" });
    await tables.changeColumn("things", "size", { type: DataTypes.BIGINT, allowNull: true });
    await tables.renameColumn("things", "size", "weight");
    const where = { weight: { [Op.gt]: 0 } };
    await tables.addConstraint("things", {
      fields: ["weight"],
      type: "check",
      name: "some",
      where,
    });
    expect(await tables.describeTable("things")).toMatchObject({
      weight: { type: "BIGINT", allowNull: true },
      name: { comment: "what it is called" },
    });
    const keys = await tables.getForeignKeyReferencesForTable("things");
    expect(keys).toMatchObject([{ referencedTableName: "authors", referencedColumnName: "id" }]);
    await tables.removeConstraint("things", "some");
    await tables.removeIndex("things", "things_name");
    await tables.removeColumn("things", "weight");
    await tables.renameTable("things", "stuff");
    expect(await tables.tableExists("stuff")).toBe(true);
    await tables.dropTable("stuff");
  });

  it("reads on a follower", async () => {
    const other = new Sequelize(database.followerUrl, { logging: false });
    const { Author } = define(other, 60);
    const found = await replicated(() =>
      Author.findOne({ where: { name: "outer" } }).then((a) => a ?? undefined),
    );
    expect(found.get("active")).toBe(true);
    if (database.isOurs)
      await expect(Author.create({ name: "late" })).rejects.toMatchObject({
        original: { code: "25006" },
      });
    await other.close();
  });
});
