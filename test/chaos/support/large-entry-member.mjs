// A node of the chaos test `large-entry`. Its arguments are the URL of a bundle and a kind of state.

import { createHash, randomBytes } from "node:crypto";
import { logger, serve } from "./member-program.mjs";

const library = await import(process.argv[2]);
const options = { env: process.env, logger };
const STRONG = { level: "LEADER" };
const hashOf = (value) => createHash("sha256").update(value).digest("hex");
const randomText = (bytes) => randomBytes(bytes * 0.75).toString("base64");

const KINDS = {
  async sqlite() {
    const migrations = ["CREATE TABLE files (id TEXT PRIMARY KEY, body BLOB)"];
    const node = await library.openSqlite({ ...options, migrations });
    return {
      node,
      // A blob counts 4/3 of its size.
      make: (bytes) => randomBytes(bytes * 0.75),
      put: (id, body) => node.execute("INSERT INTO files VALUES (?, ?)", [id, body]),
      get: async (id) =>
        (await node.query("SELECT body FROM files WHERE id = ?", [id], STRONG))[0].body,
    };
  },
  async "state machine"() {
    const definition = {
      initial: () => ({ files: new Map() }),
      apply: ({ files }, { id, body }) => void files.set(id, body),
    };
    const node = await library.openStateMachine(definition, options);
    return {
      node,
      make: randomText,
      put: (id, body) => node.apply({ id, body }),
      get: (id) => node.read(({ files }) => files.get(id), STRONG),
    };
  },
  async graph() {
    const node = await library.openGraph(options);
    return {
      node,
      make: randomText,
      put: (id, body) => node.put(id, { properties: { body } }),
      get: async (id) => (await node.get(id, STRONG)).properties.body,
    };
  },
};

const blocks = [];
new BroadcastChannel("blocking").onmessage = ({ data }) => blocks.push(data);
const { node, make, put, get } = await KINDS[process.argv[3]]();

serve(node, {
  async put({ id, bytes }) {
    const body = make(bytes);
    await put(id, body);
    return hashOf(body);
  },
  get: async ({ id }) => hashOf(await get(id)),
  blocks: async () => blocks.splice(0),
});
