/** The routes behind `nornicctl files`. */

import type { FastifyInstance } from "fastify";
import { auditEntry } from "../../../admin/http/audit.ts";
import type { AdminContext } from "../../../admin/http/context.ts";
import { sendJson } from "../../../admin/http/response.ts";
import { addRoute, type RouteCall } from "../../../admin/http/route.ts";
import { ANY } from "../../../admin/http/schemas.ts";
import type { FileService } from "../../../files/node/service.ts";
import type { AnyReplicator } from "../../../replication/client/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import { invalid } from "../../../sqlite/errors.ts";
import { applicationFilesOf } from "./application-files.ts";

export function addFileRoutes(
  app: FastifyInstance,
  context: AdminContext,
  replicator: AnyReplicator,
): void {
  const add = (
    [method, url, role]: readonly ["GET" | "POST", string, "read" | "admin"],
    summary: string,
    run: (call: RouteCall) => Promise<object>,
  ): void =>
    addRoute(app, context, {
      ...{ method, role, summary, tag: "admin", url: `/admin/files${url}` },
      ...(method === "POST" && { body: ANY }),
      responses: { 200: ANY },
      problems: [404, 409, 504],
      handle: async (call) => sendJson(call.reply, 200, { ...(await run(call)) }),
    });
  const service = (): FileService => serviceOf(replicator);
  add(["GET", "", "read"], "The number, size and lag of the replicated files", () =>
    service().refresh(),
  );
  add(["GET", "/list", "admin"], "The replicated files, and those set aside here", async () => ({
    files: await service().list(),
    setAside: await service().listSetAside(),
  }));
  add(
    ["POST", "/scan", "read"],
    "Look for files that are not listed, on every member",
    async () => ({ problems: (await applicationFilesOf(replicator)?.scan()) ?? [] }),
  );
  add(["POST", "/sync", "admin"], "Wait until this member's files and the log agree", async () => ({
    setAsideCount: await service().synchronize(),
    runsOn: service().status.state === "idle" ? replicator.leaderId() : null,
  }));
  add(
    ["POST", "/choose", "admin"],
    "Name the `member` whose copy of a new path is right",
    (call) => {
      const { member } = Object(call.request.body);
      if (typeof member !== "string")
        throw invalid("nothing was chosen: member must be a node's id");
      const event = { event: "admin_command", action: "files choose", target: member } as const;
      return context.service.audit.record(auditEntry(context, call.request, event), async () => {
        await service().choose(member);
        return { member };
      });
    },
  );
  add(
    ["POST", "/publish", "admin"],
    "Publish the `paths`, or all, of a set-aside `set`",
    (call) => {
      const { set, paths = [] } = Object(call.request.body);
      const isText = (value: unknown): boolean => typeof value === "string" && value !== "";
      if (!isText(set) || !Array.isArray(paths) || !paths.every(isText))
        throw invalid("nothing was published: set must be a name, and paths a list of paths");
      const event = { event: "admin_command", action: "files publish", target: set } as const;
      return context.service.audit.record(auditEntry(context, call.request, event), async () => ({
        published: await service().publish(set, paths),
      }));
    },
  );
}

function serviceOf(replicator: AnyReplicator): FileService {
  const found = applicationFilesOf(replicator)?.service;
  if (found !== undefined) return found;
  throw new ReplicationError("NOT_FOUND", "this node replicates no files", {
    hint: "list them in NORNICDB_FILES, and start the application with nornic-replication run",
  });
}
