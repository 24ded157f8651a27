// Merges a build's small chunks. A bundler makes a chunk for each combination of entry points that
// share code: over 600, half of them below 3 KB. Resolving and linking them took half of a start.
import { isBuiltin } from "node:module";

/** Node.js needs as long for one more module as for this much more code. */
const MODULE_BYTES = 20_000;
/** The unused code that an entry point may load, in addition to a share of what it needs. */
const EXTRA_BYTES = 200_000;
const EXTRA_SHARE = 0.15;
/** An entry point may load unused code of these folders, and of those of which it needs this much. */
const COMMON =
  /^(\0|pkg\/(base|config|data-dir|replication|runtime|threads|transport|wal|wiring)$)/;
const AREA_BYTES_MIN = 100_000;

/** The folder or package of a module. The SQL engine counts apart from the rest of the database. */
const areaOf = (id) =>
  /.*\/(node_modules\/[^/]+|pkg\/database\/sql|(?:pkg|cmd|test)\/[^/]+)\//.exec(
    id.replaceAll("\\", "/"),
  )?.[1] ?? id;

/**
 * @typedef {object} Group - the modules of one chunk
 * @property {{ id: string, area: string, bytes: number }[]} modules
 * @property {number} bytes
 * @property {Set<Group>} closure - itself, and what it imports directly or indirectly
 * @property {Set<{ spareBytes: number, areas: Set<string> }>} entries - the entry points that load it
 * @property {boolean} isFixed - runs a program or imports a package, so no other entry may load it
 */

const sum = (items, of) => items.values().reduce((total, item) => total + of(item), 0);

/** For each entry point, the groups that are in memory once it has loaded, whoever imports it. */
function loadedSets(chunks, groups) {
  const loaded = new Map(
    chunks
      .filter(({ isEntry }) => isEntry)
      .map(({ fileName }) => [fileName, groups.get(fileName).closure]),
  );
  const pending = new Set(loaded.keys());
  for (const importer of pending) {
    pending.delete(importer);
    const { closure } = groups.get(importer);
    const importing = chunks.filter(({ fileName }) => closure.has(groups.get(fileName)));
    for (const name of importing.flatMap(({ dynamicImports }) => dynamicImports)) {
      if (!groups.has(name)) continue;
      const now = loaded.get(importer).union(groups.get(name).closure);
      const always = now.intersection(loaded.get(name) ?? now);
      if (always.size !== loaded.get(name)?.size) pending.add(name);
      loaded.set(name, always);
    }
  }
  return loaded.values();
}

function mainAreasOf(groups) {
  const byArea = Map.groupBy(
    [...groups].flatMap(({ modules }) => modules),
    ({ area }) => area,
  );
  const isMain = ([, modules]) => sum(modules, ({ bytes }) => bytes) >= AREA_BYTES_MIN;
  return new Set([...byArea].filter(isMain).map(([area]) => area));
}

const mayLoad = ({ areas }, { isFixed, modules }) =>
  !isFixed &&
  modules.every(({ area, bytes }) => bytes === 0 || COMMON.test(area) || areas.has(area));

/** @returns {Set<Group>} */
function groupsOf(chunks) {
  const groups = new Map(chunks.map(({ fileName }) => [fileName, { entries: new Set() }]));
  const imports = new Map(chunks.map((chunk) => [chunk.fileName, chunk.imports]));
  for (const { fileName, modules, code, isEntry } of chunks) {
    const names = new Set([fileName]);
    for (const name of names) for (const next of imports.get(name) ?? []) names.add(next);
    Object.assign(groups.get(fileName), {
      modules: Object.entries(modules).map(([id, { renderedLength }]) => ({
        id,
        area: areaOf(id),
        bytes: renderedLength,
      })),
      bytes: code.length,
      closure: new Set([...names].flatMap((name) => groups.get(name) ?? [])),
      isFixed: isEntry || imports.get(fileName).some((one) => !groups.has(one) && !isBuiltin(one)),
    });
  }
  for (const loaded of loadedSets(chunks, groups)) {
    const entry = {
      spareBytes: EXTRA_BYTES + EXTRA_SHARE * sum(loaded, (one) => one.bytes),
      areas: mainAreasOf(loaded),
    };
    for (const group of loaded) group.entries.add(entry);
  }
  return new Set(groups.values());
}

/** What each entry point of `other` would begin to load, if it were merged with `group`. */
function* additions(group, other) {
  for (const entry of other.entries.difference(group.entries))
    yield [entry, [...group.closure].filter((one) => !one.entries.has(entry))];
}

/** A third group between the two would become part of an import cycle. */
const isSeparated = (a, b) =>
  a.closure.has(b) &&
  a.closure.values().some((one) => one !== a && one !== b && one.closure.has(b));

/** The sum, over the entry points, of the time that a merge saves, in bytes. */
function gainOf(a, b) {
  let gain = a.entries.intersection(b.entries).size * MODULE_BYTES;
  for (const [entry, added] of [...additions(a, b), ...additions(b, a)]) {
    const bytes = sum(added, (one) => one.bytes);
    if (bytes > entry.spareBytes || !added.every((one) => mayLoad(entry, one))) return 0;
    gain -= bytes + (added.length - 1) * MODULE_BYTES;
  }
  return isSeparated(a, b) || isSeparated(b, a) ? 0 : gain;
}

function merge(groups, kept, dropped) {
  for (const [entry, added] of [...additions(kept, dropped), ...additions(dropped, kept)]) {
    entry.spareBytes -= sum(added, (one) => one.bytes);
    for (const group of added) group.entries.add(entry);
  }
  kept.modules = [...kept.modules, ...dropped.modules];
  kept.bytes += dropped.bytes;
  groups.delete(dropped);
  const closure = kept.closure.union(dropped.closure);
  for (const group of groups) {
    if (!group.closure.has(kept) && !group.closure.has(dropped)) continue;
    group.closure = group.closure.union(closure);
    group.closure.delete(dropped);
  }
}

/** Only the groups with the most similar entry points are compared in full. */
function bestPartner(group, others) {
  const likeness = ({ entries }) => {
    const shared = entries.intersection(group.entries).size;
    return shared / (entries.size + group.entries.size - shared);
  };
  return others
    .map((other) => ({ other, likeness: likeness(other) }))
    .sort((x, y) => y.likeness - x.likeness)
    .slice(0, 12)
    .find(({ other }) => gainOf(group, other) > 0)?.other;
}

/**
 * @param {import("rolldown").OutputChunk[]} chunks - as the bundler has divided them
 * @returns {Map<string, string>} the new chunk of each module that is to move
 */
export function mergeChunks(chunks) {
  const groups = groupsOf(chunks);
  const movable = () => [...groups].filter((group) => !group.isFixed);
  for (let count = 0; count !== groups.size;) {
    count = groups.size;
    for (const group of movable().sort((a, b) => b.entries.size - a.entries.size)) {
      const others = groups.has(group) ? movable().filter((other) => other !== group) : [];
      const partner = bestPartner(group, others);
      if (partner !== undefined) merge(groups, group, partner);
    }
  }
  return new Map(
    movable().flatMap(({ modules }, at) => modules.map(({ id }) => [id, `chunk${at}`])),
  );
}
