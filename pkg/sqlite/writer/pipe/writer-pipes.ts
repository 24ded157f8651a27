import type { LocalStatement, StatementResponse } from "../../format/gate-protocol.ts";
import { decodeRequest, encodeResponse, type PipeFiles } from "./messages.ts";
import { servePipe } from "./pipe-server.ts";

/** In the writer's thread: serves the statements that arrive on the pipes of the application's threads. */
export function pipeHandlers(run: (request: LocalStatement) => StatementResponse) {
  const open = new Map<string, () => void>();
  return {
    openPipe(files: PipeFiles): void {
      const close = servePipe(files, (request, respond) =>
        respond(encodeResponse(run(decodeRequest(request)))),
      );
      open.set(files.requests, close);
    },
    closePipe({ requests }: PipeFiles): void {
      open.get(requests)?.();
      open.delete(requests);
    },
  };
}
