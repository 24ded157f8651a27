import type { FastifyInstance, FastifyRequest } from "fastify";
import { idempotencyKey } from "../../../../admin/http/headers.ts";
import { objectBody, rejectUnknownFields } from "../../../../admin/http/object-body.ts";
import {
  booleanParam,
  enumParam,
  integerParam,
  stringParam,
} from "../../../../admin/http/query-string.ts";
import { CACHE_CONTROL } from "../../../../admin/http/response.ts";
import { addRoute, type RouteCall } from "../../../../admin/http/route.ts";
import { listOf, object, ref, WRITE_HEADERS } from "../../../../admin/http/schemas.ts";
import { invalid } from "../../../../admin/invalid-field.ts";
import { plainName } from "../../../../storage/values/index.ts";
import {
  type GraphEdge,
  type GraphNode,
  OPERATION_FIELDS,
  type ReadResult,
  ReplicationError,
} from "../../../service/index.ts";
import { sendRead } from "../data-response.ts";
import type { HttpContext } from "../database-context.ts";
import { conditions, order, ranges } from "../graph-filters.ts";
import {
  PAGE_QUERY,
  PRECONDITION_HEADERS,
  READ_QUERY,
  TYPES_QUERY,
  WRITE_QUERY,
} from "../graph-schemas.ts";
import { isNotModified, jsonFormatParam, readOptions, toETag } from "../request-options.ts";
import { writeBatch, writeOne } from "./graph-writes.ts";

const BOUND = { type: "string", description: "KEY is a property name." } as const;
/** Filter and ordering parameters of `GET /nodes`. */
const FIND_QUERY = {
  label: { type: "string" },
  "where.KEY": {
    type: "string",
    description: "Equality filter; KEY is a property name. May be repeated.",
  },
  "gt.KEY": BOUND,
  "gte.KEY": BOUND,
  "lt.KEY": BOUND,
  "lte.KEY": BOUND,
  id: {
    type: "string",
    description: "Return only these nodes, in the order given. May be repeated.",
  },
  orderBy: { type: "string", description: "Property to sort by. Nodes without it come last." },
  descending: { type: "boolean" },
  count: {
    type: "boolean",
    description: "Return the number of matches across all pages in `total`.",
  },
} as const;
const DIRECTIONS = ["out", "in", "both"] as const;
/**
 * Metadata fields of a GET response. A body may contain them, so that an entity can be written back
 * as it was read.
 */
const METADATA_FIELDS = ["id", "version"];
const PATCH_DESCRIPTION =
  "Each given property replaces the old value entirely. Nested maps are not merged.";
const PUT_DESCRIPTION =
  "The ETag identifies the stored entity as a GET returns it: with id and version, and with its keys " +
  "possibly reordered.";
const READ_ROUTE = { tag: "graph", method: "GET", role: "read", problems: [410] } as const;
const WRITE_ROUTE = {
  tag: "graph",
  role: "write",
  query: WRITE_QUERY,
  headers: { ...WRITE_HEADERS, ...PRECONDITION_HEADERS },
  problems: [404, 409, 412, 413, 422, 423, 504],
  responses: { 200: ref("Written") },
} as const;
const WRITE_DATA_ROUTE = { ...WRITE_ROUTE, query: { ...WRITE_QUERY, ...TYPES_QUERY } } as const;

/** What differs between the routes of nodes and those of edges. */
const ENTITY_ROUTES = {
  node: {
    put: { summary: "Create or replace a node", body: ref("NodeBody") },
    patch: {
      summary: "Update properties, and labels if given; null removes a property",
      body: ref("NodeBody"),
    },
    remove: {
      summary: "Delete a node; if it has edges, requires ?detach=true, which also deletes them",
      query: { ...WRITE_QUERY, detach: { type: "boolean" } },
    },
    get: {
      summary: "Read a node",
      description:
        "Many clients remove the segments . and .. from a path. Read nodes with these ids through " +
        "POST /query with elementId(n), and write them through POST /commands.",
      responses: { 200: ref("Node") },
    },
  },
  edge: {
    put: { summary: "Create or replace an edge; both endpoints must exist", body: ref("EdgeBody") },
    patch: {
      summary: "Update properties of an edge; null removes a property",
      body: ref("EdgePatch"),
    },
    remove: { summary: "Delete an edge" },
    get: { summary: "Read an edge", responses: { 200: ref("Edge") } },
  },
};

/** Registers the routes for nodes, edges, increments, batches, counts and indexes. */
export function addGraphRoutes(app: FastifyInstance, context: HttpContext): void {
  addEntityRoutes(app, context, "node");
  addEntityRoutes(app, context, "edge");
  addPageRoutes(app, context);
  addSummaryRoutes(app, context);
  addBatchRoutes(app, context);
}

