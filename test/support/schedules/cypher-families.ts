import type { SeededRandom } from "../../../pkg/simulation/index.ts";
import {
  batch,
  ITEMS,
  initialGraph,
  property,
  reach,
  read,
  setItem,
  write,
} from "./cypher-graph.ts";
import { bit, type Family, key, several } from "./family.ts";
import type { ModelView } from "./lock-model.ts";
import { CONSTRAINT_VIOLATION, type Step } from "./schedule.ts";

function propertyStatement(random: SeededRandom): Step {
  const [k, x, y] = [key(random), bit(random), bit(random)];
  const match = reach(random, k);
  const matching = (view: ModelView) => [1, 2].filter((one) => property(view, one, "x") === x);
  return random.pick([
    read(`${match} RETURN n.x, n.y`, (view) => [[property(view, k, "x"), property(view, k, "y")]]),
    read(`MATCH (n:Item {x: ${x}}) RETURN n.k`, (view) => matching(view).map((one) => [one])),
    write(`${match} SET n.x = ${x}`, (view) => setItem(view, k, { x })),
    write(`${match} SET n.x = ${x}, n.y = ${y}`, (view) => setItem(view, k, { x, y })),
    write(`${match} SET n.x = ${x}, n.y = ${y}`, (view) => setItem(view, k, { x, y })),
    write(`${match} SET n.y = n.x`, (view) => setItem(view, k, { y: property(view, k, "x") })),
    write(`${match} SET n.x = 1 - n.x RETURN n.x`, (view) => {
      setItem(view, k, { x: 1 - property(view, k, "x") });
      return [[property(view, k, "x")]];
    }),
    write(`MATCH (n:Item {x: ${x}}) SET n.y = ${y}`, (view): undefined => {
      for (const one of matching(view)) setItem(view, one, { y });
    }),
  ]);
}

const properties: Family = {
  name: "properties",
  setup: initialGraph,
  body: (random) => several(random, 2, () => propertyStatement(random)),
  httpWrite: (random) => {
    const [k, values] = [key(random), { x: bit(random), y: bit(random) }];
    const patch = { op: "patch_node", id: `i${k}`, properties: values };
    return batch([patch], (view) => setItem(view, k, values));
  },
  inspection: [ITEMS],
};

const increment = (k: number) => (view: ModelView) =>
  setItem(view, k, { x: property(view, k, "x") + 1 });

const counters: Family = {
  name: "counters",
  setup: initialGraph,
  body: (random) =>
    several(random, 2, () => {
      const k = key(random);
      return write(`${reach(random, k)} SET n.x = n.x + 1`, increment(k));
    }),
  httpWrite: (random) => {
    const k = key(random);
    return batch([{ op: "increment_node", id: `i${k}`, property: "x", by: 1 }], increment(k));
  },
  inspection: [ITEMS],
};

const BOOK = "WITH n WHERE NOT (n)<-[:IN]-() CREATE (:Booking)-[:IN]->(n)";
const BOOKINGS = read("MATCH (b:Booking) RETURN count(b)", (view) => [
  [view.keys("booking").length],
]);

function book(view: ModelView): undefined {
  if (view.keys("booking").length === 0) view.insert("booking");
}

const booking: Family = {
  name: "booking",
  setup: initialGraph,
  body: (random) => {
    const set = random.pick([
      "SET n._lock = true",
      "SET n._lock = true",
      "SET n._lock = true REMOVE n._lock",
      "SET n.x = n.x",
    ]);
    const lock = `${reach(random, 1)} ${set}`;
    const lockAndBook = write(`${lock} ${BOOK}`, (view): undefined => {
      view.lock("i1");
      book(view);
    });
    return random.pick([
      [lockAndBook],
      [write(lock, (view) => setItem(view, 1, {})), write(`${reach(random, 1)} ${BOOK}`, book)],
    ]);
  },
  httpWrite: () => {
    const commands = [
      { op: "patch_node", id: "i1", properties: { _lock: true } },
      { op: "put_node", id: "b", labels: ["Booking"] },
      { op: "put_edge", id: "in", from: "b", to: "i1", type: "IN" },
    ];
    return batch(commands, (view): undefined => {
      view.lock("i1");
      view.insert("booking");
    });
  },
  inspection: [BOOKINGS],
};

/** Creates the entity unless it exists. A MERGE that finds its pattern needs no lock. */
const merge = (name: string) => (view: ModelView) => {
  if (view.get(name) !== undefined) return undefined;
  view.lock(name);
  view.set(name, 1);
  return undefined;
};

const create = (name: string) => (view: ModelView) =>
  view.get(name) === undefined ? merge(name)(view) : CONSTRAINT_VIOLATION;

const remove = (name: string) => (view: ModelView) => {
  if (view.get(name) === undefined) return undefined;
  view.lock(name);
  view.set(name, undefined);
  return undefined;
};

