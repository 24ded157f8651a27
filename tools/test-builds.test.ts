import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { expect, it } from "vitest";
import { testDirectory } from "../test/harness/access.js";
import { runNode } from "../test/harness/run-program.js";
import { nativeSources } from "./native-sources.mjs";
import { ROOT, readSources } from "./tidy/sources.js";

function checkout(files) {
  const root = testDirectory();
  for (const [file, text] of Object.entries({ "package.json": '{"type":"module"}', ...files })) {
    mkdirSync(path.dirname(path.join(root, file)), { recursive: true });
    writeFileSync(path.join(root, file), text);
  }
  return root;
}

it("the modules of a copied checkout refer to the copy", async () => {
  const original = checkout({ "test/where.ts": "console.log(import.meta.url);" });
  await nativeSources(original);
  const copy = testDirectory();
  cpSync(original, copy, { recursive: true, preserveTimestamps: true });
  await nativeSources(copy);
  const { out } = await runNode([path.join(copy, "dist/modules/test/where.js")]);
  expect(out).toBe(`${pathToFileURL(path.join(copy, "test/where.ts"))}\n`);
});

it("a precompiled program behaves like its ES modules", async () => {
  const root = checkout({
    "dist/lib/shared.js": 'console.log("once");var list=[];export{list as items};\n',
    "dist/lib/late.js": 'import{items}from"./shared.js";items.push("import(x)");export{items};\n',
    "dist/lib/main.js": `#!/usr/bin/env node
      import path,{basename as base}from"node:path";import*as all from"./shared.js";import"./shared.js";
      const late=await import(new URL("./late.js",import.meta.url).href);
      console.log(late.items===all.items,all.items,base(import.meta.url),path.posix.sep,this);`,
  });
  const dist = path.join(root, "dist");
  expect((await runNode([path.join(ROOT, "tools/precompile/main.mjs"), dist])).err).toBe("");
  for (const build of [".", "precompiled"])
    expect(await runNode([path.join(dist, build, "lib/main.js")])).toEqual({
      code: 0,
      err: "",
      out: "once\ntrue [ 'import(x)' ] main.js / undefined\n",
    });
});

it("no source exports a variable, whose later values a precompiled importer would miss", () => {
  const sources = readSources(["pkg", "cmd", "examples"], /\.ts$/);
  const mutable = sources.filter(({ text }) => /^export (let|var) /m.test(text));
  expect(mutable.map((source) => source.path)).toEqual([]);
});
