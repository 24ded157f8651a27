import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { openQueryFixture, type QueryFixture } from "../../../../test/support/query-fixture.ts";

let folder: string;
let room: QueryFixture;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "csv-"));
  mkdirSync(join(folder, "import", "more"), { recursive: true });
  writeFileSync(join(folder, "secret.csv"), "secret\n1\n");
  room = await openQueryFixture({ importDir: join(folder, "import") });
});

afterAll(async () => {
  await room.close();
  rmSync(folder, { recursive: true });
});

function load(content: string | Uint8Array, more = "", headers = "WITH HEADERS ") {
  writeFileSync(join(folder, "import", "a file.csv"), content);
  return room.rows(`LOAD CSV ${headers}FROM 'file:///a%20file.csv' AS row ${more} RETURN row`);
}

const refusal = (run: Promise<unknown>) =>
  run.then(
    () => "none",
    ({ message }: Error) => message,
  );

const PEOPLE = 'name,city\nÅsa,"Gävle, Sweden"\nBo,\n';
const READ = [[{ name: "Åsa", city: "Gävle, Sweden" }], [{ name: "Bo", city: null }]];
const utf16 = Buffer.from(`\uFEFF${PEOPLE}`, "utf16le");

describe("CSV files", () => {
  it.each<[string, string | Uint8Array, string?]>([
    ["plain", PEOPLE],
    ["with a byte-order mark", `\uFEFF${PEOPLE}`],
    ["gzipped", gzipSync(PEOPLE)],
    ["with CRLF line endings", PEOPLE.replaceAll("\n", "\r\n")],
    ["with CR line endings", PEOPLE.replaceAll("\n", "\r")],
    ["without a final line ending", PEOPLE.trimEnd()],
    ["with empty lines", `\n${PEOPLE.replaceAll("\n", "\n\n")}\n`],
    ["with lines of blanks or commas", `${PEOPLE}   \n,\n`],
    ["with quotes around everything", '"name","city"\n"Åsa" , "Gävle, Sweden"\n"Bo",\n'],
    ["with blanks around names", PEOPLE.replace("name,city", " name , city ")],
    ["with commas at the end", PEOPLE.replaceAll("\n", ",,\n")],
    ["with semicolons", 'name;city\nÅsa;"Gävle, Sweden"\nBo;\n', "FIELDTERMINATOR ';'"],
    ["with tabs", 'name\tcity\nÅsa\t"Gävle, Sweden"\nBo\t\n', "FIELDTERMINATOR '\\t'"],
    ["with Excel's hint", 'sep=;\r\nname;city\r\nÅsa;"Gävle, Sweden"\r\nBo;\r\n'],
  ])("%s", async (_name, content, more) => {
    expect(await load(content, more)).toEqual(READ);
  });

  it("decodes quotes, quoted line endings and empty fields", async () => {
    expect(await load('a,"5"" pipe"\n"two\r\nlines",""\n5" pipe,C:\\x\n', "", "")).toEqual([
      [["a", '5" pipe']],
      [["two\r\nlines", ""]],
      [['5" pipe', "C:\\x"]],
    ]);
    expect(await load("")).toEqual([]);
  });

  it("decodes records that span several chunks", async () => {
    const long = 'é""\r\n,'.repeat(50_000);
    const rows = Array.from({ length: 20 }, (_, at) => `"${at}${long}",€\r\n`);
    const found = (await load(rows.join(""), "", "")) as string[][][];
    expect(found.map(([row]) => [row?.[0]?.length, row?.[1]])).toEqual(
      rows.map((_, at) => [String(at).length + 250_000, "€"]),
    );
  });

  it.each<[string | Uint8Array, string]>([
    ["a;b\n1;2\n", "line 1 seems to be separated by ';', not by commas: add FIELDTERMINATOR ';'"],
    ["a\tb\n", "FIELDTERMINATOR '\\t'"],
    ["1,5;2,5\n", "FIELDTERMINATOR ';'"],
    [Buffer.from("a,b\n\nGävle,1\n", "latin1"), "line 3 is not UTF-8 text: save the file as UTF-8"],
    [Buffer.from("a,b\n1,2\n", "utf16le"), "line 1 is not UTF-8 text"],
    [utf16, "line 1 is not UTF-8 text: save the file as UTF-8"],
    ["a,b\n1,\0\n", "line 2 is not UTF-8 text"],
    ['a,b\n1,"2\n3,4\n', "line 2 has a quote that is not closed"],
    ['a,b\n1,"2 "x" 3"\n', "line 2 has text behind a closing quote"],
    ['a,b\n"1 \\", 2",3\n', "line 2 has text behind a closing quote"],
    ["a,a\n1,2\n", 'line 1 names two columns "a"'],
    ["People,\n\nname,age\nBo,3\n", "line 3 has a value in column 2, which has no name"],
    ["a,b\n1,x, Ltd.\n", "a separator outside quotes has probably split a value"],
    [gzipSync("a,b\n1,2\n").subarray(0, -1), "the gzip data is truncated"],
    ["a\n1,2\n", "line 2 has a value in column 2"],
  ])("QU-23 %j is refused: %s", async (content, reason) => {
    const headers = content.toString().startsWith("1") ? "" : undefined;
    expect(await refusal(load(content, "", headers))).toContain(reason);
  });
});

describe("the import folder", () => {
  const read = (url: string) => room.rows(`LOAD CSV FROM '${url}' AS row RETURN row[0]`);

  it("QU-24 reads no file outside it, even through a symbolic link", async () => {
    const { importDir } = { importDir: join(folder, "import") };
    writeFileSync(join(importDir, "more", "in.csv"), "in\n");
    symlinkSync(join("more", "in.csv"), join(importDir, "link.csv"));
    symlinkSync(join(folder, "secret.csv"), join(importDir, "out.csv"));
    symlinkSync(folder, join(importDir, "up"));
    expect(await read("file:///more/in.csv")).toEqual([["in"]]);
    expect(await read("file:///link.csv")).toEqual([["in"]]);
    const names = ["out.csv", "up/secret.csv", "../secret.csv", "..%2Fsecret.csv", "more", "none"];
    for (const name of names) {
      expect(await refusal(read(`file:///${name}`))).toContain("no such file in the import folder");
    }
  });

  it("QU-24 rejects remote URLs, and every URL when no folder is configured", async () => {
    for (const url of ["http://127.0.0.1:1/a.csv", "file://host.example/a.csv", "a.csv"]) {
      expect(await refusal(read(url))).toContain("reads files of the import folder alone");
    }
    const other = await openQueryFixture();
    const found = refusal(other.rows("LOAD CSV FROM 'file:///a.csv' AS row RETURN row"));
    expect(await found).toContain("NORNICDB_IMPORT_DIR");
    await other.close();
  });

  it("IN TRANSACTIONS commits while the file is read", async () => {
    const lines = Array.from({ length: 2_500 }, (_, at) => `${at}\n`).join("");
    writeFileSync(join(folder, "import", "many.csv"), `id\n${lines}"`);
    const run = room.rows(
      "LOAD CSV WITH HEADERS FROM 'file:///many.csv' AS row " +
        "CALL (row) { CREATE (:Row {id: toInteger(row.id)}) } IN TRANSACTIONS OF 1000 ROWS",
    );
    expect(await refusal(run)).toContain("line 2502 has a quote that is not closed");
    expect(await room.rows("MATCH (r:Row) RETURN count(r)")).toEqual([[2_000]]);
  });
});