const present = (prefix: string) => (view: ModelView) =>
  view.keys(prefix).map((name) => [name.slice(prefix.length)]);

const mergeKey = (k: number) => write(`MERGE (:Key {k: ${k}})`, merge(`key${k}`));
const deleteKey = (k: number) => write(`MATCH (n:Key {k: ${k}}) DELETE n`, remove(`key${k}`));
const KEYS = read("MATCH (n:Key) RETURN n.k", present("key"));

const unique: Family = {
  name: "unique",
  setup: (random) => [...initialGraph(random), mergeKey(1 + bit(random))],
  body: (random) =>
    several(random, 2, () => {
      const k = key(random);
      const createKey = write(`CREATE (:Key {k: ${k}})`, create(`key${k}`));
      return random.pick([createKey, mergeKey(k), deleteKey(k), KEYS]);
    }),
  httpWrite: (random) => {
    const k = key(random);
    const put = { op: "put_node", id: "key", labels: ["Key"], properties: { k } };
    return batch([put], create(`key${k}`));
  },
  inspection: [KEYS],
};

/** A node that is merged and deleted again serves as a mutex. */
const uniqueLock: Family = {
  name: "unique-lock",
  setup: initialGraph,
  body: (random) => [mergeKey(1), write(`${reach(random, 1)} ${BOOK}`, book), deleteKey(1)],
  inspection: [BOOKINGS, KEYS],
};

const mergeNode: Family = {
  name: "merge-node",
  setup: initialGraph,
  body: (random) => {
    const a = key(random) - 1;
    const labels = random.pick([":X:Y", ":Y:X"]);
    const map = random.pick([`a: ${a}, b: 1`, `b: 1, a: ${a}`, `a: ${a}.0, b: 1`]);
    return [write(`MERGE (${labels} {${map}})`, merge(`merged${a}`))];
  },
  inspection: [read("MATCH (n:X) RETURN toInteger(n.a)", present("merged"))],
};

/** In the model, the key `F12w` is a relationship from item 1 to item 2 with the property `w`. */
const mergeRelationship: Family = {
  name: "merge-relationship",
  setup: initialGraph,
  body: (random) => {
    const { pattern, matches } = random.pick([
      { pattern: "(a)-[:F]->(b)", matches: ["F12"] },
      { pattern: "(b)<-[:F]-(a)", matches: ["F12"] },
      { pattern: "(a)-[:F {w: 1}]->(b)", matches: ["F12w"] },
      { pattern: "(a)-[:F]-(b)", matches: ["F12", "F21"] },
      { pattern: "(b)-[:F]-(a)", matches: ["F21", "F12"] },
    ]);
    const text = `${reach(random, 1, "a")} ${reach(random, 2, "b")} MERGE ${pattern}`;
    const model = (view: ModelView): undefined => {
      if (matches.some((prefix) => view.keys(prefix).length > 0)) return;
      view.lock("i1");
      view.lock("i2");
      view.insert(matches[0] as string);
    };
    return [write(text, model)];
  },
  inspection: [
    read("MATCH (a)-[f:F]->(b) RETURN a.k, b.k, f.w IS NOT NULL", (view) =>
      view.keys("F").map((name) => [name[1], name[2], name[3] === "w"]),
    ),
  ],
};

const MERGE_USER = write("MERGE (:User {name: 'x'})", merge("user"));

const DELETE_USER = write("MATCH (u:User) DETACH DELETE u", (view): undefined => {
  if (view.get("user") === undefined) return;
  view.lock("user");
  for (const name of ["user", "owns", "likes"]) view.set(name, undefined);
});

const LINK_USER = write("MATCH (n)-[:OWNS]->(u) CREATE (u)-[:LIKES]->(n)", (view): undefined => {
  if (view.get("owns") === undefined) return;
  view.lock("user");
  view.set("likes", 1);
});

/** A node that is merged after a deletion must not inherit relationships of the deleted node. */
const recreate: Family = {
  name: "recreate",
  setup: (random) => [
    ...initialGraph(random),
    MERGE_USER,
    write("MATCH (n:Item {k: 1}), (u:User) CREATE (n)-[:OWNS]->(u)", (view): undefined => {
      view.set("owns", 1);
    }),
  ],
  body: (random, transaction) => {
    if (transaction === 0) return [LINK_USER];
    if (transaction === 2) return [MERGE_USER];
    return random.pick([[DELETE_USER], [DELETE_USER, MERGE_USER]]);
  },
  inspection: [
    read("MATCH (u:User) RETURN count(u)", (view) => [[view.keys("user").length]]),
    read("MATCH ()-[r:LIKES]->() RETURN count(r)", (view) => [[view.keys("likes").length]]),
  ],
};

export const CYPHER_FAMILIES: readonly Family[] = [
  properties,
  counters,
  booking,
  unique,
  uniqueLock,
  mergeNode,
  mergeRelationship,
  recreate,
];
