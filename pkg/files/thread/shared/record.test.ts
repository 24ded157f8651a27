import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it } from "vitest";
import { connect } from "../../../sqlite/file/connection.ts";
import { FileRecord } from "./record.ts";

const FILE = { kind: "file", mode: 0, mtimeMs: 0, size: 0 };
const PATCHING = { ...FILE, data: "patching" };
const LINK = { ...FILE, kind: "link", data: "patching" };

it.each([
  [
    { content: PATCHING, stamp: "", states: [7] },
    { state: "overwriting", states: [7] },
  ],
  [
    { content: PATCHING, stamp: "1 2 3 4" },
    { state: "corrupt", stamp: "1 2 3 4" },
  ],
  [
    { content: LINK, stamp: "? 2 3 4" },
    { state: "written", content: LINK, stamp: "? 2 3 4" },
  ],
  [{ stamp: "none" }, { state: "written", stamp: "none" }],
])("FS-1 the stored row %j keeps its meaning and its form", (fields, expected) => {
  using directory = mkdtempDisposableSync(path.join(tmpdir(), "record-"));
  const file = path.join(directory.path, "record.db");
  const version = { index: 5, source: "a" };
  const at = { root: "data", path: "a" };
  new FileRecord(file).close();
  const before = connect(file, "write");
  const json = JSON.stringify({ ...version, ...fields });
  before.prepare("INSERT INTO files VALUES ('data', 'a', ?)").run(json);
  before.close();

  const record = new FileRecord(file);
  const found = record.get(at);
  record.set(at, found);
  record.close();
  const after = connect(file, "write");
  const stored = after.prepare("SELECT json FROM files").pluck().get() as string;
  after.close();
  expect(found).toEqual({ ...version, ...expected });
  expect(JSON.parse(stored)).toEqual(JSON.parse(json));
});
