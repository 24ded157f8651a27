// Writes a copy of a build that starts from V8's bytecode. CI starts thousands of processes and
// threads, and loading ES modules is about half of each start.
// Each module keeps its code, and only its imports and exports are rewritten.
// usage: node tools/precompile/main.mjs DIST, which writes DIST/precompiled
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { setFlagsFromString } from "node:v8";
import { Script } from "node:vm";
import { toFunction } from "./to-function.mjs";

/** Minified code that is not one of the split bundles. */
const UNCHANGED = "s3-sdk.js";

const dist = path.resolve(process.argv[2]);
const copy = path.join(dist, "precompiled");
const lib = path.join(copy, "lib");

function precompile(name) {
  const file = path.join(lib, name);
  const linked = toFunction(readFileSync(file, "utf8"));
  if (linked === undefined) return;
  const script = new Script(linked.source, { filename: pathToFileURL(file).href });
  writeFileSync(`${file}.function`, linked.source);
  writeFileSync(`${file}.bytecode`, script.createCachedData());
  writeFileSync(
    file,
    `import { load } from "./loader.mjs";\nexport const { ${linked.exported} } = await load("./${name}");\n`,
  );
}

rmSync(copy, { recursive: true, force: true });
const filter = (file) => !file.endsWith(".map");
for (const folder of ["lib", "cmd", "examples"])
  if (existsSync(path.join(dist, folder)))
    cpSync(path.join(dist, folder), path.join(copy, folder), { recursive: true, filter });
const manifest = readFileSync(path.join(dist, "../package.json"), "utf8");
writeFileSync(path.join(copy, "package.json"), manifest.replaceAll("dist/", ""));
// By default, V8 compiles a function at its first call, and the cache would lack it.
setFlagsFromString("--no-lazy");
for (const name of readdirSync(lib))
  if (name.endsWith(".js") && name !== UNCHANGED) precompile(name);
// The preload loads its drivers with `require`, which a precompiled module does not support.
const preload = path.join(lib, "register.js");
if (existsSync(preload)) writeFileSync(preload, 'import "../../lib/register.js";\n');
// This file is copied last, so it marks a complete copy.
cpSync(new URL("./loader.mjs", import.meta.url), path.join(lib, "loader.mjs"));
