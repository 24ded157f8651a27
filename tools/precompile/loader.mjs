// Loads the modules of a precompiled build, into whose `lib` folder it is copied.
const { existsSync, readFileSync } = process.getBuiltinModule("node:fs");
const { fileURLToPath } = process.getBuiltinModule("node:url");
const { Script } = process.getBuiltinModule("node:vm");

/** Where the header of V8's cached data has the hash of the flags. */
const FLAG_HASH = 12;

const folder = new URL(".", import.meta.url).href;
const directory = fileURLToPath(folder);
const modules = new Map();

/** @param {string} specifier @returns the module's exports, like `import()` */
export function load(specifier) {
  if (!modules.has(specifier)) modules.set(specifier, evaluate(specifier));
  return modules.get(specifier);
}

async function evaluate(specifier) {
  const builtin = process.getBuiltinModule(specifier);
  if (builtin !== undefined) return Object.create(builtin, { default: { value: builtin } });
  const name = specifier.slice("./".length);
  const file = directory + name;
  if (!specifier.startsWith("./") || !existsSync(`${file}.bytecode`)) return import(specifier);
  const cachedData = readFileSync(`${file}.bytecode`);
  // V8 rejects the data after any change of its flags. Those of the precompiler and of a node
  // select when code is compiled and memory is collected, and leave the bytecode as it is.
  new Script("").createCachedData().copy(cachedData, FLAG_HASH, FLAG_HASH, FLAG_HASH + 4);
  const url = folder + name;
  const script = new Script(readFileSync(`${file}.function`, "utf8"), {
    filename: url,
    cachedData,
  });
  return script.runInThisContext()(load, { url });
}