function addEntityRoutes(
  app: FastifyInstance,
  context: HttpContext,
  entity: "node" | "edge",
): void {
  const { put, patch, remove, get } = ENTITY_ROUTES[entity];
  const url = `/${entity}s/:id`;
  addRoute(app, context, {
    ...WRITE_DATA_ROUTE,
    ...put,
    method: "PUT",
    url,
    description: PUT_DESCRIPTION,
    responses: { 200: ref("Written"), 201: ref("Written") },
    handle: (call) => writeOne(context, call, operationFromBody(call.request, `put_${entity}`)),
  });
  addRoute(app, context, {
    ...WRITE_DATA_ROUTE,
    ...patch,
    method: "PATCH",
    url,
    description: PATCH_DESCRIPTION,
    handle: (call) => writeOne(context, call, operationFromBody(call.request, `patch_${entity}`)),
  });
  addRoute(app, context, {
    ...WRITE_ROUTE,
    ...remove,
    method: "DELETE",
    url,
    handle: (call) => {
      const operation = { op: `delete_${entity}`, id: idOf(call.request) };
      const detach = booleanParam(call.query, "detach");
      return writeOne(context, call, detach === undefined ? operation : { ...operation, detach });
    },
  });
  const read = entity === "node" ? "getNode" : "getEdge";
  addRoute(app, context, {
    ...READ_ROUTE,
    ...get,
    url,
    query: { ...READ_QUERY, ...TYPES_QUERY },
    problems: [404],
    handle: async (call) => {
      const id = idOf(call.request);
      const options = readOptions(context, call.request, call.query);
      sendEntity(context, call, await context.service[read](id, options), `${entity} "${id}"`);
    },
  });
  addRoute(app, context, {
    ...WRITE_ROUTE,
    method: "POST",
    url: `${url}/increment`,
    summary: `Add an integer to a property of the ${entity}; a missing property counts as 0`,
    description: "Concurrent increments from several regions add up.",
    body: ref("Increment"),
    handle: (call) =>
      writeOne(context, call, operationFromBody(call.request, `increment_${entity}`, [])),
  });
}

function addPageRoutes(app: FastifyInstance, context: HttpContext): void {
  const { service } = context;
  addRoute(app, context, {
    ...READ_ROUTE,
    url: "/nodes",
    summary: "Find nodes by id, label and properties",
    description:
      "where.KEY=VALUE tests equality. A VALUE such as 12345 or true matches both the number or " +
      'boolean and the string; a quoted VALUE ("12345") matches only the string. Use gt, gte, lt and lte in place of where for ranges. All ' +
      "conditions must hold.",
    query: {
      ...FIND_QUERY,
      ...PAGE_QUERY,
      ...READ_QUERY,
      ...TYPES_QUERY,
    },
    responses: {
      200: object({
        items: listOf(ref("Node")),
        total: { type: "integer" },
        cursor: { type: "string" },
      }),
    },
    handle: async ({ request, reply, query }) => {
      const { conditionsMax } = context.limits;
      const nodeQuery = {
        ids: query.id === undefined ? undefined : [query.id].flat(),
        label: stringParam(query, "label"),
        where: conditions(query, conditionsMax),
        ranges: ranges(query, conditionsMax),
        orderBy: order(query),
        count: booleanParam(query, "count"),
        ...page(context, query),
      };
      const found = await service.findNodes(nodeQuery, readOptions(context, request, query));
      sendRead(context, reply, found, { jsonFormat: jsonFormatParam(query) });
    },
  });
  addRoute(app, context, {
    ...READ_ROUTE,
    url: "/nodes/:id/edges",
    summary: "List the edges of a node, ordered by id",
    query: {
      direction: { enum: DIRECTIONS, default: "both" },
      type: { type: "string" },
      ...PAGE_QUERY,
      ...READ_QUERY,
      ...TYPES_QUERY,
    },
    problems: [404],
    responses: { 200: object({ items: listOf(ref("Edge")), cursor: { type: "string" } }) },
    handle: async ({ request, reply, query }) => {
      const nodeId = idOf(request);
      const options = readOptions(context, request, query);
      const direction = enumParam(query, "direction", DIRECTIONS) ?? "both";
      const type = stringParam(query, "type");
      const edges = { nodeId, direction, type, ...page(context, query) };
      const found = await service.findEdges(edges, options);
      if (found.value.items.length === 0 && query.cursor === undefined) {
        const node = await service.getNode(nodeId, options);
        if (node.value === undefined) throw notFound(`node "${nodeId}"`);
      }
      sendRead(context, reply, found, { jsonFormat: jsonFormatParam(query) });
    },
  });
}

