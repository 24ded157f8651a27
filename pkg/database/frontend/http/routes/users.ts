import type { FastifyInstance } from "fastify";
import { originOf } from "../../../../admin/http/audit.ts";
import { idempotencyKey } from "../../../../admin/http/headers.ts";
import { objectBody, rejectUnknownFields } from "../../../../admin/http/object-body.ts";
import { principalOf } from "../../../../admin/http/principal.ts";
import { sendJson } from "../../../../admin/http/response.ts";
import { addRoute, type Route, type RouteCall } from "../../../../admin/http/route.ts";
import { ANY, listOf, object, type Schema, WRITE_HEADERS } from "../../../../admin/http/schemas.ts";
import { invalid } from "../../../../admin/invalid-field.ts";
import { ROLES, type UserInfo, type UserRequest } from "../../../service/index.ts";
import type { HttpContext } from "../database-context.ts";

type Body = Readonly<Record<string, unknown>>;

interface UserRoute extends Pick<Route, "method" | "url" | "summary" | "admitsStoredUsers"> {
  readonly status?: number;
  readonly fields?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  /** @param name - from the path */
  requests(body: Body, name: string): readonly UserRequest[];
}

const PASSWORD: Schema = { type: "string", format: "password" };
const ROLE_LIST = listOf({ enum: [...ROLES] });
const SETTINGS = {
  password: PASSWORD,
  roles: ROLE_LIST,
  password_change_required: { type: "boolean" },
  suspended: { type: "boolean" },
} as const;

const ROUTES: readonly UserRoute[] = [
  {
    method: "POST",
    url: "/admin/users",
    summary: "Create a user on all nodes",
    status: 201,
    fields: { name: { type: "string" }, ...SETTINGS },
    required: ["name", "password"],
    requests: (body) => [
      {
        kind: "create",
        name: text(body, "name"),
        password: text(body, "password"),
        roles: roles(body, "roles") ?? [],
        changeRequired: flag(body, "password_change_required") ?? false,
        suspended: flag(body, "suspended") ?? false,
        onConflict: "fail",
      },
    ],
  },
  {
    method: "PATCH",
    url: "/admin/users/:name",
    summary: "Change a user's password, roles or status",
    fields: { ...SETTINGS, grant: ROLE_LIST, revoke: ROLE_LIST },
    requests: (body, name) => {
      if (Object.keys(body).length === 0) throw invalid("body", "must have a field to change");
      const alter: UserRequest = {
        kind: "alter",
        name,
        ifExists: false,
        password: body.password === undefined ? undefined : text(body, "password"),
        roles: roles(body, "roles"),
        changeRequired: flag(body, "password_change_required"),
        suspended: flag(body, "suspended"),
      };
      const changes = (["grant", "revoke"] as const).flatMap((kind) => {
        const given = roles(body, kind);
        return given === undefined ? [] : [{ kind, names: [name], roles: given }];
      });
      return [alter, ...changes];
    },
  },
  {
    method: "DELETE",
    url: "/admin/users/:name",
    summary: "Drop a user, and close the user's connections on all nodes",
    requests: (_body, name) => [{ kind: "drop", name, ifExists: false }],
  },
  {
    method: "POST",
    url: "/account/password",
    summary: "Change your own password; needs no role",
    admitsStoredUsers: true,
    fields: { old_password: PASSWORD, password: PASSWORD },
    required: ["old_password", "password"],
    requests: (body) => [
      {
        kind: "change-password",
        oldPassword: text(body, "old_password"),
        password: text(body, "password"),
      },
    ],
  },
];

/** Registers the routes that list and change the users in the replicated state. */
export function addUserRoutes(app: FastifyInstance, context: HttpContext): void {
  const { authenticator } = context.service;
  addRoute(app, context, {
    method: "GET",
    url: "/admin/users",
    tag: "admin",
    role: "admin",
    summary: "The users of the cluster, and the credentials in this node's configuration",
    responses: { 200: ANY },
    handle: async (call) => {
      const transaction = begin(context, call);
      const users = (await transaction.list()).map(toJson);
      sendJson(call.reply, 200, { users, configured: authenticator.configured() });
    },
  });
  for (const route of ROUTES) {
    const { fields, required = [], status = 200, requests: _, ...described } = route;
    addRoute(app, context, {
      ...described,
      tag: "admin",
      role: route.admitsStoredUsers ? "monitor" : "admin",
      ...(fields === undefined ? {} : { body: object(fields, [...required]) }),
      headers: WRITE_HEADERS,
      problems: [404, 409, 422],
      responses: { [status]: ANY },
      handle: (call) => change(context, route, call),
    });
  }
}

function begin(context: HttpContext, { request }: RouteCall) {
  return context.service.beginUsers(principalOf(request), {
    requestId: request.method === "GET" ? undefined : idempotencyKey(request),
    signal: context.signals.of(request),
    origin: originOf(context, request.raw),
  });
}

async function change(context: HttpContext, route: UserRoute, call: RouteCall): Promise<void> {
  const { request, reply } = call;
  const body = objectBody(request, route.fields === undefined);
  rejectUnknownFields(body, Object.keys(route.fields ?? {}));
  const { name = "" } = request.params as { readonly name?: string };
  const transaction = begin(context, call);
  for (const one of route.requests(body, name)) await transaction.add(one);
  const users = route.admitsStoredUsers ? [] : await transaction.list();
  const user = users.find((one) => one.name === (body.name ?? name));
  const receipt = await transaction.commit();
  sendJson(reply, route.status ?? 200, {
    user: user && toJson(user),
    bookmark: receipt && context.service.bookmark(receipt),
  });
}

function toJson({ name, roles, changeRequired, suspended }: UserInfo): object {
  return { name, roles, password_change_required: changeRequired, suspended };
}

function text(body: Body, field: string): string {
  const value = body[field];
  if (typeof value === "string") return value;
  throw invalid(field, "must be a string");
}

function flag(body: Body, field: string): boolean | undefined {
  const value = body[field];
  if (value === undefined || typeof value === "boolean") return value;
  throw invalid(field, "must be true or false");
}

function roles(body: Body, field: string): readonly string[] | undefined {
  const value = body[field];
  if (value === undefined) return undefined;
  if (Array.isArray(value) && value.every((one) => typeof one === "string")) return value;
  throw invalid(field, `must be a list of roles: ${ROLES.join(", ")}`);
}