function addSummaryRoutes(app: FastifyInstance, context: HttpContext): void {
  const { service } = context;
  addRoute(app, context, {
    ...READ_ROUTE,
    url: "/counts",
    summary: "Count nodes and edges",
    query: READ_QUERY,
    responses: { 200: object({ nodes: { type: "integer" }, edges: { type: "integer" } }) },
    handle: async ({ request, reply, query }) =>
      sendRead(context, reply, await service.counts(readOptions(context, request, query))),
  });
  const index = object({ label: { type: "string" }, property: { type: "string" } });
  addRoute(app, context, {
    ...READ_ROUTE,
    url: "/indexes",
    summary: "List indexes; change them with create_index and drop_index in /commands",
    query: READ_QUERY,
    responses: { 200: object({ items: listOf(index) }) },
    handle: async ({ request, reply, query }) => {
      const found = await service.indexes(readOptions(context, request, query));
      const items = found.value.map((one) => ({ ...one, property: plainName(one.property) }));
      sendRead(context, reply, found, { body: { items } });
    },
  });
}

function addBatchRoutes(app: FastifyInstance, context: HttpContext): void {
  addRoute(app, context, {
    ...WRITE_DATA_ROUTE,
    method: "POST",
    url: "/commands",
    summary: "Apply a batch of writes atomically",
    headers: {
      ...WRITE_HEADERS,
      "Nornic-Results": {
        type: "string",
        description: "all, or none for an empty list of results.",
      },
    },
    body: object({ requestId: { type: "string" }, commands: listOf(ref("Operation")) }, [
      "commands",
    ]),
    responses: {
      200: object({ results: listOf(ref("OperationResult")), receipt: ref("Receipt") }),
    },
    handle: (call) => {
      const body = objectBody(call.request);
      rejectUnknownFields(body, ["requestId", "commands"]);
      const { requestId } = body;
      if (requestId !== undefined && typeof requestId !== "string") {
        throw invalid("requestId", "must be a string");
      }
      const key = idempotencyKey(call.request);
      if (requestId !== undefined && key !== undefined && key !== requestId) {
        throw invalid("requestId", "differs from the Idempotency-Key header");
      }
      return writeBatch(context, call, { operations: body.commands, requestId });
    },
  });
}

/**
 * Builds a write operation from the request body. The body may repeat the `id` and `version` fields
 * of a GET response, but that `version` is not checked; only the `If-Match` header makes the write
 * conditional.
 */
function operationFromBody(
  request: FastifyRequest,
  op: keyof typeof OPERATION_FIELDS,
  metadataFields = METADATA_FIELDS,
) {
  const body = objectBody(request);
  const id = idOf(request);
  const { needs, may } = OPERATION_FIELDS[op];
  const isContent = (name: string) =>
    name !== "id" && name !== "if" && (needs.includes(name) || may.includes(name));
  if (!Object.keys(body).every(isContent)) {
    rejectUnknownFields(body, [...[...needs, ...may].filter(isContent), ...metadataFields]);
  }
  if (body.id !== undefined && body.id !== id)
    throw invalid("id", "differs from the id in the path");
  // Keep the spread last: in V8, properties after a spread are 10 times slower.
  return { op, id, ...body };
}

function idOf(request: FastifyRequest): string {
  return (request.params as { readonly id: string }).id;
}

function page(context: HttpContext, query: RouteCall["query"]) {
  const { pageItemsMax, pageItemsDefault } = context.limits;
  return {
    limit: integerParam(query, "limit", { min: 1, max: pageItemsMax }) ?? pageItemsDefault,
    cursor: stringParam(query, "cursor"),
  };
}

function notFound(what: string): ReplicationError {
  return new ReplicationError("NOT_FOUND", `${what} does not exist`);
}

function sendEntity(
  context: HttpContext,
  { request, reply, query }: RouteCall,
  result: ReadResult<GraphNode | GraphEdge | undefined>,
  what: string,
): void {
  if (result.value === undefined) {
    reply.header("nornic-bookmark", result.bookmark);
    throw notFound(what);
  }
  const etag = toETag(result.value.version);
  reply.header("etag", etag);
  if (isNotModified(request, result.value.version)) {
    reply
      .header("nornic-bookmark", result.bookmark)
      .header("cache-control", CACHE_CONTROL)
      .code(304)
      .send();
    return;
  }
  sendRead(context, reply, result, { jsonFormat: jsonFormatParam(query) });
}
